using Google.Protobuf;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// The catalog as a silo knows it: from its own replica of the control group (after whole entries only), or fetched
/// from another silo, whichever is newer. The silo's own replica may lag, or may have been removed.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="members">Knows where other silos are.</param>
/// <param name="peers">Sends them requests.</param>
/// <param name="progress">Receives the reason when the catalog can't be fetched.</param>
internal sealed class CatalogView(
    RaftSiloSettings settings,
    IClusterMembers members,
    PeerClient peers,
    SiloJoinProgress progress
)
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(1);

    // Requests without an answer yet. A silo that answers late gets no second request: it would send the whole catalog
    // again, and a catalog that always takes longer than the timeout would never arrive. Keyed by name and address,
    // since a restarted silo knows nothing of the request to its former process.
    private readonly Dictionary<(string Silo, string Address), Task<PeerAnswer?>> _asked = [];
    private readonly CatalogDeltas _deltas = new();
    private readonly Lock _gate = new();
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Catalog? _own;
    private volatile Catalog? _fetched;
    private volatile int _refusedLevel;

    // The catalog is that of a damaged replica, and is kept only until another silo's has arrived.
    private volatile bool _isSuspect;

    // A delta did not fit this silo's catalog, and no whole catalog has arrived since.
    private volatile bool _needsWhole;

    /// <summary>The newest catalog that is known; null before there is one.</summary>
    public Catalog? Current => _own is { } own && own.Version >= (_fetched?.Version ?? -1) ? own : _fetched;

    /// <summary>The cluster's feature level as far as it is known, also from catalogs that were too new to take.</summary>
    public int FeatureLevel => Math.Max(_refusedLevel, Current?.FeatureLevel ?? 0);

    /// <summary>True while the silo's own replica of the control group follows the catalog.</summary>
    public bool IsFollowed => _own is not null;

    /// <summary>Whether the catalog is sound, and has come from the control group since this silo's start.</summary>
    public bool IsComplete => progress.HasCatalog && !_isSuspect;

    // Only a catalog of a later version is news.
    private long TrustedVersion => (Current?.Version - (_isSuspect ? 1 : 0)) ?? -1;

    /// <summary>
    /// Completes on the next change. Call it before reading <see cref="Current"/>, to miss no change.
    /// </summary>
    public Task NextChange()
    {
        var next = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _changed, next);
        return next.Task;
    }

    /// <summary>Takes the catalog of the silo's own replica.</summary>
    public void Follow(Catalog catalog)
    {
        _own = catalog;
        _isSuspect = false;
        Volatile.Read(ref _changed).TrySetResult();
    }

    /// <summary>Called when the silo's own replica was removed. Keeps the newest catalog that is known.</summary>
    public void Unfollow()
    {
        _fetched = Current;
        _own = null;
    }

    /// <summary>Called when the silo's own replica is found damaged. Its catalog is passed on to no other silo.</summary>
    public void Distrust()
    {
        _isSuspect = true;
        Unfollow();
    }

    /// <summary>Takes a catalog from elsewhere, unless a newer one is known or these binaries can't read all of it.</summary>
    public void Take(Catalog catalog)
    {
        if (catalog.FeatureLevel > FeatureLevels.Known)
        {
            _refusedLevel = catalog.FeatureLevel;
            return;
        }

        lock (_gate)
        {
            if (catalog.Version > TrustedVersion)
            {
                _fetched = catalog;
                _isSuspect = false;
            }
        }
    }

    /// <summary>
    /// Takes the newest catalog among all silos that start or run. It asks them all for their versions, and one for the
    /// catalog itself, which may be large. May run beside the follower.
    /// </summary>
    public async Task CatchUpAsync(Genesis genesis)
    {
        var offers = await Task.WhenAll(
            members
                .ActiveOthers.Union(members.Others ?? [])
                .Select(name => CatchUpWithAsync(genesis, name, wantsVersion: true))
        );

        // The second step covers a few silos that have just failed. The third ends the wait whatever has happened.
        var left = new Queue<(string Silo, long? Version)>(
            offers.OrderByDescending(static one => one.Version).ThenBy(static _ => Platform.Current.Random.Next())
        );
        foreach (var count in (int[])[1, 3, offers.Length])
        {
            var calls = new List<Task>();
            while (calls.Count < count && left.TryDequeue(out var offer) && offer.Version > TrustedVersion)
            {
                calls.Add(CatchUpWithAsync(genesis, offer.Silo, wantsVersion: false));
            }

            await Task.WhenAll(calls);
        }
    }

    /// <summary>The answer to a silo that has <paramref name="knownVersion"/> of the catalog.</summary>
    public CatalogAnswer Answer(long knownVersion, bool takesDelta = false, bool wantsVersion = false)
    {
        // Read before the catalog, which must be at least as new as this says.
        var answer = new CatalogAnswer { IsComplete = progress.HasCatalog, KnownLevel = settings.KnownLevel };
        if (_isSuspect)
        {
            answer.IsComplete = false;
        }
        else if (Current is { } catalog && catalog.Version > knownVersion)
        {
            if (wantsVersion)
            {
                answer.NewerVersion = catalog.Version;
                return answer;
            }

            if (takesDelta)
            {
                (catalog, answer.DeltaChecksum) = _deltas.Make(catalog, knownVersion);
            }

            answer.Catalog = UnsafeByteOperations.UnsafeWrap(MetaCodec.Encode(catalog));
        }

        return answer;
    }

    /// <summary>
    /// Fetches the catalog from one silo after the other, until a silo answers that has reached the control group. Asks
    /// all silos that membership shows, since the initial silos may all be gone (docs/safety/liveness.md#finding-groups).
    /// </summary>
    public async Task FetchAsync(Genesis genesis)
    {
        foreach (var (name, address) in _asked.Where(call => call.Value.IsCompleted).Select(call => call.Key).ToArray())
        {
            if (await TryFetchAsync(genesis, name, address))
            {
                return;
            }
        }

        var names = genesis
            .Silos.Concat(Current?.Silos ?? [])
            .Select(binding => binding.Silo)
            .Concat(members.Others ?? [])
            .Distinct(StringComparer.Ordinal);
        foreach (var name in names.OrderBy(_ => Platform.Current.Random.Next()))
        {
            if (
                name != settings.Silo
                && members.Find(name) is { } address
                && await TryFetchAsync(genesis, name, address)
            )
            {
                return;
            }
        }
    }

    // Takes the silo's catalog if it sends one, and returns the version that it offers in its place.
    private async Task<(string Silo, long? Version)> CatchUpWithAsync(Genesis genesis, string name, bool wantsVersion)
    {
        var request = new PeerRequest { Catalog = TrustedVersion, WantsVersion = wantsVersion };
        var answer = (await peers.AskAsync(name, request))?.Catalog;
        return (
            name,
            answer is not null && TryTake(genesis, name, answer) && answer.HasNewerVersion ? answer.NewerVersion : null
        );
    }

    // False where another silo may know more.
    private async Task<bool> TryFetchAsync(Genesis genesis, string name, string address)
    {
        if (await AskAsync(name, address) is not { Catalog: { } answer } || !TryTake(genesis, name, answer))
        {
            return false;
        }

        progress.HasCatalog |= answer.IsComplete && _refusedLevel == 0;
        return answer.IsComplete;
    }

    private bool TryTake(Genesis genesis, string name, CatalogAnswer answer)
    {
        if (!answer.Catalog.IsEmpty)
        {
            var catalog = MetaCodec.ReadCatalog(answer.Catalog.Memory);
            if (catalog.Cluster != genesis.Incarnation)
            {
                progress.WaitsFor =
                    $"the silo {name} belongs to another Raft cluster, {catalog.Cluster}; this one is of "
                    + $"{genesis.Incarnation}";
                return false;
            }

            if (catalog.FeatureLevel > answer.KnownLevel)
            {
                // That silo has dropped the fields that it does not know (docs/safety/commands.md#catalog-changes).
                progress.WaitsFor = $"the silo {name} must be upgraded, and its copy of the catalog is incomplete";
                return false;
            }

            if (!answer.DeltaChecksum.IsEmpty)
            {
                return catalog.Version <= TrustedVersion || TryTakeDelta(catalog, answer.DeltaChecksum);
            }

            _needsWhole = false;
            Take(catalog);
        }

        return true;
    }

    private bool TryTakeDelta(Catalog delta, ByteString checksum)
    {
        if (Current is { } known && _deltas.Apply(known, delta, checksum) is { } whole)
        {
            Take(whole);
            return true;
        }

        _needsWhole = true;
        return false;
    }

    private async Task<PeerAnswer?> AskAsync(string name, string address)
    {
        if (!_asked.TryGetValue((name, address), out var call))
        {
            var request = new PeerRequest
            {
                Catalog = TrustedVersion,
                TakesDelta = Current is not null && !_isSuspect && !_needsWhole,
            };
            _asked.Add((name, address), call = peers.AskAtAsync(address, request, Timeout.InfiniteTimeSpan));
        }

        if (!await call.CompletesWithinAsync(AnswerTimeout, settings.Time, CancellationToken.None))
        {
            progress.WaitsFor =
                $"the catalog of the silo {name} could not be had: it has not come within {AnswerTimeout}";
            return null;
        }

        _asked.Remove((name, address));
        var answer = await call;
        if (answer?.Catalog is null)
        {
            progress.WaitsFor = $"the catalog of the silo {name} could not be had: {answer?.Failure}";
        }

        return answer;
    }
}
