using System.Buffers;
using System.Collections.Immutable;
using System.Diagnostics;
using System.Text;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// State of the meta group: which families of groups were created, where their replicas are, and which store belongs
/// to which silo. The answer to a command is a byte for success or refusal; after a refusal the reason
/// follows.
/// </summary>
internal sealed partial class MetaMachine(Genesis genesis) : ISnapshotStateMachine, IFeatureLevelStateMachine
{
    private static readonly byte[] Accepted = [1];

    private volatile Catalog _catalog = CatalogGroups.Begin(genesis);

    /// <summary>Raised on the replica's scheduler after a change.</summary>
    public event Action<Catalog>? Changed;

    /// <summary>The catalog as applied here.</summary>
    public Catalog Catalog => _catalog;

    /// <inheritdoc/>
    public int FeatureLevel => _catalog.FeatureLevel;

    /// <summary>Why a command was not done, or null if it was.</summary>
    public static string? RefusalOf(ReadOnlyMemory<byte> answer) =>
        answer.Span.SequenceEqual(Accepted) ? null : Encoding.UTF8.GetString(answer.Span[1..]);

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Apply(CommandPosition position, ReadOnlyMemory<byte> command)
    {
        ImmutableArray<MetaCommand> commands;
        try
        {
            if (MetaCodec.IsChange(command))
            {
                return Apply(position, MetaCodec.ReadChange(command));
            }

            commands = MetaCodec.ReadCommands(command);
        }
        catch (WireFormatException exception)
        {
            // Refuses instead of throwing: commands of this group can't be skipped, so an exception would stop the
            // group on every silo for good. All replicas read the same bytes, and refuse alike.
            return Refusal(exception.Message);
        }

        foreach (var read in commands)
        {
            if (TryApply(position, read) is { } refusal)
            {
                return Refusal(refusal);
            }
        }

        return Accepted;
    }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> Query(ReadOnlyMemory<byte> query) => MetaCodec.Encode(_catalog);

    /// <inheritdoc/>
    public void Snapshot(IBufferWriter<byte> output) => output.Write(MetaCodec.EncodeSaved(_catalog));

    /// <inheritdoc/>
    public void Restore(ReadOnlySequence<byte> snapshot)
    {
        var saved = MetaCodec.ReadCatalog(snapshot.ToArray());
        if (FeatureLevels.WhyTooNew(saved.FeatureLevel) is { } reason)
        {
            // Reading has dropped the fields that these binaries don't know. The next save would lose them for good.
            throw new NotSupportedException($"The saved catalog can't be loaded: {reason}.");
        }

        // A state that was saved before a recovery names the former cluster.
        Change(saved with { Cluster = _catalog.Cluster });
    }

    /// <summary>
    /// Replaces the catalog. Also called by a wrapping state machine that derives it from older formats.
    /// </summary>
    public void Change(Catalog catalog)
    {
        _catalog = catalog;
        Changed?.Invoke(catalog);
    }

    private static byte[] Refusal(string reason) => Encoding.UTF8.GetBytes('\0' + reason);

    private byte[] Apply(CommandPosition position, CatalogChange change)
    {
        var catalog = _catalog;
        if (CatalogChanges.TryApply(ref catalog, change, position.Index) is { } refusal)
        {
            return Refusal(refusal);
        }

        Change(Raised(catalog));
        return Accepted;
    }

    private string? TryApply(CommandPosition position, MetaCommand command)
    {
        switch (command)
        {
            case MetaCommand.Create create:
                Create(position, create.Family);
                return null;
            case MetaCommand.Announce announce:
                return Announce(position, announce.Silo, announce.Former);
            case MetaCommand.Move move:
                return Move(position, move);
            case MetaCommand.Forget forget:
                Forget(position, forget.Group, forget.Replica);
                return null;
            case MetaCommand.Skip skip:
                return Skip(position, skip.Request);
            case MetaCommand.AgreeToSkip agree:
                return Undecided(agree.Request) is { } open ? Agree(position, open, agree.Replica) : null;
            case MetaCommand.RefuseToSkip refuse:
                Withdraw(position, refuse.Request);
                return null;
            default:
                throw new UnreachableException();
        }
    }

    // The first command for a family decides its numbers. A silo that is configured differently logs the difference.
    private void Create(CommandPosition position, CatalogFamily family)
    {
        if (_catalog.Families.Any(known => known.Name == family.Name))
        {
            return;
        }

        var created = CatalogGroups.Create(_catalog, family) with { Incarnation = position.Index };

        // The level can rise at once: silos that don't know the rule have another protocol version, and take no part.
        var level = created.SlotRule is SlotRule.State ? 0 : FeatureLevels.SlotsOfGrains;
        Change(
            _catalog with
            {
                Version = position.Index,
                Families = _catalog.Families.Add(created),
                FeatureLevel = Math.Max(_catalog.FeatureLevel, level),
            }
        );
    }

    // An open counter that does not rise means a restored directory, or two processes on one store
    // (docs/safety/history.md#openings).
    private string? Announce(CommandPosition position, SiloBinding silo, Guid former)
    {
        var place = _catalog.PlaceOf(silo.Silo);
        if (place < 0)
        {
            var added = _catalog.Silos.Add(silo with { Replica = default, HolderSetting = default, IsAdded = false });
            Change(Raised(_catalog with { Version = position.Index, Silos = added }));
            return null;
        }

        var known = _catalog.Silos[place];
        if (known.Store == silo.Store && known.OpenCounter == silo.OpenCounter && known.Process == silo.Process)
        {
            return null;
        }

        if (known.Store != silo.Store && known.Store != former)
        {
            return $"the silo {silo.Silo} is bound to the store {known.Store:N}; {silo.Store:N} is another one";
        }

        if (known.Store == silo.Store && silo.OpenCounter <= known.OpenCounter)
        {
            return $"opening {silo.OpenCounter} of the store {silo.Store:N} was announced, and opening "
                + $"{known.OpenCounter} is known already";
        }

        var catalog = known.Store == silo.Store ? _catalog : Replace(silo);
        var bound = known with
        {
            Store = silo.Store,
            OpenCounter = silo.OpenCounter,
            Process = silo.Process,
            FeatureLevel = silo.FeatureLevel,
        };
        Change(Raised(catalog with { Version = position.Index, Silos = catalog.Silos.SetItem(place, bound) }));
        return null;
    }

    // Raises the level to the lowest among the silos in service. Never lowers it: what was written at a level stays in
    // the logs. If a silo with older binaries joins later, its replicas stop at the first format that they can't read.
    private static Catalog Raised(Catalog catalog)
    {
        var known = catalog
            .Silos.Where(silo => !silo.IsRetired)
            .Select(silo => silo.FeatureLevel)
            .DefaultIfEmpty()
            .Min();
        return known > catalog.FeatureLevel ? catalog with { FeatureLevel = known } : catalog;
    }
}
