using Orleans.Raft.Cluster.Tests.Clustering;

namespace Orleans.Raft.Cluster.Tests.Soak;

/// <summary>
/// What happens to a <see cref="SoakScene"/>. Each fault begins at full strength and destroys at most one silo's data,
/// so the cluster can always repair itself. Kills and cut links, which destroy nothing, also strike during repairs.
/// </summary>
internal sealed class SoakFaults(SoakScene cluster, Random random, Action<string> say)
{
    private const int MostSilos = 6;
    private const int BlockBytes = 1024;

    /// <summary>One fault of each main kind, with none on top of it.</summary>
    public Func<Task>[] Slice => [JoinAsync, CutAsync, WipeAsync, DieAsync, FlipRowsAsync];

    /// <summary>All kinds, in random order.</summary>
    public Func<Task>[] NextRound()
    {
        Func<Task>[] round =
        [
            .. Slice,
            JoinAsync,
            CutAsync,
            DieAsync,
            FlipLogAsync,
            KillAsync,
            KillAllAsync,
            DrainAsync,
        ];
        random.Shuffle(round);
        return round;
    }

    /// <summary>In one case of three, kills a silo or cuts links while the cluster deals with the last fault.</summary>
    public async Task DisturbAsync()
    {
        if (random.Next(3) == 0)
        {
            await cluster.LastAsync(Seconds(0, 12));
            await (random.Next(2) == 0 ? KillAsync() : CutAsync());
        }
    }

    private static bool IsCandidate(SoakSilo silo) => SoakScene.Candidates.Contains(silo.Name);

    private static string[] Files(SoakSilo silo, string folder, string pattern) =>
        Directory.GetFiles(Path.Combine(silo.Disk, folder), pattern);

    private Task JoinAsync()
    {
        if (cluster.On.Length >= MostSilos)
        {
            return DrainAsync();
        }

        say($"{cluster.Add().Name} joins");
        return Task.CompletedTask;
    }

    private async Task DrainAsync()
    {
        if (cluster.On.FirstOrDefault(static silo => !IsCandidate(silo)) is not { } silo)
        {
            await JoinAsync();
            return;
        }

        say($"{silo.Name} is drained and removed");
        silo.Set("Orleans:Raft:HoldsReplicas", "false");
        await cluster.UntilAsync(() => cluster.WhyNotAsync("removable", silo.Name));
        await silo.SwitchOffAsync();
    }

    // A candidate returns once it has been replaced, so that there is a spare for the next death. Others never do.
    private async Task DieAsync()
    {
        var silo = Any();
        say($"{silo.Name} dies");
        await silo.SwitchOffAsync();
        if (IsCandidate(silo))
        {
            await cluster.UntilStrongAsync();
            var isEmpty = random.Next(2) == 0;
            say($"{silo.Name} has been replaced, and returns with {(isEmpty ? "an empty" : "its old")} disk");
            if (isEmpty)
            {
                Directory.Delete(silo.Disk, recursive: true);
            }

            silo.SwitchOn();
        }
    }

    private async Task WipeAsync()
    {
        var silo = Any();
        say($"{silo.Name} restarts with an empty disk");
        await silo.SwitchOffAsync();
        Directory.Delete(silo.Disk, recursive: true);
        silo.SwitchOn();
    }

    private async Task FlipRowsAsync()
    {
        var silo = Any();
        await cluster.UntilAsync(() =>
            Task.FromResult(Files(silo, "state", "*.sst").Length == 0 ? $"{silo.Name} has no table file" : null)
        );
        await FlipAsync(silo, "state", "*.sst");
    }

    private Task FlipLogAsync() => FlipAsync(Any(), "log", "*.wal");

    // The silo is stopped for it, so that no cache hides the damage until another silo's data is destroyed.
    private async Task FlipAsync(SoakSilo silo, string folder, string pattern)
    {
        await silo.SwitchOffAsync();
        var files = Files(silo, folder, pattern);
        say($"{silo.Name} restarts with flipped bits in {files.Length} files in its folder {folder}");
        foreach (var path in files)
        {
            using var file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite);
            var length = RandomAccess.GetLength(file);
            var one = new byte[1];

            // Either the whole file, with its header or footer, or only a part that a start need not read.
            var (from, to) = random.Next(2) == 0 ? (0, length) : (length / 4096, length / 2);
            for (var at = from + random.Next(BlockBytes); at < Math.Min(to, 1 << 20); at += BlockBytes)
            {
                await RandomAccess.ReadAsync(file, one, at);
                one[0] ^= (byte)(1 << random.Next(8));
                await RandomAccess.WriteAsync(file, one, at);
            }
        }

        silo.SwitchOn();

        // This reads every row of every replica, and succeeds only when the damaged ones have been rebuilt.
        await cluster.UntilStrongAsync();
        await cluster.UntilAsync(() => cluster.WhyNotAsync("equal"));
    }

    private async Task KillAsync()
    {
        var (silo, time) = (Any(), Seconds(0, 4));
        say($"{silo.Name} is killed, and restarts after {time.TotalSeconds:f1} s");
        await silo.SwitchOffAsync();
        await cluster.LastAsync(time);
        silo.SwitchOn();
    }

    private async Task KillAllAsync()
    {
        say("all silos are killed, and restart");
        var silos = cluster.On;
        await Task.WhenAll(silos.Select(static silo => silo.SwitchOffAsync()));
        Array.ForEach(silos, static silo => silo.SwitchOn());
    }

    private async Task CutAsync()
    {
        var (silo, time) = (Any(), Seconds(1, 12));
        var others = cluster.On.Where(other => other != silo).ToArray();
        random.Shuffle(others);
        others = random.Next(2) == 0 ? others : others[..1];
        var state = random.Next(2) == 0 ? CableState.Hangs : CableState.Swallows;
        say(
            $"{silo.Name} is cut off from {string.Join(", ", others.Select(static other => other.Name))} for {time.TotalSeconds:f1} s"
        );
        Array.ForEach(others, other => cluster.Network.Between(silo.Name, other.Name).Become(state));
        await cluster.LastAsync(time);
        cluster.Network.Mend();
    }

    private SoakSilo Any() => random.GetItems(cluster.On, 1)[0];

    private TimeSpan Seconds(int least, int most) =>
        TimeSpan.FromSeconds(least + ((most - least) * random.NextDouble()));
}
