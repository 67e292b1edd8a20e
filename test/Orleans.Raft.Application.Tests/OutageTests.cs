using System.Collections.Concurrent;
using System.Diagnostics;
using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>
/// A cluster of three loses a silo. The tests check what ends each outage; the benchmark <c>outages</c> has the times.
/// They share the silos, and each leaves s1 and s2 running.
/// </summary>
[Trait("Suite", "Slow")]
public sealed class OutageTests(OutageTests.Silos silos, ITestOutputHelper output) : IClassFixture<OutageTests.Silos>
{
    private const int Grains = 30;
    private const int MostLogged = 512 << 10;

    private readonly SiloRig _rig = silos.Rig;

    [Fact]
    public Task Calls_through_a_silent_gateway_fail_at_its_eviction_and_the_client_leaves_it() =>
        PlayAsync(async batch =>
        {
            await _rig[3].Process.PauseAsync();
            var calls = Enumerable.Range(0, Grains).Select(number => batch[number].WorkAsync()).ToList();
            await Until.TrueAsync(() =>
                calls.Exists(WasFailedByClient) || calls.TrueForAll(static call => call.IsCompleted)
            );
            Assert.Contains(calls, WasFailedByClient);
            await ExpectMembersAsync(1, 2);
            await ServesAsync(batch);

            await _rig[3].Process.ResumeAsync();
            Assert.NotEqual(0, await _rig[3].Process.WaitForExitAsync());
        });

    [Fact]
    public Task A_silo_that_wakes_while_another_is_down_is_not_evicted_by_the_queued_votes() =>
        PlayAsync(async batch =>
        {
            await _rig.KillAsync(3);
            await ExpectMembersAsync(1, 2);
            await _rig[2].Process.PauseAsync();

            // A new connection to its voter has timed out. By then the silence has lasted for EvictAfter,
            // and Orleans has queued votes.
            await _rig[1].Process.NextLineAsync("It took longer than");

            await _rig[2].Process.ResumeAsync();
            await _rig[1].Process.WaitForLineAsync("is not evicted for now: the other voters that run are no majority");
            await ExpectMembersAsync(1, 2);
            await ServesAsync(batch);
        });

    [Fact]
    public Task After_a_power_cut_two_silos_evict_the_third_and_serve() =>
        PlayAsync(async batch =>
        {
            await Task.WhenAll(_rig.Running.Select(static silo => silo.Process.PauseAsync()));
            await _rig.KillAsync(1, 2, 3);
            await _rig.StartAsync(1, 2);

            var logs = _rig[1].Process.Output + _rig[2].Process.Output;
            Assert.Matches("Silo s3 .* has not returned with the majority", logs);
            var stored = await batch.CountStoredAsync(Grains);
            Safety.Check(() => Assert.Equal(Grains, stored));
            await ServesAsync(batch);
        });

    private static bool WasFailedByClient(Task call) =>
        call.Exception?.InnerException is SiloUnavailableException error
        && error.Message.StartsWith("The target silo became unavailable", StringComparison.Ordinal)
        && error.Message.Contains(nameof(IWorkGrain.WorkAsync), StringComparison.Ordinal);

    private static Task ServesAsync(WorkBatch batch) =>
        Until.AsyncTrue(
            () => Arrivals.AtOnceAsync(Grains, number => batch[number].WorkAsync()),
            static calls => calls.Succeeded == Grains
        );

    private Task ExpectMembersAsync(params int[] members) =>
        Task.WhenAll(members.Select(silo => _rig[silo].ExpectAsync("members", $"{members.Length}")));

    private async Task PlayAsync(Func<WorkBatch, Task> scene)
    {
        try
        {
            var stopped = Array.FindAll(_rig.Voters, silo => !_rig[silo].IsRunning);
            await _rig.KillAsync(stopped);
            await _rig.StartAsync(stopped);
            await ExpectMembersAsync(1, 2, 3);
            await _rig.ConnectAsync();
            var batch = new WorkBatch(_rig);
            await ServesAsync(batch);
            var before = _rig.Running.ToDictionary(
                static silo => silo.Process,
                static silo => silo.Process.Output.Length
            );
            var clock = Stopwatch.StartNew();
            await scene(batch);

            // A stack for each failed call or retry would exceed this many times.
            var most = before
                .Keys.Union(_rig.Running.Select(static silo => silo.Process))
                .Max(one => one.Output.Length - before.GetValueOrDefault(one));
            output.WriteLine($"The busiest silo has logged {most} characters in {clock.Elapsed.TotalSeconds:0} s.");
            Assert.InRange(most, 0, MostLogged);
        }
        catch
        {
            await _rig.KillAsync(_rig.Voters);
            while (silos.Logs.TryDequeue(out var log))
            {
                output.WriteLine(log);
            }

            throw;
        }
    }

    public sealed class Silos : IAsyncLifetime
    {
        public Silos() =>
            Rig = new SiloRig(Logs.Enqueue)
            {
                Settings =
                {
                    ["Orleans:Clustering:EvictAfter"] = "00:00:05",
                    ["Orleans:Clustering:OperationTimeout"] = "00:00:03",
                    ["Orleans:GrainStorage:raft:Groups"] = "3",
                },
            };

        internal ConcurrentQueue<string> Logs { get; } = new();

        internal SiloRig Rig { get; }

        public Task InitializeAsync() => Task.CompletedTask;

        public async Task DisposeAsync() => await Rig.DisposeAsync();
    }
}
