using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;
using RigApplication;
using Xunit;
using Xunit.Abstractions;

namespace Orleans.Raft.Application.Tests;

/// <summary>A warehouse keeps a copy with <c>state changes --follow</c>, and compares it with an export.</summary>
[Trait("Suite", "Nightly")]
[Trait("Verdict", "Safety")]
public sealed class WarehouseTests(ITestOutputHelper output)
{
    private const int Tickets = 300;
    private const int Imported = 5000;

    private readonly ConcurrentDictionary<string, string> _copy = new();
    private string? _cursor;
    private int _resets;

    [Fact]
    public async Task The_copy_equals_a_listing_after_kills_a_freeze_splits_an_erasure_and_its_own_restart()
    {
        await using var rig = new SiloRig(output.WriteLine);
        rig.Settings[TicketGrain.Setting] = "true";
        rig.Settings[BurstScenes.RemindersSetting] = "Raft";
        rig.Settings["Orleans:GrainStorage:raft:Groups"] = "2";
        rig.Settings["Orleans:Clustering:EvictAfter"] = "00:00:10";
        await rig.StartAsync(1, 2, 3);
        await rig.ConnectAsync();
        var cluster =
            $"--url {string.Join(',', rig.Running.Select(static silo => silo.AdminUrl))} --token {SiloRig.AdminToken}";
        Assert.Equal($"{Imported}", await rig[1].AskAsync($"import {Tickets} {Imported}"));

        var warehouse = Follow(cluster);
        try
        {
            var calls = await Arrivals.AtRateAsync(50, CallAsync, async _ =>
            {
                await RunAsync("group split raft/0");
                await RestartAsync(1);
                await RunAsync($"erase ticket --program-key {Tickets} --yes");

                // It misses a split and an import, and then asks a silo that freezes.
                await StopAsync(warehouse);
                await RunAsync("group split raft/1");
                Assert.Equal($"{Imported}", await rig[2].AskAsync($"import {Tickets + Imported} {Imported}"));
                warehouse = Follow(cluster);
                rig[1].Process.MayBeEvicted = true;
                await rig[1].Process.PauseAsync();
                await rig[2].ExpectAsync("members", "2");
                await RestartAsync(1);
                await RestartAsync(1, 2, 3);
            });
            output.WriteLine($"{calls}");
            Assert.InRange(calls.Succeeded, Tickets, int.MaxValue);

            // A call that has timed out may still write.
            await Until.AsyncTrue(FindDifferencesAsync, static differences => differences is "");
            Assert.Equal(1, _resets);
            Assert.InRange(_copy.Count, 2 * Imported, (2 * Imported) + Tickets);
        }
        finally
        {
            await StopAsync(warehouse);
        }

        Task CallAsync(int number) =>
            rig.Client.GetGrain<ITicketGrain>(number * 7 % Tickets) is var ticket && number % 11 < 4
                ? ticket.CloseAsync()
                : ticket.OpenAsync();

        async Task RestartAsync(params int[] silos)
        {
            await rig.KillAsync(silos);
            await rig.StartAsync(silos);
            await rig[silos[0]].ExpectAsync("weak-groups", "0");
        }

        Task<string> RunAsync(string line) => Child.RunAsync(Programs.Command(Programs.Tool, $"{line} {cluster}"));

        async Task<string> FindDifferencesAsync()
        {
            var file = rig.PathOf($"{Guid.NewGuid():N}.jsonl");
            await RunAsync($"state export --to {file}");
            var listed = File.ReadLines(file)
                .Select(static line => JsonNode.Parse(line)!)
                .ToDictionary(KeyOf, VersionOf);
            return warehouse.Reading.IsCompleted
                ? throw new InvalidOperationException("The command has ended.", warehouse.Reading.Exception)
                : string.Join(
                    ' ',
                    listed.Except(_copy).Concat(_copy.Except(listed)).Select(static one => one.Key).Take(20)
                );
        }
    }

    private static string KeyOf(JsonNode line) => $"{line["type"]}/{line["key"]}/{line["name"]}";

    private static string VersionOf(JsonNode line) => $"{line["etag"]} {line["value"]!.ToJsonString()}";

    private static async Task StopAsync((Process Tool, Task Reading) warehouse)
    {
        warehouse.Tool.Kill();
        await warehouse.Reading;
    }

    private (Process Tool, Task Reading) Follow(string cluster)
    {
        var start = Programs.Command(
            Programs.Tool,
            $"state changes --follow {cluster}{(_cursor is null ? "" : $" --cursor {_cursor}")}"
        );
        start.RedirectStandardOutput = true;
        var tool = Process.Start(start)!;
        return (tool, Task.Run(() => ApplyAsync(tool.StandardOutput)));
    }

    // A page counts once its cursor has arrived whole.
    private async Task ApplyAsync(StreamReader lines)
    {
        for (List<string> page = []; await lines.ReadLineAsync() is { } line; )
        {
            page.Add(line);
            if (line.StartsWith("{\"cursor\"", StringComparison.Ordinal) && line.EndsWith('}'))
            {
                page.ForEach(one => Apply(JsonNode.Parse(one)!));
                page.Clear();
            }
        }
    }

    private void Apply(JsonNode line)
    {
        if (line["cursor"] is { } cursor)
        {
            _cursor = $"{cursor}";
        }
        else if (line["reset"] is not null)
        {
            _copy.Clear();
            _resets++;
        }
        else if (line["cleared"] is not null)
        {
            _copy.TryRemove(KeyOf(line), out _);
        }
        else
        {
            _copy[KeyOf(line)] = VersionOf(line);
        }
    }
}
