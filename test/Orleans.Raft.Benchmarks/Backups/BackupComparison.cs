using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Benchmarks.Compare;
using Orleans.Raft.Benchmarks.Queries;
using Orleans.Raft.Benchmarks.Scale;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Serialization;
using static Orleans.Raft.Benchmarks.Backups.RestoreBenchmark;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>
/// Restores and backups of another revision beside this one's. The first backup and the chain are written without
/// silos, which takes seconds instead of minutes.
/// </summary>
internal static class BackupComparison
{
    private const int ChainStates = 2000;
    private const int ChangedStates = 20;
    private const string Delay = "30";
    private const string ServiceId = "dev";

    // A purchase without its note.
    private const int OtherBytes = 32;

    private static readonly Serializer Serializer = new ServiceCollection()
        .AddSerializer()
        .BuildServiceProvider()
        .GetRequiredService<Serializer>();

    public static async Task<string> RunAsync(string revision, BenchmarkArguments arguments)
    {
        var size = DataSize.Parse(arguments.Option("--size") ?? "1M");
        var increments = (int)arguments.Number("--increments", 500);
        await WriteAsync(PathOf("first"), previous: null, Enumerable.Range(0, (int)size.States), size.Bytes);
        var link = await WriteAsync(PathOf("chain"), previous: null, Enumerable.Range(0, ChainStates), size.Bytes);
        for (var number = 0; number < increments; number++)
        {
            var changed = Enumerable.Range(0, ChainStates).Shuffle().Take(ChangedStates);
            link = await WriteAsync(PathOf("chain"), link, changed, size.Bytes);
        }

        Console.Error.WriteLine($"building {revision}");
        var other = await Revision.BuildAsync(revision, "Backups/RestoreBenchmark.cs", "Queries/Purchase.cs");
        var own = typeof(BackupComparison).Assembly.Location;
        var before = await RestoreAsync(other, size.States, "first", "--to", PathOf("before"));
        var after = await RestoreAsync(own, size.States, "before", "--to", PathOf("after"));
        var again = await RestoreAsync(own, size.States, "after");
        var chainBefore = await RestoreAsync(other, ChainStates, "chain", "--delay", Delay);
        var chainAfter = await RestoreAsync(own, ChainStates, "chain", "--delay", Delay);
        (string Work, double Before, double After)[] rows =
        [
            ("A restore", before.Restore, again.Restore),
            ("A restore of an earlier release's backup", before.Restore, after.Restore),
            ("A full backup", before.Backup, after.Backup),
            ("A full backup that is read back", before.Backup + before.Verification, after.Backup + after.Verification),
            (
                $"A restore of {increments} increments from a store that answers after {Delay} ms",
                chainBefore.Restore,
                chainAfter.Restore
            ),
        ];
        foreach (var (work, old, now) in rows)
        {
            Console.Error.WriteLine($"{work}: {old / now:N1} times as fast as the {old:N1} s of {revision}");
        }

        return $"""
            ## Backups

            Three silos in one process have {size} in their default groups, with one index. The backups are not
            encrypted, and are on the same disk. Each restore begins in a new process, includes its verification, and
            ends when a query answers.
            The chain has {ChainStates:N0} states, of which each increment changes {ChangedStates}.

            | Work | Seconds |
            | --- | ---: |
            {string.Join('\n', rows.Select(static row => Row(row.Work, row.After)))}

            {Report.Machine()}
            """;

        string PathOf(string name) => Path.GetFullPath(Path.Combine(arguments.DataDirectory, name));

        async Task<RestoreTimes> RestoreAsync(string program, long states, string from, params string[] more)
        {
            Console.Error.WriteLine($"{(program == own ? "this revision" : revision)} restores '{from}'");
            string[] words = [program, "restore", "--data", PathOf("silos"), "--from", PathOf(from), .. more];
            var times = JsonSerializer.Deserialize<RestoreTimes>(await Revision.RunAsync(PathOf(""), "dotnet", words))!;
            return times.States == states
                ? times
                : throw new InvalidOperationException($"The index has {times.States} states instead of {states}.");
        }
    }

    private static string Row(string name, double seconds) =>
        string.Create(CultureInfo.InvariantCulture, $"| {name} | {seconds:N1} |");

    private static GrainId GrainOf(int number) => GrainId.Create(State, Purchase.KeyOf(number));

    // In the order of release 0.4.0: group by group, and each by its keys.
    private static IEnumerable<RaftStateRecord> StatesOf(IEnumerable<int> numbers, int bytes) =>
        numbers
            .OrderBy(static number =>
                GrainSlot.Of(SlotRule.Grain, ServiceId, RestoreBenchmark.Provider, GrainOf(number), State)
                * Groups
                / SlotMap.Count
            )
            .ThenBy(Purchase.KeyOf, StringComparer.Ordinal)
            .Select(number =>
            {
                var state = Purchase.Next(number) with
                {
                    Note = Random.Shared.GetHexString(Math.Max(0, bytes - OtherBytes)),
                };
                return new RaftStateRecord(
                    GrainOf(number),
                    State,
                    SerializerId.Binary,
                    Serializer.SerializeToArray(state)
                );
            });

    private static async Task<RaftBackup> WriteAsync(
        string directory,
        RaftBackup? previous,
        IEnumerable<int> numbers,
        int bytes
    )
    {
        var time = previous?.Time.AddSeconds(1) ?? DateTimeOffset.UtcNow.AddDays(-1);
        var place = previous is null ? null : ChainLink.Of(previous, 0, null!).Successor;
        var name = place is null ? BackupNames.New(time) : IncrementName.New(place.Base, place.Number, time);
        var part = new RaftBackupPart
        {
            Name = RestoreBenchmark.Provider,
            Kind = "states",
            File = BackupNames.FileOf(1, RestoreBenchmark.Provider),
            Records = numbers.Count(),
            LargestRecord = bytes,
        };
        await using var file = File.Create(
            Path.Combine(Directory.CreateDirectory(Path.Combine(directory, name)).FullName, part.File)
        );
        var pages = StatesOf(numbers, bytes).Chunk(256).Select(static some => new RecordsPage(some, false, default));
        var writer = new BackupWriter(file, part.Name, Groups, TimeProvider.System) { IsIncrement = place is not null };
        await writer.RunAsync((_, _) => pages.ToAsyncEnumerable(), progress: null, default);
        file.Position = 0;
        var backup = new RaftBackup
        {
            Name = name,
            Id = Guid.NewGuid(),
            Time = time,
            ServiceId = ServiceId,
            Cluster = previous?.Cluster ?? Guid.NewGuid(),
            IsScheduled = true,
            Increment = place,
            Parts = [part with { Bytes = file.Length, Sha256 = Convert.ToHexStringLower(SHA256.HashData(file)) }],
        };
        await BackupManifest.WriteAsync(new RaftBackupDirectory(directory), backup, BackupManifest.Complete, default);
        return backup;
    }
}
