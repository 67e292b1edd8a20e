using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Answers that a caller may still ask for again (docs/safety/commands.md#sessions). Part of the replicated
/// state.</summary>
internal sealed class TableSession(long id)
{
    /// <summary>
    /// Most answers kept; beyond it the oldest are forgotten, and asking for them gives
    /// <see cref="TableResult.Expired"/>.
    /// </summary>
    public const int MaxAnswers = 256;

    private readonly SortedDictionary<long, TableOutcome> _answers = [];

    /// <summary>Index of the entry that opened it.</summary>
    public long Id { get; } = id;

    /// <summary>Index of the last entry that used it.</summary>
    public long LastUsed { get; private set; } = id;

    /// <summary>Sequences below are forgotten.</summary>
    public long LowWater { get; private set; }

    /// <summary>Gets the remembered answer, or Expired if it was forgotten. False if the command is new.</summary>
    public bool TryAnswer(long sequence, out TableOutcome outcome)
    {
        outcome = new TableOutcome(TableResult.Expired);
        return sequence < LowWater || _answers.TryGetValue(sequence, out outcome);
    }

    /// <summary>Remembers an answer and forgets what the caller has received.</summary>
    public void Remember(TableCommand command, TableOutcome outcome, long index)
    {
        _answers[command.Sequence] = outcome;
        LastUsed = index;
        LowWater = Math.Max(LowWater, Math.Min(command.LowWater, command.Sequence));
        while (_answers.Count > 0)
        {
            var oldest = _answers.Keys.First();
            if (oldest >= LowWater && _answers.Count <= MaxAnswers)
            {
                break;
            }

            _answers.Remove(oldest);
            LowWater = Math.Max(LowWater, oldest + 1);
        }
    }

    internal Schema.Session ToSchema() =>
        new()
        {
            Id = (ulong)Id,
            LastUsed = (ulong)LastUsed,
            LowWater = (ulong)LowWater,
            Answers =
            {
                _answers.Select(static answer => new Schema.Remembered
                {
                    Sequence = (ulong)answer.Key,
                    Result = (uint)answer.Value.Result,
                    Value = (ulong)answer.Value.Value,
                }),
            },
        };

    internal static TableSession Of(Schema.Session read)
    {
        var session = new TableSession(read.Id.ToNumber())
        {
            LastUsed = read.LastUsed.ToNumber(),
            LowWater = read.LowWater.ToNumber(),
        };
        foreach (var answer in read.Answers)
        {
            session._answers[answer.Sequence.ToNumber()] = new TableOutcome(
                (TableResult)answer.Result.ToCount((int)TableResult.Expired),
                answer.Value.ToNumber()
            );
        }

        return session;
    }
}
