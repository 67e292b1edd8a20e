using System.Buffers.Text;
using System.Text;
using Orleans.Raft.Storage.Outbox;
using Orleans.Raft.Storage.Rows;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Storage.Transactions;

/// <summary>
/// The stored form of a change that waits for its outcome. It is Orleans' class, with two additions. A change that
/// clears the state has no value. And a change's events follow the transaction's id, after a blank and in Base64:
/// of each, the name of its stream provider (4 + n) and its <see cref="PendingEvent"/> (4 + n).
/// </summary>
internal static class PreparedChange
{
    public static PendingTransactionState<T> Encode<T>(Transaction<T> change, long sequence)
        where T : class, new() =>
        new()
        {
            SequenceId = sequence,
            TransactionId = change.Events is [] ? $"{change.Id}" : $"{change.Id} {Encode(change.Events)}",
            TimeStamp = change.Time,
            TransactionManager = change.Manager,
            State = change.Value!,
        };

    public static Transaction<T> Decode<T>(PendingTransactionState<T> stored, Deadline firstReminder)
        where T : class, new()
    {
        var parts = stored.TransactionId.Split(' ');
        var change = new Transaction<T>(Guid.Parse(parts[0]))
        {
            Stage = TransactionStage.Restored,
            Time = stored.TimeStamp,
            Manager = stored.TransactionManager,
            Value = stored.State,
            MayBeStored = true,
            NextReminder = firstReminder,
        };
        var reader = new ByteReader(parts is [_, var events] ? Base64Url.DecodeFromChars(events) : []);
        while (!reader.IsAtEnd && !reader.IsBroken)
        {
            var provider = Encoding.UTF8.GetString(reader.Bytes().Span);
            var encoded = reader.Bytes();
            change.Events.Add(new(provider, PendingEvent.Decode(encoded).Stream, encoded));
        }

        return change;
    }

    private static string Encode(List<StagedEvent> events)
    {
        var bytes = new byte[
            events.Sum(static one => (2 * sizeof(int)) + Encoding.UTF8.GetByteCount(one.Provider) + one.Encoded.Length)
        ];
        var writer = new ByteWriter(bytes);
        foreach (var one in events)
        {
            writer.Bytes(Encoding.UTF8.GetBytes(one.Provider));
            writer.Bytes(one.Encoded.Span);
        }

        return Base64Url.EncodeToString(bytes);
    }
}
