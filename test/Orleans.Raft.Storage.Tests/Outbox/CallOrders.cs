using System.IO.Hashing;
using System.Runtime.InteropServices;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Wire;
using Orleans.Storage;
using Xunit;
using Fate = Orleans.Raft.Testing.FakeRaftGroups.Fate;

namespace Orleans.Raft.Storage.Tests.Outbox;

/// <summary>The calls that a grain gets.</summary>
internal enum CallMix
{
    /// <summary>They interleave, and pass their events to the outbox's write or clear.</summary>
    Commits,

    /// <summary>They come one after the other, and use <c>Add</c>.</summary>
    Adds,

    /// <summary>They interleave, and do either. Then an event can be stored without its change, but not twice.</summary>
    Both,
}

/// <summary>Tries every way in which a few calls of a grain with an outbox can go.</summary>
/// <remarks>
/// <para>
/// A run has the product's outbox, call filter and provider, and Orleans' own queue of storage operations. It lets them
/// work until all wait for the group. Then it has a choice: begin another call, of any kind, or answer the group's
/// oldest request, with any outcome. Each run repeats the choices of the one before, up to the last that has an untried
/// option.
/// </para>
/// <para>
/// The thread pool must have one worker, so that the choices decide everything. The hash that is printed covers what all
/// calls saw and stored, so a change that is meant to keep the behavior must keep the hash.
/// </para>
/// </remarks>
internal sealed class CallOrders : IDisposable
{
    private static readonly Fate[] Fates =
    [
        Fate.Succeeds,
        Fate.IsRefused,
        Fate.IsAppliedButUnanswered,
        Fate.IsLostForNow,
    ];

    private readonly FakeRaftGroups _groups = new() { Count = 1 };
    private readonly ServiceProvider _silo;
    private readonly CallMix _mix;
    private readonly CallKind[] _kinds;
    private readonly List<(int Taken, int Options)> _choices = [];
    private readonly Queue<(bool IsRead, TaskCompletionSource Answer)> _requests = [];
    private readonly List<string> _story = [];
    private int _position;

    private CallOrders(CallMix mix)
    {
        _silo = _groups.Services(configureServices: OrderedGrain.AddServices);
        _mix = mix;
        _kinds =
        [
            .. Enum.GetValues<CallKind>()
                .Where(kind =>
                    mix is CallMix.Both || (mix is CallMix.Commits ? kind <= CallKind.Read : kind >= CallKind.Save)
                ),
        ];
    }

    public static async Task<int> RunAsync(CallMix mix, int calls)
    {
        ThreadPool.GetMaxThreads(out var workers, out _);
        Assert.Equal(1, workers);
        await Task.Yield();
        using var orders = new CallOrders(mix);
        var (hash, runs) = (new XxHash64(), 0);
        do
        {
            try
            {
                await orders.RunOneAsync(key: runs++, calls);
            }
            catch (Exception exception)
            {
                await Console.Error.WriteLineAsync($"{string.Join('\n', orders._story)}\n{exception}");
                return 1;
            }

            orders._story.ForEach(line => hash.Append(MemoryMarshal.AsBytes(line.AsSpan())));
        } while (orders.TryAdvance());

        Console.WriteLine($"{mix}: {runs} runs of up to {calls} calls, hash {hash.GetCurrentHashAsUInt64():x16}");
        return 0;
    }

    public void Dispose() => _silo.Dispose();

    private static async Task SettleAsync()
    {
        do
        {
            await Task.Yield();
        } while (ThreadPool.PendingWorkItemCount > 0);
    }

    private bool TryAdvance()
    {
        var last = _choices.FindLastIndex(static choice => choice.Taken + 1 < choice.Options);
        if (last >= 0)
        {
            _choices[last] = _choices[last] with { Taken = _choices[last].Taken + 1 };
            _choices.RemoveRange(last + 1, _choices.Count - last - 1);
        }

        return last >= 0;
    }

    private int Choose(int options)
    {
        if (_position == _choices.Count)
        {
            _choices.Add((0, options));
        }

        Assert.True(_choices[_position].Options == options, "The same choices have led to another situation.");
        return _choices[_position++].Taken;
    }

    private async Task RunOneAsync(int key, int most)
    {
        _position = 0;
        _story.Clear();
        var (grain, calls) = (new OrderedGrain(_silo, key, _mix is not CallMix.Adds), new List<Call>());
        await grain.ActivateAsync();
        _groups.BeforeRequest = isRead =>
        {
            // A read that makes an unknown outcome final also proposes a command, which succeeds.
            if (grain.IsReading && !isRead)
            {
                return Task.CompletedTask;
            }

            var answer = new TaskCompletionSource();
            _requests.Enqueue((isRead, answer));
            return answer.Task;
        };
        while (calls.Count < most || _requests.Count > 0)
        {
            var isIdle = _requests.Count == 0;
            if (isIdle && calls.Count > 0 && Choose(2) == 0)
            {
                break;
            }

            if (isIdle || (calls.Count < most && _mix is not CallMix.Adds && Choose(2) == 0))
            {
                var kind = _kinds[Choose(_kinds.Length)];
                _story.Add($"call {calls.Count} begins: {kind}");
                calls.Add(new Call(kind, grain.CallAsync(kind, $"{calls.Count}")));
                await SettleAsync();
            }
            else
            {
                await AnswerAsync();
            }

            _story.Add($"  {grain.Count} events wait; {string.Join(", ", calls)}");
        }

        _groups.BeforeRequest = null;
        Assert.True(calls.TrueForAll(static call => call.Task.IsCompleted), "A call waits for nothing.");
        await WriteLastAsync(grain);
        await CheckAsync(grain, calls);
    }

    private async Task AnswerAsync()
    {
        var ((isRead, answer), late) = (_requests.Dequeue(), _groups.InFlight.Count);
        var fate = Fates[Choose(isRead ? 2 : Fates.Length)];
        _story.Add($"the {(isRead ? "read" : "command")} {fate}");
        if (isRead && fate is Fate.IsRefused)
        {
            answer.SetException(new RaftUnavailableException("No leader."));
        }
        else
        {
            _groups.NextProposal = fate;
            answer.SetResult();
        }

        await SettleAsync();

        // A lost command arrives after the operation that follows it. Arriving before that is IsAppliedButUnanswered.
        LetArrive(late);
    }

    private void LetArrive(int count)
    {
        _groups.InFlight[..count].ForEach(static arrive => arrive());
        _groups.InFlight.RemoveRange(0, count);
    }

    // It stores whatever the calls have left in memory.
    private async Task WriteLastAsync(OrderedGrain grain)
    {
        var last = grain.CallAsync(CallKind.Write, "last");
        await SettleAsync();
        if (_mix is not CallMix.Commits && last.Exception?.InnerException is InconsistentStateException)
        {
            // A clear has been applied although its events were given up. Orleans would activate the grain again.
            _story.Add("the last write has a conflict");
            await grain.CallAsync(CallKind.Read, "");
            last = grain.CallAsync(CallKind.Write, "last");
            await SettleAsync();
        }

        Assert.True(last.IsCompleted, "The last call waits for nothing.");
        await last;
        Assert.Equal(0, grain.Count);
        LetArrive(_groups.InFlight.Count);
    }

    private async Task CheckAsync(OrderedGrain grain, List<Call> calls)
    {
        var queues = new ModelQueues(count: 1);
        await queues.CarryAsync(_groups.GetGroup("raft", 0));
        var (events, stored) = (queues.EventsOf<string>(grain.Stream), await grain.ReadStoredAsync());
        _story.Add($"the stream has {string.Join(' ', events)}, and the state {stored}");
        var items = Array.ConvertAll(events, static one => one.Split('=')[0]);
        Assert.Distinct(items);
        Assert.Equal("last", items[^1]);
        foreach (var (number, (kind, call)) in calls.Index())
        {
            var error = call.Exception?.InnerException;
            Assert.True(error is null or OrleansException, $"Call {number} has thrown {error}");
            var (isStored, isRefused) = (
                items.Contains($"{number}"),
                error is RaftException or InconsistentStateException
            );
            Assert.False(
                call.IsCompletedSuccessfully && kind is not (CallKind.Save or CallKind.Read) && !isStored,
                $"Call {number} lacks its event."
            );
            Assert.False(
                isRefused && kind < CallKind.Save && isStored,
                $"Call {number} has failed, and has its event."
            );
        }

        if (_mix is not CallMix.Both)
        {
            // The event of a clear says what it has removed.
            var list = "";
            foreach (var parts in events.Append($"end={stored}").Select(static one => one.Split('=')))
            {
                Assert.True(parts is [_] || parts[1] == list, $"'{parts[0]}' has found a state other than '{list}'.");
                list = parts is [var item] ? $"{list}[{item}]" : "";
            }
        }
    }

    private sealed record Call(CallKind Kind, Task Task)
    {
        public override string ToString() => Task.Exception?.InnerException?.GetType().Name ?? $"{Task.Status}";
    }
}
