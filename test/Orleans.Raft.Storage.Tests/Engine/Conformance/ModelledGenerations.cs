using System.Collections.Immutable;
using Orleans.Raft.Core;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Conformance;

/// <summary>What a state store should hold.</summary>
internal sealed class ModelledGenerations
{
    private readonly Dictionary<long, ModelledGeneration> _generations = [];
    private long _nextOnce;

    /// <summary>A generation as it is now; later changes make another one.</summary>
    public ModelledGeneration this[long generation] =>
        _generations.GetValueOrDefault(generation, ModelledGeneration.Empty);

    /// <summary>Generations that have something.</summary>
    public IEnumerable<long> Existing => _generations.Keys.Order();

    /// <summary>Deletes a generation.</summary>
    public void Delete(long generation) => _generations.Remove(generation);

    /// <summary>Draws a batch of changes, and makes them here.</summary>
    public StateBatch Change(IStateStore store, long generation, long index, Random random)
    {
        var applied = new AppliedState(new EntryId(1, index), ConfState.Of([new(1)]));
        var batch = new StateBatch(store, generation) { Applied = applied, WrittenOnce = ModelledGeneration.Once };
        var rows = this[generation].Rows;
        for (var change = random.Next(6); change > 0; change--)
        {
            var key = ModelledGeneration.DrawKey(random);
            if (random.Next(3) == 0)
            {
                batch.Delete(key);
                rows = rows.Remove(key);
            }
            else
            {
                var value = BitConverter.GetBytes(random.NextInt64());
                batch.Put(key, value);
                rows = rows.SetItem(key, value);
            }
        }

        // Rows that are stored once come in order, and go in order some batches later.
        var once = rows.Keys.Where(static key => key is [ModelledGeneration.Once, ..]).ToArray();
        foreach (var key in once.Take(Math.Max(0, once.Length - random.Next(5))))
        {
            batch.Delete(key);
            rows = rows.Remove(key);
        }

        byte[] next = [ModelledGeneration.Once, .. BitConverter.GetBytes(_nextOnce++).Reverse()];
        batch.Put(next, [1]);
        _generations[generation] = new ModelledGeneration(rows.SetItem(next, [1]), applied);
        return batch;
    }
}

/// <summary>Rows and applied record of one generation at one moment.</summary>
internal sealed record ModelledGeneration(ImmutableSortedDictionary<byte[], byte[]> Rows, AppliedState Applied)
{
    /// <summary>First byte of the keys that are stored once.</summary>
    public const byte Once = 2;

    /// <summary>One that has nothing.</summary>
    public static readonly ModelledGeneration Empty = new(
        ImmutableSortedDictionary.Create<byte[], byte[]>(
            Comparer<byte[]>.Create(static (a, b) => a.AsSpan().SequenceCompareTo(b))
        ),
        AppliedState.None
    );

    /// <summary>Draws one of a few keys, before and behind those that are stored once.</summary>
    public static byte[] DrawKey(Random random) =>
        [.. Enumerable.Repeat((byte)random.Next(4), random.Next(1, 3)).Select(static part => (byte)(part * 3 % 11))];

    /// <summary>Compares what the store has of it now.</summary>
    public void Compare(IStateStore store, long generation, Random random)
    {
        var key = DrawKey(random);
        Assert.Equal(Rows.GetValueOrDefault(key), store.Get(generation, key));
        Assert.Equal(Applied, store.GetApplied(generation));
        using var view = store.OpenView(generation);
        Compare(view, random);
    }

    /// <summary>Compares a view: all of it, a part, and a row.</summary>
    public void Compare(IStateView view, Random random)
    {
        Assert.Equal(Applied, view.Applied);
        Assert.Equal(
            Print(Rows),
            Print(view.Scan(default, default).Select(static row => KeyValuePair.Create(row.Key, row.Value)))
        );
        var (from, to) = (DrawKey(random), DrawKey(random));
        Assert.Equal(
            Print(
                Rows.Where(row =>
                    row.Key.AsSpan().SequenceCompareTo(from) >= 0 && row.Key.AsSpan().SequenceCompareTo(to) < 0
                )
            ),
            Print(view.Scan(from, to).Select(static row => KeyValuePair.Create(row.Key, row.Value)))
        );
        Assert.Equal(Rows.GetValueOrDefault(from), view.Get(from));
    }

    private static string Print(IEnumerable<KeyValuePair<byte[], byte[]>> rows) =>
        string.Join(' ', rows.Select(static row => $"{Convert.ToHexString(row.Key)}={Convert.ToHexString(row.Value)}"));
}
