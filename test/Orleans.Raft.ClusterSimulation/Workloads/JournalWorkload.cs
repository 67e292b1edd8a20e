using System.Buffers;
using System.Text;
using Orleans.Journaling;
using Orleans.Raft.Journaling;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.ClusterSimulation;

/// <summary>Appends to, replaces and deletes journals. Like Orleans, a caller reads first, and again after an error.</summary>
internal sealed class JournalWorkload(SimCluster cluster, Load load, string round)
    : RegisterWorkload(
        cluster,
        load,
        $"{round}journal",
        Keys.Choose(cluster, round, count: 8, (cluster.Mix.Groups + 1) / 2, SlotOf),
        callers: 2
    )
{
    protected override Func<string, Task> NewCaller(SimSilo silo) => key => UseAsync(silo, key);

    protected override async Task<List<(string Key, string Value)>> ReadAllAsync(SimSilo silo)
    {
        var all = new List<(string, string)>();
        await foreach (var entry in StorageOf(silo).ListAsync())
        {
            var text = await ReadAsync(StorageOf(silo).CreateStorage(entry.Id), default);
            all.AddRange(text is null ? [] : [(entry.Id.Value, text)]);
        }

        return all;
    }

    private static int SlotOf(string key) => RowKeyLayout.Instance.SlotOf(JournalKeys.HeadOf(key));

    private static RaftJournalStorage StorageOf(SimSilo silo) =>
        silo.Services.GetRequiredKeyedService<RaftJournalStorage>(RaftJournalingHostingExtensions.DefaultName);

    private static async Task<string?> ReadAsync(IJournalStorage journal, CancellationToken token)
    {
        var content = new Content();
        await journal.ReadAsync(content, token);
        return content.Text;
    }

    private async Task UseAsync(SimSilo silo, string key)
    {
        var (read, journal) = (Begin(RegisterAction.Read, silo), StorageOf(silo).CreateStorage(new JournalId(key)));
        var reading = silo.Process.CallAsync(() => ReadAsync(journal, Load.NextToken()));
        var outcome = await Outcomes.OfAsync(reading);
        var seen = outcome is Outcome.Done ? reading.Result : null;
        End(key, read with { Value = seen }, outcome);
        while (outcome is Outcome.Done && Random.Percent(60))
        {
            var (added, choice) = (NewValue(), Random.Next(6));
            var bytes = new ReadOnlySequence<byte>(Encoding.UTF8.GetBytes(NextPadding(600_000) + added));
            var next =
                choice == 0 ? null
                : choice == 1 ? added
                : seen + added;
            var change = Begin(
                next is null ? RegisterAction.CompareAndDelete : RegisterAction.CompareAndSet,
                silo,
                next
            ) with
            {
                Expected = seen,
                OrElse = new HashSet<string?> { seen },
            };
            outcome = await Outcomes.OfAsync(
                silo.Process.CallAsync(async () =>
                    await (
                        choice == 0 ? journal.DeleteAsync(Load.NextToken())
                        : choice == 1 ? journal.ReplaceAsync(bytes, Load.NextToken())
                        : journal.AppendAsync(bytes, Load.NextToken())
                    )
                )
            );

            // A conflict says nothing about the content, since a read that settles a lost write changes the version too.
            End(key, change, outcome is Outcome.Conflict ? Outcome.Failed : outcome);
            seen = next;
        }
    }

    private sealed class Content : IJournalStorageConsumer
    {
        public string? Text { get; private set; }

        public void Read(JournalBufferReader buffer, IJournalMetadata? metadata)
        {
            var bytes = new byte[buffer.Length];
            buffer.Read(bytes);
            Text =
                bytes.Length == 0
                    ? Text
                    : Text + Encoding.UTF8.GetString(bytes.AsSpan().TrimStart((byte)' ')).Replace(" ", "");
        }
    }
}
