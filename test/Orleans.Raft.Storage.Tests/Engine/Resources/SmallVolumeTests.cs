using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Raft.Storage.Tests.Faults;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>A silo with 10 MB of states on a real volume of the smallest documented size.</summary>
[Collection(nameof(AloneCollection))]
[Trait("Suite", "Slow")]
public sealed class SmallVolumeTests
{
    private const int SmallestKilobytes = 256 << 10;
    private const int States = 100;

    [SkippableFact]
    public async Task States_are_rewritten_to_three_times_the_volumes_size_and_half_of_it_stays_free()
    {
        using var disk = new SmallDisk(SmallestKilobytes);
        await using var silos = new StoringSilos(disk.Directory);
        await silos.StartAsync();
        for (var round = 0; round < 80; round++)
        {
            await silos.WriteAsync(States);
        }

        await Until.TrueAsync(() => StoringSilos.SizeOf(disk.Directory) < 128 << 20, "half of the volume is free");
        Assert.True(await silos.IsIntactAsync(0));
    }

    [SkippableFact]
    public async Task A_volume_that_the_log_has_filled_takes_writes_again_after_a_start()
    {
        // Sizes for a large volume, and no ballast: a directory as releases up to 0.1.0 leave it.
        using var disk = new SmallDisk(64 << 20);
        await using var silos = new StoringSilos(disk.Directory);
        silos.Configure = silo => silo.AddRaftEngine(options => options.ReserveBytes = 0);
        await silos.StartAsync();
        await GrowLogAsync(silos, disk, 200 << 20);
        await silos.StopAsync();
        Assert.True(disk.TryLeave(2048));

        silos.Configure = static _ => { };
        await silos.StartAsync();
        await Until.TrueAsync(() => silos[0].GetHealth().Shortage is null, "the log is cut");
        Assert.True(await silos.IsIntactAsync(0));
        for (var round = 0; round < 20; round++)
        {
            await silos.WriteAsync(States);
        }
    }

    [SkippableFact]
    public async Task On_a_volume_that_other_files_fill_a_silo_restarts_reads_names_the_disk_and_resumes()
    {
        using var disk = new SmallDisk(SmallestKilobytes);
        await using var silos = new StoringSilos(disk.Directory);
        await silos.StartAsync();
        await silos.WriteAsync(10);
        await silos.StopAsync();

        disk.Fill();
        silos.Configure = silo => silo.AddRaft(options => options.RequestTimeout = TimeSpan.FromSeconds(5));
        await silos.StartAsync();
        Assert.True(await silos.IsIntactAsync(5));
        var failure = await Assert.ThrowsAsync<RaftUnavailableException>(() => silos.WriteAsync(1));
        Assert.Contains($"the disk is full on silo s1: the volume of {disk.Directory}", failure.Message);

        disk.Empty();
        await silos.WriteAsync(10);
        Assert.True(await silos.IsIntactAsync(0));
    }

    [SkippableFact]
    public async Task When_a_running_silo_loses_all_free_space_its_log_gives_back_enough_to_go_on()
    {
        using var disk = new SmallDisk(2 << 20);
        await using var silos = new StoringSilos(disk.Directory);
        await silos.StartAsync();
        await GrowLogAsync(silos, disk, 160 << 20);

        // All at once, so that the silo has no warning.
        var full = StoringSilos.SizeOf(disk.Directory);
        await Until.TrueAsync(() => disk.TryLeave(256), "the volume is shrunk");
        await Until.TrueAsync(
            () => StoringSilos.SizeOf(disk.Directory) < full - (64 << 20) && silos[0].GetHealth().Shortage is null,
            "the log is cut"
        );
        await silos.WriteAsync(10);
        Assert.True(await silos.IsIntactAsync(0));
    }

    private static Task GrowLogAsync(StoringSilos silos, SmallDisk disk, long bytes) =>
        Until.TrueAsync(
            async () =>
            {
                await silos.WriteAsync(States);
                return StoringSilos.SizeOf(Path.Combine(disk.Directory, "log")) > bytes;
            },
            "the log has grown"
        );
}
