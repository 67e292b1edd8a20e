using Google.Protobuf;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.SplitCommand.Types.Kind;

namespace Orleans.Raft.Cluster;

/// <summary>What a <see cref="SplitDriver"/> needs of its surroundings. Any call may fail.</summary>
internal interface ISplitPort
{
    /// <summary>A monotonic time.</summary>
    TimeSpan Now { get; }

    /// <summary>False once another silo should do the work. That only saves work: drivers may overlap.</summary>
    bool IsDriving { get; }

    /// <inheritdoc cref="Replication.Pacer.StepBytes"/>
    int StepBytes { get; }

    /// <summary>A linearizable read of a group of the family.</summary>
    Task<ReadOnlyMemory<byte>> ReadAsync(int group, ReadOnlyMemory<byte> query);

    /// <summary>Proposes a command to a group of the family.</summary>
    Task<ReadOnlyMemory<byte>> ProposeAsync(int group, ReadOnlyMemory<byte> command);

    /// <summary>Lets the pacer count a page, and waits until the next one may follow.</summary>
    Task RestAsync(TimeSpan took, double weight);

    /// <summary>Whether every replica of a group that could survive a disaster has applied an entry.</summary>
    Task<bool> IsEverywhereAsync(int group, long index);

    /// <summary>
    /// Called before the target gets its rows. Records it as one of the <see cref="EmptiedGroups"/> if its copy is cut
    /// short, or if the source is such a group.
    /// </summary>
    Task CloseIfLackingAsync(int target, bool isCutShort) => Task.CompletedTask;
}

/// <summary>
/// Carries out one split: moves the upper slots of a group, the <b>source</b>, to a new group, the <b>target</b>, while
/// the source serves them (docs/safety/splits.md#splits).
/// <list type="number">
/// <item><b>Begin.</b> When all replicas of the target run, the source records the key of each row that changes in those
/// slots, in numbered rounds of copying.</item>
/// <item><b>Put.</b> The driver copies all rows to the target, page by page. Then it closes the round with
/// <b>NextRound</b>, copies the rows that were recorded in it, and repeats that until a round is short.</item>
/// <item><b>Seal.</b> The source refuses the slots from now on. The last round is copied, and its last page makes the
/// target the owner. Callers wait only for this step.</item>
/// <item><b>Reclaim.</b> When all replicas of the target have the rows, the source deletes them.</item>
/// </list>
/// All progress is stored in the two groups, and each command applies only to the progress that its sender has seen. So
/// a driver may stop anywhere, any other can continue, and a late command does nothing.
/// </summary>
/// <param name="split">The split.</param>
/// <param name="target">The index of its new group.</param>
/// <param name="port">Reaches the groups.</param>
/// <param name="pace">Decides the size of pages, how much they yield, and when to seal.</param>
internal sealed class SplitDriver(GroupSplit split, int target, ISplitPort port, SplitPageSizer pace)
{
    /// <summary>The history of a target that is to serve an incomplete copy. No source ever has it.</summary>
    public const ulong CutShort = ulong.MaxValue;

    /// <summary>Does what can be done now. True if the split is complete; otherwise call it again later.</summary>
    public async Task<bool> RunAsync()
    {
        // In this order: a target that owns the slots then implies a source that has given them up.
        var receiver = await AskAsync(target, new());
        var source = await AskAsync(split.Source, new());
        if (receiver.IsPending)
        {
            receiver = await FillAsync(source, receiver);
            source = await AskAsync(split.Source, new());
        }

        return !receiver.IsPending && await FinishAsync(source, receiver);
    }

    private async Task<SplitAnswer> FillAsync(SplitAnswer source, SplitAnswer receiver)
    {
        // A directory that has any of the split in the source's log must also have the target, which tells a recovery.
        if (
            source.Progress.Target < target
            && source.Owns(split.Slots.First)
            && await port.IsEverywhereAsync(target, 0)
        )
        {
            source = await SendAsync(split.Source, Kind.Begin, source);
        }

        if (!source.Owns(split.Slots.First) && !(IsOwn(source) && source.Progress.Stage is SplitStage.Sealed))
        {
            // Either another driver has finished, and the token is outdated. Or the target was recovered from a replica
            // that lacks rows which the source no longer has.
            return await ServeIncompleteAsync(receiver);
        }

        if (!IsOwn(source))
        {
            return receiver;
        }

        if (receiver.Progress.History != source.Progress.History)
        {
            receiver = await SendAsync(target, Kind.Reset, receiver, history: source.Progress.History);
        }

        receiver = await ReclaimAsync(
            target,
            receiver,
            mayRest: source.Progress.Stage is not SplitStage.Sealed,
            static one => one.Progress is { Stage: SplitStage.Clearing, History: not CutShort }
        );
        await port.CloseIfLackingAsync(target, isCutShort: false);
        return await CopyAsync(receiver);
    }

    // The rows are not of one moment, so the indexes must be built again. Reset deletes only their definitions.
    private async Task<SplitAnswer> ServeIncompleteAsync(SplitAnswer receiver)
    {
        if (receiver.Progress.History is not CutShort)
        {
            receiver = await SendAsync(target, Kind.Reset, receiver, history: CutShort);
        }

        if (receiver.Progress.History is not CutShort)
        {
            return receiver;
        }

        await port.CloseIfLackingAsync(target, isCutShort: true);
        return await SendAsync(target, Kind.Put, receiver, new SplitPage { IsLast = true });
    }

    private async Task<SplitAnswer> CopyAsync(SplitAnswer receiver)
    {
        var bytes = 0L;
        var pages = 0;
        var turned = (TimeSpan?)null;
        Task<SplitAnswer>? ahead = null;
        while (port.IsDriving && receiver.Progress.Stage is SplitStage.Receiving)
        {
            var source = await (ahead ?? ReadRowsAsync(receiver.Progress.Cursor));
            if (source.Page is not { } page || !IsOwn(source) || source.Progress.History != receiver.Progress.History)
            {
                break;
            }

            // The next page is read while this one is stored, and is used only if this one has moved the cursor to it.
            var began = port.Now;
            var storing = SendAsync(target, Kind.Put, receiver, page);
            ahead = page.IsCaughtUp || page.IsLast ? null : ReadRowsAsync(page.Next);
            await Task.WhenAll(storing, ahead ?? storing);
            receiver = await storing;
            bytes = bytes + page.CalculateSize();
            pages = pages + 1;
            if (!receiver.IsDone)
            {
                break;
            }

            if (ahead is not null)
            {
                // After Seal, callers wait for the copy.
                await PaceAsync(
                    port.Now - began,
                    isCopy: true,
                    mayRest: source.Progress.Stage is not SplitStage.Sealed
                );
            }
            else if (page.IsCaughtUp)
            {
                var isShort = pace.IsShort(pages, bytes, port.Now - turned);
                bytes = 0;
                pages = 0;
                turned = port.Now;
                if (!(await SendAsync(split.Source, isShort ? Kind.Seal : Kind.NextRound, source)).IsDone)
                {
                    break;
                }
            }
        }

        return receiver;
    }

    private Task<SplitAnswer> ReadRowsAsync(ByteString from) =>
        AskAsync(split.Source, PageQuery(SplitQuery.Types.Kind.Rows, from));

    private async Task<bool> FinishAsync(SplitAnswer source, SplitAnswer receiver)
    {
        // Until then the source has the only copy that is sure to outlast a recovery of the target.
        if (IsOwn(source) && !await port.IsEverywhereAsync(target, receiver.Progress.Index))
        {
            return false;
        }

        source = await ReclaimAsync(split.Source, source, mayRest: true, one =>
            IsOwn(one) && !one.Owns(split.Slots.First)
        );

        // No driver would delete the rows of a replica that lags now and is the survivor of a recovery later.
        return !IsOwn(source)
            && !source.Owns(split.Slots.First)
            && await port.IsEverywhereAsync(split.Source, source.Progress.Index);
    }

    private async Task<SplitAnswer> ReclaimAsync(
        int group,
        SplitAnswer state,
        bool mayRest,
        Func<SplitAnswer, bool> isDue
    )
    {
        while (port.IsDriving && isDue(state))
        {
            var began = port.Now;
            state = await AskAsync(group, PageQuery(SplitQuery.Types.Kind.Leftovers, ByteString.Empty));
            if (isDue(state))
            {
                state = await SendAsync(group, Kind.Reclaim, state, state.Page);
                await PaceAsync(port.Now - began, isCopy: false, mayRest && isDue(state));
            }
        }

        return state;
    }

    // No writer competes with deletions, so those always yield.
    private async Task PaceAsync(TimeSpan took, bool isCopy, bool mayRest)
    {
        var began = port.Now;
        var weight = isCopy ? pace.Weight : 1;
        if (!mayRest || weight == 0)
        {
            pace.OnFullPage(took, int.MaxValue);
            return;
        }

        var rest = port.RestAsync(took, weight);
        var hasYielded = !rest.IsCompleted || pace.IsLimited;
        await rest;
        pace.OnFullPage(took, port.StepBytes);
        if (isCopy && hasYielded)
        {
            pace.OnYielded(took + port.Now - began);
        }
    }

    // Whether the source is busy with this split, as opposed to none or a later one.
    private bool IsOwn(SplitAnswer source) => source.Progress.Target == target;

    private SplitQuery PageQuery(SplitQuery.Types.Kind kind, ByteString from) =>
        new()
        {
            Kind = kind,
            From = from,
            PageBytes = pace.PageBytes,
        };

    private async Task<SplitAnswer> AskAsync(int group, SplitQuery query) =>
        SplitCodec.ReadAnswer(await port.ReadAsync(group, SplitCodec.Encode(query)));

    private async Task<SplitAnswer> SendAsync(
        int group,
        Kind kind,
        SplitAnswer seen,
        SplitPage? page = null,
        ulong history = 0
    )
    {
        var command = new SplitCommand
        {
            Kind = kind,
            Token = seen.Token,
            Target = target,
            First = split.Slots.First,
            Last = split.Slots.Last,
            History = history,
            Page = page,
        };
        return SplitCodec.ReadAnswer(await port.ProposeAsync(group, SplitCodec.Encode(command)));
    }
}
