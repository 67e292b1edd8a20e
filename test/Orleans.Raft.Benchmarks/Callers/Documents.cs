using System.Security.Cryptography;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;
using Orleans.Runtime;
using Orleans.Serialization;

namespace Orleans.Raft.Benchmarks.Callers;

/// <summary>What a call does to a document.</summary>
internal enum DocumentCall
{
    /// <summary>Appends, inserts, removes or replaces one line.</summary>
    Edit,

    /// <summary>Reads a document that was edited from the store.</summary>
    Read,

    /// <summary>Replaces all lines.</summary>
    Rewrite,

    /// <summary>Replaces the content with random bytes.</summary>
    Random,
}

/// <summary>A cart or history. Its key begins with the name of its storage and a slash.</summary>
internal interface IDocumentGrain : IGrainWithStringKey
{
    Task CallAsync(DocumentCall call, int bytes);
}

[GenerateSerializer]
internal sealed class Document
{
    [Id(0)]
    public List<DocumentLine> Lines { get; set; } = [];

    [Id(1)]
    public byte[]? Attachment { get; set; }
}

[GenerateSerializer]
internal sealed record DocumentLine(Guid Id, string Article, string Text, int Cents, DateTime Changed)
{
    // Letters are about as frequent as in English, and words follow Zipf's law.
    private const string Letters =
        "eeeeeeeeeeeetttttttttaaaaaaaaoooooooiiiiiiinnnnnnnsssssshhhhhhrrrrrrddddllllcccuuummwwffggyyppbvk";

    private static readonly string[] Words = MakeWords(new Random(1));

    public static DocumentLine Make(Random random) =>
        new(
            Guid.NewGuid(),
            $"A-{random.Next(1_000_000):000000}",
            string.Join(
                ' ',
                Enumerable.Range(0, random.Next(3, 14)).Select(_ => Words[Zipf.Next(random, Words.Length)])
            ),
            random.Next(100_000),
            DateTime.UtcNow.AddSeconds(-random.Next(10_000_000))
        );

    private static string[] MakeWords(Random random) =>
        [.. Enumerable.Range(0, 20_000).Select(_ => random.GetString(Letters, random.Next(2, 10)))];
}

[GrainType("document")]
internal class DocumentGrain(IPersistentStateFactory states, IGrainContext context, Serializer serializer)
    : Grain,
        IDocumentGrain
{
    // Made once, since making all lines anew would take longer than storing them.
    private static readonly Lazy<DocumentLine[]> Stock = new(static () => MakeLines(100_000));

    private static double? _lineBytes;

    private readonly IPersistentState<Document> _state = states.Create<Document>(
        context,
        new PersistentStateAttribute("lines", $"{context.GrainId.Key}".Split('/')[0])
    );

    public Task CallAsync(DocumentCall call, int bytes)
    {
        _lineBytes ??= serializer.SerializeToArray(MakeLines(1000)).Length / 1000.0;
        var (count, random) = (Math.Max(1, (int)Math.Round(bytes / _lineBytes.Value)), Random.Shared);
        switch (call)
        {
            case DocumentCall.Read:
                return _state.ReadStateAsync();
            case DocumentCall.Random:
                _state.State.Attachment = RandomNumberGenerator.GetBytes(bytes);
                break;
            case DocumentCall.Edit when _state.RecordExists:
                Edit(_state.State.Lines, count, random);
                break;
            case DocumentCall.Edit:
                _state.State.Lines = [.. MakeLines(count)];
                break;
            default:
                _state.State.Lines = [.. Stock.Value.AsSpan(random.Next(Stock.Value.Length - count), count)];
                break;
        }

        return _state.WriteStateAsync();
    }

    private static DocumentLine[] MakeLines(int count) =>
        [.. Enumerable.Range(0, count).Select(static _ => DocumentLine.Make(Random.Shared))];

    // The document keeps its size: it has the given number of lines, or one fewer.
    private static void Edit(List<DocumentLine> lines, int count, Random random)
    {
        var (place, either) = (random.Next(lines.Count), random.Next(2) == 0);
        if (lines.Count < count)
        {
            lines.Insert(either ? lines.Count : place, DocumentLine.Make(random));
        }
        else if (either)
        {
            lines.RemoveAt(place);
        }
        else
        {
            lines[place] = DocumentLine.Make(random);
        }
    }
}

[GrainType("placed-document")]
[RaftPlacement("lines", "raft")]
internal sealed class PlacedDocumentGrain(IPersistentStateFactory states, IGrainContext context, Serializer serializer)
    : DocumentGrain(states, context, serializer);

/// <summary>The documents of one size in one store, as a client calls them.</summary>
internal sealed class Documents(IGrainFactory client, string store, DocumentCall call, int bytes) : IStore
{
    /// <summary>The store <c>raft</c>, with each grain at its group's leader.</summary>
    public const string Placed = "raft-placed";

    private readonly DocumentCall _write = call is DocumentCall.Read ? DocumentCall.Edit : call;

    public string Name => store;

    public string Durability => "";

    public int Keys => Math.Clamp((32 << 20) / bytes, 128, 1024);

    public Task WriteAsync(int key) => GrainOf(key).CallAsync(_write, bytes);

    public Task ReadAsync(int key) => GrainOf(key).CallAsync(DocumentCall.Read, bytes);

    /// <summary>Activates all grains, and writes and then changes their states.</summary>
    public Task FillAsync() =>
        Parallel.ForAsync(0, 2 * Keys, new ParallelOptions { MaxDegreeOfParallelism = 32 }, async (key, _) =>
            await WriteAsync(key % Keys)
        );

    public ValueTask DisposeAsync() => ValueTask.CompletedTask;

    private IDocumentGrain GrainOf(int key)
    {
        var (type, storage) = store == Placed ? ("placed-document", "raft") : ("document", store);
        return client.GetGrain<IDocumentGrain>(GrainId.Create(type, $"{storage}/{_write}/{bytes}/{key}"));
    }
}
