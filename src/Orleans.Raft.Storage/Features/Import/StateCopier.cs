using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Migration;
using Orleans.Raft.Storage.States;
using Orleans.Serialization;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Import;

/// <summary>Copies the states of one name and class between a Raft provider and any other grain storage.</summary>
/// <remarks>
/// The two have different serializers, so a state travels as an object, and the receiving serializer may not know all
/// its members. Each copy is therefore read back and compared with its source (docs/safety/backups.md#imports).
/// </remarks>
/// <param name="provider">The Raft provider's name.</param>
/// <param name="options">Its options.</param>
/// <param name="serializers">Its serializers.</param>
/// <param name="classOf">The class of a grain type; null if this silo does not have it.</param>
/// <param name="logger">Is told of an import that finds nothing.</param>
internal sealed partial class StateCopier(
    string provider,
    RaftGrainStorageOptions options,
    StateSerializers serializers,
    Func<GrainType, Type?> classOf,
    ILogger logger
) : ICheckedSerializer
{
    private const int DeactivatedAtOnce = 256;

    private const string DeclareTransient =
        $"If a member is not meant to be stored, add its name to {nameof(RaftGrainStorageOptions)}."
        + $"{nameof(RaftGrainStorageOptions.TransientMembers)}.";

    /// <summary>Copies states in.</summary>
    public async Task<RaftImportProgress> ImportAsync<T>(
        (IGrainStorage Storage, string StateName) source,
        IAsyncEnumerable<GrainId> grains,
        (StateImport Import, StateSerializer Writer) target,
        IProgress<RaftImportProgress>? progress,
        CancellationToken cancellationToken
    )
    {
        var stateName = source.StateName;
        var doubts = new ConcurrentDictionary<GrainType, string?>();
        var access = target.Import.Access!;
        var written = new ConcurrentQueue<GrainId>();
        RaftImportProgress counts;
        try
        {
            counts = await ImportRun.RunAsync(grains, CopyAsync, progress, cancellationToken);
        }
        finally
        {
            await access.DeactivateAsync(Take(written), CancellationToken.None);
        }

        if (counts.Read > 0 && counts.Absent == counts.Read)
        {
            if (doubts.Values.FirstOrDefault(static doubt => doubt is not null) is { } doubt)
            {
                throw new ArgumentException($"None of the {counts.Read} grains has this state in the source. {doubt}");
            }

            LogNothingFound(provider, stateName, counts.Read);
        }

        return counts;

        async Task<ImportOutcome> CopyAsync(GrainId grain, CancellationToken stopping)
        {
            if (!doubts.ContainsKey(grain.Type))
            {
                doubts[grain.Type] = CheckName(grain.Type, stateName);
            }

            target.Import.Holds?.Pass(grain, stateName);
            if ((await target.Import.ErasedAsync(stopping)).Contains(grain))
            {
                return ImportOutcome.Erased;
            }

            var id = new RaftStateId(grain, stateName);
            var type = ClassOf<T>(id);
            var (state, exists) = await type.ReadAsync(source.Storage, id, stopping);
            if (!exists)
            {
                return ImportOutcome.Absent;
            }

            var writer = target.Writer.For(type.Type);
            var payload = type.Serialize(this, state, writer, $"{id}");
            var outcome = await target.Import.WriteAsync(new(grain, stateName, writer.SerializerId, payload), stopping);
            if (outcome.IsWritten())
            {
                written.Enqueue(grain);
            }

            if (written.Count >= DeactivatedAtOnce)
            {
                await access.DeactivateAsync(Take(written), CancellationToken.None);
            }

            return outcome;
        }
    }

    /// <summary>
    /// Copies states out, and clears those in the target that were imported and have been cleared here.
    /// </summary>
    public async Task<RaftImportProgress> ExportAsync<T>(
        IAsyncEnumerable<RaftStateRecord> source,
        (IGrainStorage Storage, GrainType GrainType, string StateName) target,
        (IAsyncEnumerable<GrainId> Grains, Func<GrainId, CancellationToken, Task<bool?>> Exists) imported,
        CancellationToken cancellationToken
    )
    {
        var (storage, type, name) = target;
        var doubt = CheckName(type, name);
        var records = source.Where(record => record.StateName == name);
        var written = await ImportRun.RunAsync(records, WriteAsync, progress: null, cancellationToken);
        if (written.Read == 0)
        {
            // With a wrong name or provider, all the target's states would look as if they had been cleared here.
            throw new ArgumentException(
                $"Raft grain storage '{provider}' has no state '{name}' of the grain type '{type}', so the target was "
                    + $"not changed. {doubt ?? "Check the provider, the grain type and the state's name."}"
            );
        }

        var cleared = (
            await ImportRun.RunAsync(imported.Grains, ClearAsync, progress: null, cancellationToken)
        ).Cleared;
        return written with { Read = written.Read + cleared, Cleared = cleared };

        async Task<ImportOutcome> WriteAsync(RaftStateRecord record, CancellationToken stopping)
        {
            var id = new RaftStateId(record.GrainId, name);
            var stored = ClassOf<T>(id);
            await stored.ReplaceAsync(storage, id, record, stopping);
            var (copy, _) = await stored.ReadAsync(storage, id, stopping);

            // Not the object that was written, whose lazy members the target's serializer may have filled.
            var changed = stored.FindChanged(record, copy, options.TransientMembers);
            return changed is { Count: > 0 } ? throw Lost(name, record.GrainId, changed) : ImportOutcome.Written;
        }

        async Task<ImportOutcome> ClearAsync(GrainId grain, CancellationToken stopping)
        {
            if (grain.Type != type)
            {
                throw new ArgumentException($"The grain {grain} is not of the type '{type}'.", nameof(imported));
            }

            var id = new RaftStateId(grain, name);
            var stored = ClassOf<T>(id);
            var exists = await imported.Exists(grain, stopping);
            if (exists is true || !(await stored.ReadAsync(storage, id, stopping)).Exists)
            {
                return ImportOutcome.Kept;
            }

            if (exists is null)
            {
                throw Untraced(name, grain);
            }

            await stored.ReplaceAsync(storage, id, record: null, stopping);
            return ImportOutcome.Cleared;
        }
    }

    private static List<GrainId> Take(ConcurrentQueue<GrainId> grains)
    {
        var taken = new List<GrainId>();
        while (grains.TryDequeue(out var grain))
        {
            taken.Add(grain);
        }

        return taken;
    }

    // A caller may name the class that the grain declares, but both storages have the one that Orleans wraps around it.
    private CopiedClass ClassOf<T>(RaftStateId id)
    {
        var wrapper = serializers.WrapperOf(id.GrainId.Type, id.StateName);
        var stored = wrapper?.StoredClassOf(typeof(T)) ?? typeof(T);
        wrapper?.RequireReadableAs(stored, id.GrainId, id.StateName);
        return CopiedClass.Of(stored);
    }

    private static RaftException Lost(string name, GrainId grain, IEnumerable<string> members) =>
        new(
            $"State '{name}' of grain {grain} was written to the target, which has lost or changed "
                + $"{string.Join(", ", members)}. Make the target's serializer store that, and export again. "
                + DeclareTransient
        );

    private RaftException Untraced(string name, GrainId grain) =>
        new(
            $"State '{name}' of grain {grain} is in the target, and provider '{provider}' has no trace of it. If its "
                + "import never completed, leave it out of the imported grains. If all of them were imported, it has "
                + "expired, or was cleared and its record removed: pass clearUntraced. Then export again."
        );

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Serialize<T>(T state, StateSerializer writer, string id)
    {
        BinaryData payload;
        T? copy;
        try
        {
            payload = writer.Serialize(state);
            copy = writer.Deserialize<T>(payload);
        }
        catch (CodecNotFoundException exception)
        {
            throw MissingCodec.WithRemedy<T>(exception, id, provider);
        }
        catch (Exception exception)
        {
            throw new RaftException(
                $"State {id} was not imported, because the serializer of provider '{provider}', "
                    + $"{writer.SerializerId}, cannot "
                    + $"write it and read it back: {exception.Message}",
                exception
            );
        }

        return StateComparison.FindChanged(state, copy, options.TransientMembers) is { Count: > 0 } changed
            ? throw new RaftException(
                $"State {id} was not imported, because provider '{provider}' would lose or change "
                    + $"{string.Join(", ", changed.Keys)}. Orleans' binary serializer needs [Id(…)] on each "
                    + "member, and skips "
                    + "those with [NonSerialized]. Correct the class, or give the provider the source's serializer, by "
                    + $"{nameof(RaftGrainStorageOptions)}.{nameof(options.GrainStorageSerializer)}. {DeclareTransient} "
                    + "Then try again."
            )
            : payload.ToMemory();
    }

    // A name that differs only in case is refused. Any other name that the class does not show is only a doubt, which
    // is returned, because the grain may get that state from IPersistentStateFactory.
    private string? CheckName(GrainType type, string stateName)
    {
        var names = classOf(type) is { } grainClass ? IndexedClasses.NamesOf(grainClass).ToList() : [];
        if (names.Count == 0 || names.Contains(stateName))
        {
            return null;
        }

        var doubt =
            $"The grain type '{type}' declares no state '{stateName}', but "
            + $"{string.Join(", ", names.Select(static name => $"'{name}'"))}. Use one of these names, in this case.";
        return names.Contains(stateName, StringComparer.OrdinalIgnoreCase)
            ? throw new ArgumentException(doubt, nameof(stateName))
            : doubt;
    }

    [LoggerMessage(
        EventId = 10,
        Level = LogLevel.Warning,
        Message = "Raft grain storage '{Name}' has imported nothing: none of the {Count} grains has a state "
            + "'{StateName}' in the source. Check the state's name, the grains' ids and the ServiceId"
    )]
    private partial void LogNothingFound(string name, string stateName, long count);
}
