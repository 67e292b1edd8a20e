using System.Buffers;
using System.Text;

namespace KeyValueStore;

/// <summary>
/// The answer to an import: a line for each line of the request, then the summary. HTTP sends the status first, and the
/// status is to tell whether anything was stored. So messages about failed lines are held back until a line is stored,
/// the import ends, or the sender waits for them.
/// </summary>
internal sealed class ImportAnswer(HttpResponse response, CancellationToken cancellationToken)
{
    private const int MaxHeldBytes = 16 << 20;

    private readonly ArrayBufferWriter<byte> _held = new();
    private bool _hasStorageFailed;

    /// <summary>Answers a line.</summary>
    public ValueTask AddAsync(ImportedLine line)
    {
        // A line that begins with a tab is no key: keys have theirs escaped.
        if (line.Error is not null)
        {
            Encoding.UTF8.GetBytes($"\tline {line.Number} {line.Error}", _held);
            _hasStorageFailed |= !line.IsMalformed;
        }
        else
        {
            LineFormat.Escape(line.Key, _held);
        }

        _held.Write("\n"u8);
        return line.Error is null || response.HasStarted || _held.WrittenCount > MaxHeldBytes ? SendAsync() : default;
    }

    /// <summary>Sends what is held back. The status can't be changed afterwards.</summary>
    public async ValueTask SendAsync()
    {
        if (_held.WrittenCount > 0)
        {
            await response.BodyWriter.WriteAsync(_held.WrittenMemory, cancellationToken);
            _held.ResetWrittenCount();
        }
    }

    /// <summary>Ends the answer. If every line has failed, its status says so.</summary>
    public ValueTask EndAsync(ImportSummary summary)
    {
        if (!response.HasStarted && summary.Failed > 0)
        {
            response.StatusCode = _hasStorageFailed ? 503 : 400;
        }

        Encoding.UTF8.GetBytes($"\t{summary}\n", _held);
        return SendAsync();
    }
}
