using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.States;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Provider;

/// <summary>
/// Keeps a silo from starting if a provider's settings no longer lead to the backing storage that has its payloads
/// (docs/safety/states.md#backing-settings).
/// </summary>
/// <param name="provider">The Raft provider.</param>
/// <param name="backing">Its <see cref="RaftGrainStorageOptions.BackingStorageName"/>.</param>
/// <param name="services">The silo's services.</param>
internal sealed class BackingCheck(string provider, string? backing, IServiceProvider services)
{
    /// <summary>The key under which a replica records the name of the storage that has all its payloads.</summary>
    public static readonly byte[] NameKey = [StoredTags.LocalRows.BackingName];

    private const int RowsPerReplica = 16;
    private const int MaxRows = 256;
    private const string Option =
        $"{nameof(RaftGrainStorageOptions)}.{nameof(RaftGrainStorageOptions.BackingStorageName)}";
    private const string HowToLeave =
        "Nothing was changed. To stop using that storage, keep the setting until you have copied the states to another provider.";

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);

    // Rows of replicas that have not recorded the configured name.
    private readonly List<(GrainId Key, GrainRecord Record)> _expected = [];
    private string? _earlier;

    private string Earlier => _earlier is null ? "the storage that the previous release has used" : $"'{_earlier}'";

    /// <summary>Looks at a replica before any runs. Returns why the silo must not start; null if it may go on.</summary>
    public string? Inspect(StoredReplica replica)
    {
        // Only a replica that has run with a backing storage has this row.
        if (replica.GetMetadata(CompletenessRow.Key) is not { } completeness)
        {
            return null;
        }

        // A replica that was still fetching its payloads proves nothing about a storage.
        var recorded = replica.GetMetadata(NameKey) is { } name ? Encoding.UTF8.GetString(name) : null;
        if (
            backing is not null
            && (
                recorded == backing
                || _expected.Count >= MaxRows
                || !CompletenessRow.IsWhole(completeness, replica.Home, replica.Generation)
            )
        )
        {
            return null;
        }

        _earlier = recorded ?? _earlier;
        using var view = replica.Store.OpenView(replica.Generation);
        var rows = GenerationRows
            .Scan(view, RecordRow.KeyOf(default), default)
            .TakeWhile(static row => RecordRow.IsRecord(row.Key))
            .Where(static row => RecordRow.TryDecode(row.Value) is not null && RecordRow.LacksPayload(row.Value));
        if (backing is null)
        {
            return rows.Any()
                ? $"the grain storage '{provider}' has states in a backing storage, and {Option} is not set, so they "
                    + $"could not be read. Set it to {Earlier} again. {HowToLeave}"
                : null;
        }

        foreach (var row in rows.Take(RowsPerReplica))
        {
            var key = BackingRows.KeyOf(
                replica.Home,
                replica.Generation,
                replica.Group,
                RecordRow.RecordKeyOf(row.Key).Span
            );
            _expected.Add((key, RecordRow.Decode(row.Value)));
        }

        return null;
    }

    /// <summary>Asks the storage for the rows that <see cref="Inspect"/> has found. One of them is enough.</summary>
    /// <exception cref="OrleansConfigurationException">It has none of them, or does not answer.</exception>
    public async Task VerifyAsync(CancellationToken cancellationToken)
    {
        foreach (var (key, record) in _expected)
        {
            if (
                await ReadAsync(key, cancellationToken) is { } stored
                && (stored.Matches(record) || stored.IsNewerThan(record.Version))
            )
            {
                return;
            }
        }

        if (_expected.Count > 0)
        {
            throw new OrleansConfigurationException(
                $"Raft grain storage '{provider}' has states in a backing storage, but {Option} is '{backing}', which has "
                    + $"none of the rows that this silo has looked for. Set it to {Earlier} "
                    + $"again, or connect '{backing}' to the same database. {HowToLeave}"
                    + (
                        _earlier is null
                            ? " If the setting is right, run the previous release on this silo until the status is healthy, "
                                + "stop it gracefully, and upgrade again."
                            : ""
                    )
            );
        }
    }

    private async Task<BackedPayload?> ReadAsync(GrainId key, CancellationToken cancellationToken)
    {
        var storage = services.GetRequiredKeyedService<IGrainStorage>(backing);
        var time = SiloTime.Of(services);
        for (var deadline = Deadline.After(AnswerLimit, time); ; )
        {
            try
            {
                var state = new GrainState<BackedPayload>();
                await storage
                    .ReadStateAsync(BackingRows.StateName, key, state, cancellationToken)
                    .WaitAsync(AnswerLimit, time, cancellationToken);
                return state.RecordExists ? state.State : null;
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                if (!await deadline.TryPauseAsync(Pause, cancellationToken))
                {
                    throw new OrleansConfigurationException(
                        $"Raft grain storage '{provider}' must check that the backing storage '{backing}' has its states, and "
                            + $"can't read it: {exception.Message.TrimEnd('.')}. Repair that storage, or correct {Option}, and start again.",
                        exception
                    );
                }
            }
        }
    }
}
