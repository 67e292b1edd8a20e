using System.Collections.Concurrent;
using Orleans.Providers;
using Orleans.Raft.Hosting;
using Orleans.Storage;

namespace Orleans.Raft.Storage.Migration;

/// <summary>
/// Decides for one pass about the listed states whose grains name another provider
/// (docs/safety/moves.md#move-rows). Providers may share a database, so such a row may be none of the move's
/// business. But a name proves nothing: it may forward to the moving provider, be registered nowhere, or stand for an
/// empty storage. So the state is read under that name, as its grain would do. It is the move's own if the read arrives
/// at the moving provider, and is skipped only if it is answered from elsewhere.
/// </summary>
internal sealed class OtherProviders(ProviderMove move)
{
    private readonly ConcurrentDictionary<(string, GrainType, string), Task<string>> _targets = new();
    private readonly ConcurrentDictionary<(string, long), Task<bool>> _takeovers = new();

    private enum Route
    {
        Here,
        Elsewhere,
        Nowhere,
    }

    /// <summary>Whether a state's grain names the moving provider, or one that is known to forward to it.</summary>
    public async ValueTask<bool> LeadsHereAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        foreach (var (type, name) in move.Classes.FindAll(id))
        {
            if (await TargetOfAsync(id, type, name, cancellationToken) == move.Provider)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether another provider is seen to serve a state.</summary>
    public async ValueTask<bool> ServesAsync(RaftStateId id, CancellationToken cancellationToken) =>
        await FindAsync(id, cancellationToken) is (Route.Elsewhere, _);

    /// <summary>Whether a listed state is the move's own. If not, nothing is lost by skipping it.</summary>
    /// <exception cref="RaftException">The state exists, and no provider is seen to serve it.</exception>
    public async ValueTask<bool> IsOwnAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var type = move.Classes.Find(id).Class;
        var (route, name) = await FindAsync(id, cancellationToken);

        // The grain may have cleared its state since the listing, and may then have written it again.
        if (route is Route.Nowhere && (await type.ReadAsync(move.Other, id, cancellationToken)).Exists)
        {
            (route, name) = await FindAsync(id, cancellationToken);
            if (route is Route.Nowhere)
            {
                throw Unserved(id, name, WhyNot(name));
            }
        }

        return route is Route.Here;
    }

    // A read that has failed is made again for the next state.
    private static Task<T> Once<TKey, T>(ConcurrentDictionary<TKey, Task<T>> all, TKey key, Func<Task<T>> read)
        where TKey : notnull =>
        all.AddOrUpdate(
            key,
            _ => read(),
            (_, known) => known is { IsFaulted: false, IsCanceled: false } ? known : read()
        );

    private RaftException Unserved(RaftStateId id, string name, string reason) =>
        new(
            $"Its grain names the provider '{name}', which {reason}. If the grain is to find the state in "
                + $"'{move.Provider}', let '{name}' forward to that provider. If the row is not to be moved, leave it "
                + $"out with {StateTypeResolver.RuleThatLeavesOut(id)}."
        );

    private string WhyNot(string name) =>
        move.StoragesOf(name) switch
        {
            [] => "this silo has not registered",
            var all when all.Contains(move.Other.Storage) => $"is a second name of '{move.Other.Name}'",
            _ => "does not have the state",
        };

    // A grain may have states of one name in several providers. The row may be any of them, so each must be served.
    private async ValueTask<(Route Route, string Name)> FindAsync(RaftStateId id, CancellationToken cancellationToken)
    {
        var found = (Route: Route.Elsewhere, Name: "");
        foreach (var (type, name) in move.Classes.FindAll(id))
        {
            var route = await RouteOfAsync(id, type, name, cancellationToken);
            if (route is Route.Here)
            {
                return (route, name);
            }

            if (route is Route.Nowhere)
            {
                found = (route, name);
            }
        }

        return found;
    }

    private async ValueTask<Route> RouteOfAsync(
        RaftStateId id,
        StateClass type,
        string name,
        CancellationToken cancellationToken
    )
    {
        var target = await TargetOfAsync(id, type, name, cancellationToken);
        if (target == move.Provider)
        {
            return Route.Here;
        }

        if (await HasTakenOverAsync(target, cancellationToken))
        {
            return Route.Elsewhere;
        }

        // A second name of the storage that the move gives up is one that was meant to follow the provider.
        var trace = new ReadTraces.Trace(id, IsMadeUp: false);
        var exists = false;
        foreach (
            var storage in move.StoragesOf(name).Where(one => one != move.Other.Storage || name == move.Other.Name)
        )
        {
            try
            {
                exists |= await ReadAsync(name, storage, type, trace, cancellationToken);
            }
            catch (RaftUnavailableException exception)
            {
                throw new RaftUnavailableException(
                    Unserved(id, name, $"could not be asked for the state ({exception.Message})").Message,
                    exception
                );
            }
        }

        if (HasArrived(trace, id, name))
        {
            return Route.Here;
        }

        return exists ? Route.Elsewhere : Route.Nowhere;
    }

    // The provider at which a state's reads arrive. A made-up key is in no cache that the storage in between may have.
    private async ValueTask<string> TargetOfAsync(
        RaftStateId id,
        StateClass type,
        string name,
        CancellationToken cancellationToken
    )
    {
        return name == move.Provider ? name : await Once(_targets, (name, id.GrainId.Type, id.StateName), TraceAsync);

        async Task<string> TraceAsync()
        {
            var key = $"{Platform.Current.NewGuid():N}";
            if (move.Classes.KeysOf(id.GrainId.Type) is KeyKind.Integer)
            {
                key = $"7{key[^15..]}".ToUpperInvariant();
            }

            var trace = new ReadTraces.Trace(id with { GrainId = GrainId.Create(id.GrainId.Type, key) }, true);
            foreach (var storage in move.StoragesOf(name))
            {
                // A storage may reject such a key. The read of the state itself then decides, and reports any failure.
                await ((Task)ReadAsync(name, storage, type, trace, cancellationToken)).ConfigureAwait(
                    ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
                );
            }

            cancellationToken.ThrowIfCancellationRequested();
            return HasArrived(trace, id, name)
                ? move.Provider
                : trace.Arrivals.Keys.Min(StringComparer.Ordinal) ?? name;
        }
    }

    private async Task<bool> ReadAsync(
        string name,
        IGrainStorage storage,
        StateClass type,
        ReadTraces.Trace trace,
        CancellationToken cancellationToken
    )
    {
        var limited = new NonRaftStorage(name, storage, move.Provider, move.Time);
        var read = await move.Traces.FollowAsync(trace, () => type.ReadAsync(limited, trace.Id, cancellationToken));
        return read.Exists;
    }

    private bool HasArrived(ReadTraces.Trace trace, RaftStateId id, string name)
    {
        if (trace.Arrivals.TryGetValue(move.Provider, out var stored) && stored != move.Classes.Find(id).Class.Type)
        {
            throw new RaftException(
                $"Its grain names the provider '{name}', which passes it to '{move.Provider}' in another class. Declare "
                    + $"that with {nameof(RaftMove.WithState)}<{stored.Name}>(\"{id.GrainId.Type}\", \"{id.StateName}\")."
            );
        }

        return stored is not null;
    }

    // A provider that moves from or to the same storage answers for its rows, also for those that it has cleared since.
    private async ValueTask<bool> HasTakenOverAsync(string name, CancellationToken cancellationToken)
    {
        var same = new NonRaftStorage(move.Other.Name, move.Other.Storage, name, move.Time);
        return move.MetadataStore.Known.MoveOf(name)
                is { Phase: RaftMovePhase.Moving or RaftMovePhase.InRaft, IsAbandoned: false, FirstEpoch: var first }
            && await Once(_takeovers, (name, first), async () =>
                await same.ReadMarkerAsync(cancellationToken) is { IsMoved: true } marker && marker.Turn == first
            );
    }
}
