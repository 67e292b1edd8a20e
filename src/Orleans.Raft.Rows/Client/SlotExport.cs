using System.Runtime.CompilerServices;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// Exports a family in the order of its slots, one group after the other and each as of one index. A group's view says
/// at which slot it ends, and the export continues with the group that begins there. So each slot is exported once,
/// whatever is split meanwhile (docs/safety/splits.md#split-listings).
/// </summary>
internal static class SlotExport
{
    /// <summary>The pages of the slots that are not done yet.</summary>
    /// <param name="owners">The family's groups.</param>
    /// <param name="before">How far an earlier run has come.</param>
    /// <param name="pagesOf">Reads all pages of one view of a group.</param>
    /// <param name="cancellationToken">Ends the export.</param>
    public static async IAsyncEnumerable<RecordsPage> ReadAsync(
        SlotOwners owners,
        ExportPosition before,
        Func<IReplicaReads, IAsyncEnumerable<BarrierViewPage>> pagesOf,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var (done, next) = before;
        for (SlotOwnerWait? wait = null; next < SlotMap.Count; )
        {
            var first = next;
            var group = await owners.FindFirstAsync(next, cancellationToken);
            var reads = new LabelledReads(PinnedViewReads.Of(group), owners.Family.FirstSlotsOf(group.Id));
            await foreach (var page in pagesOf(reads))
            {
                if (reads.Slots is not { } slots)
                {
                    // The group was just recovered, and has yet to take its slots over again.
                    await (wait ??= owners.BeginWait()).PauseAsync(group.Id, first, cancellationToken);
                    break;
                }

                next = slots.Last + 1;
                wait = null;
                var later = next < SlotMap.Count ? owners.PartsOf(SlotRange.Of(next, SlotMap.Count - 1)).Count : 0;
                done = new RaftExportProgress(
                    group.Id,
                    page.Index,
                    done.GroupsDone + (page.IsLast ? 1 : 0),
                    done.GroupsDone + 1 + later,
                    done.States + page.Records.Count,
                    done.Bytes + page.Records.Sum(static record => (long)record.Payload.Length)
                );
                yield return new RecordsPage(page.Records, page.IsLast, done)
                {
                    NextSlot = next,
                    Metadata = page.Metadata,
                };
            }
        }
    }

    /// <summary>Takes the labels off the pages of one view, which all have the same.</summary>
    private sealed class LabelledReads(IReplicaReads group, SlotRange? first) : IReplicaReads
    {
        public RaftGroupId Id => group.Id;

        public SlotRange? Slots { get; private set; } = first;

        public async Task<ReplicaAnswer> ReadOnAsync(
            ReadOnlyMemory<byte> query,
            ReplicaId replica,
            CancellationToken cancellationToken
        )
        {
            var (by, bytes) = await group.ReadOnAsync(query, replica, cancellationToken);
            if (SplitCodec.TryUnlabel(ref bytes, out var slots))
            {
                Slots = slots;
            }

            return new ReplicaAnswer(by, bytes);
        }
    }
}
