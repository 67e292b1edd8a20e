using System.IO.Hashing;
using System.Text.Json;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Import;

/// <summary>An import that has not completed. These records are stored as JSON.</summary>
/// <param name="Kind">The <see cref="RecordKey.KindOf"/> of its states.</param>
/// <param name="First">A hash of the key of the first state that it has tried to write.</param>
/// <param name="Since">When it was last begun.</param>
internal sealed record PurgeHold(ulong Kind, ulong First, DateTimeOffset Since) : MetadataObject
{
    public static ulong HashOf(ReadOnlySpan<byte> key) => XxHash64.HashToUInt64(key);
}

/// <summary>The imports that hold back the purge of their kinds of states (docs/safety/states.md#purges).</summary>
/// <remarks>
/// An import leaves a state alone if it finds its tombstone. So one that is repeated after an error needs the tombstones
/// of all states that grains have cleared meanwhile. The holds are one record in the provider's own groups, under the
/// reserved grain type that every release leaves out of its listings.
/// </remarks>
internal sealed class PurgeHolds(GroupRouter router, TimeProvider time)
{
    private const int MaxHolds = 1024;
    private const int MaxAttempts = 100;

    // A hold expires, so that the purge resumes after an import that never completes.
    private static readonly TimeSpan Lifetime = TimeSpan.FromDays(30);

    /// <summary>The holds that are in force.</summary>
    public async Task<PurgeHold[]> ReadAsync(CancellationToken cancellationToken) =>
        HoldsIn(
            await router.ReadAsync(
                await LocateAsync(cancellationToken),
                RaftReadOptions.Linearizable,
                cancellationToken
            )
        );

    /// <summary>Holds back the purge of the states of the same kind as an import's first one.</summary>
    /// <exception cref="RaftException">Too many imports are incomplete, or the group did not answer.</exception>
    public Task AddAsync(byte[] key, CancellationToken cancellationToken)
    {
        var hold = new PurgeHold(RecordKey.KindOf(key), PurgeHold.HashOf(key), time.GetUtcNow());
        return ChangeAsync(
            holds =>
                Array.FindAll(holds, one => one.First != hold.First) is { Length: < MaxHolds } others
                    ? [.. others, hold]
                    : throw new RaftException(
                        $"{MaxHolds} imports have not completed. Run them to their end before you begin another."
                    ),
            cancellationToken
        );
    }

    /// <summary>Ends the holds with these values of <see cref="PurgeHold.First"/>.</summary>
    public Task RemoveAsync(IReadOnlySet<ulong> firsts, CancellationToken cancellationToken) =>
        ChangeAsync(holds => Array.FindAll(holds, one => !firsts.Contains(one.First)), cancellationToken);

    private ValueTask<StateLocation> LocateAsync(CancellationToken cancellationToken) =>
        router.LocateAsync(FamilyMetadata.Imports.GrainId, FamilyMetadata.Imports.StateName, cancellationToken);

    private PurgeHold[] HoldsIn(GrainRecord? found)
    {
        if (found is not { Exists: true } record)
        {
            return [];
        }

        if (record.Open(out var plain) is { } damage)
        {
            throw new RaftException($"The list of incomplete imports, version {record.Version}: {damage}.");
        }

        return Array.FindAll(
            JsonSerializer.Deserialize<PurgeHold[]>(plain.Bytes.Span, JsonSerializerOptions.Web)!,
            one => time.GetUtcNow() - one.Since < Lifetime
        );
    }

    private async Task ChangeAsync(Func<PurgeHold[], PurgeHold[]> change, CancellationToken cancellationToken)
    {
        var location = await LocateAsync(cancellationToken);
        for (var attempt = 0; attempt < MaxAttempts; attempt++)
        {
            var found = await router.ReadAsync(location, RaftReadOptions.Linearizable, cancellationToken);
            var holds = HoldsIn(found);
            var next = change(holds);
            if (next.SequenceEqual(holds))
            {
                return;
            }

            var command = GrainCommand.Write(
                location,
                OperationIds.Next(),
                found is { } record ? WritePrecondition.Exactly(record.Version) : WritePrecondition.Absent,
                JsonSerializer.SerializeToUtf8Bytes(next, JsonSerializerOptions.Web)
            );
            try
            {
                var answer = await router.ProposeAsync(location, command, cancellationToken);
                if (answer.Result is GrainResult.Written)
                {
                    return;
                }

                answer.Require(answer.Result is GrainResult.Conflict, FamilyMetadata.Imports, location);
            }
            catch (OutcomeUnknownException) when (attempt < Backup.ImportRun.MaxAttempts)
            {
                // The next read shows whether it was stored.
            }
        }

        throw new RaftException("The list of incomplete imports keeps changing. Run fewer imports at the same time.");
    }
}
