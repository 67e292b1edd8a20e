using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Benchmarks.Silos;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Benchmarks.Backups;

/// <summary>What <see cref="BackupBenchmark"/> asks of a silo.</summary>
internal enum BackupStep
{
    Full,
    Increment,
    Restore,
    StopRecording,

    /// <summary>
    /// Lets the groups note changes again, and continues the chain as if they had never stopped. Its later increments
    /// cost what real ones do, but lack the changes in between. That spares a full backup in each round.
    /// </summary>
    ResumeRecording,
}

/// <summary>The records and bytes of a backup.</summary>
internal sealed record BackupSize(long Records, long Bytes);

/// <summary>Runs the schedule's own code in a worker, at the moments that the benchmark chooses.</summary>
internal sealed class BackupSteps(IServiceProvider services) : IWorkerSteps
{
    private readonly BackupService _service = services.GetRequiredService<BackupService>();
    private ChainLink? _last;

    private BackupContext Silo => _service.Silo;

    /// <summary>Has a cluster's first silo take a step.</summary>
    public static async Task<BackupSize?> RunAsync(SiloCluster silos, BackupStep step) =>
        (await silos.RunStepAsync<BackupSteps>((int)step)).Deserialize<BackupSize>();

    public async Task<object?> TakeAsync(int number) => await TakeAsync((BackupStep)number);

    private async Task<BackupSize?> TakeAsync(BackupStep step)
    {
        // The silo has started without these, so its own schedule does not run.
        var interval = TimeSpan.FromHours(1);
        (Silo.Options.Interval, Silo.Options.IncrementInterval) = (TimeSpan.FromDays(1), interval);
        await Silo.RequireCatalogAsync(default);
        var notes = await Silo.MetadataStore.ReadAsync(default);
        switch (step)
        {
            case BackupStep.Full:
                await new BackupScheduler(Silo, _service.Peers).AcquireAndTakeAsync(notes.Lease, default);
                return SizeSince(null);
            case BackupStep.Increment:
                await new IncrementScheduler(Silo, _service.Peers, interval, new(Silo, default)).AcquireAndTakeAsync(
                    notes.Chain!.Lease,
                    default
                );
                return SizeSince(notes.Chain.Last);
            case BackupStep.Restore:
                var first = (await Silo.RequireSink().ListAsync(default)).Single(static name =>
                    IncrementName.Parse(name)?.Number == 1
                );
                var restored = await _service.RestoreAsync(first, null, null, null, default);
                return new(restored.Parts.Sum(static part => part.Records), restored.Bytes);
            case BackupStep.StopRecording:
                await Silo.MetadataStore.ChangeAsync(static now => now with { Chain = now.Chain!.End() }, default);
                return null;
            default:
                await ResumeAsync(notes.Chain!.Pin(interval).Unpin(link: null));
                return null;
        }
    }

    private async Task ResumeAsync(ChainState chain)
    {
        await Silo.MetadataStore.ChangeAsync(
            now => now with { Chain = chain with { Era = chain.Era + 1, Last = _last! with { Era = chain.Era } } },
            default
        );
        var command = Wire.ChangeCodec.Encode(
            new Wire.ChangeCommand
            {
                Eras = new() { Era = chain.Era, Kept = chain.Kept },
            }
        );
        foreach (var group in await new BackupGroups(Silo).ListAsync(default))
        {
            await Silo.Groups.Get(group).ProposeAsync(command, default);
        }
    }

    private BackupSize SizeSince(ChainLink? before)
    {
        var notes = Silo.MetadataStore.Known;
        _last =
            notes.Chain?.Last is { } last && last != before
                ? last
                : throw new InvalidOperationException(
                    $"The backup has failed: {notes.Lease?.Failure} {notes.Chain?.Lease?.Failure}"
                );
        return new(_last.Records - (before?.Records ?? 0), _last.Bytes - (before?.Bytes ?? 0));
    }
}
