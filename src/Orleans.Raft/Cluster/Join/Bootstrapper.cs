using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Orleans.Raft.Core;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Decides whether a silo without a history may take part in the bootstrap of a cluster
/// (docs/safety/history.md#bootstrap, #one-cluster). Only the genesis is created from configuration, and only once.
/// The first initial silo creates it after all initial silos, and all other silos in membership, have answered in one
/// round that they are fresh and have the same plan. A majority is enough to run a cluster, but never to create one.
/// </summary>
internal sealed class Bootstrapper
{
    private const int Format = 1;

    private readonly string _silo;
    private readonly StoreIdentity _store;
    private readonly ImmutableArray<string> _initial;
    private readonly ImmutableArray<string> _voters;
    private readonly int _founderCount;
    private readonly int _featureLevel;
    private readonly IClusterMembers _members;
    private readonly PeerClient _peers;
    private readonly string _directory;

    // In memory and without initial silos, as in a test cluster whose silos start together. The first by name founds it.
    private readonly bool _choosesFounder;

    // This silo is the first by name that it knows of, and may found the cluster in this round.
    private volatile bool _isCandidate;

    // A genesis was made here and may not be on the disk yet.
    private volatile bool _isBeginning;

    public Bootstrapper(RaftSiloSettings settings, StoreIdentity store, IClusterMembers members, PeerClient peers)
    {
        _silo = settings.Silo;
        _store = store;
        _featureLevel = settings.FeatureLevel;
        _initial = [.. settings.InitialSilos];
        _voters = _initial.IsEmpty ? [.. settings.Voters.Order(StringComparer.OrdinalIgnoreCase)] : [];
        _founderCount = settings.FounderCount;
        _members = members;
        _peers = peers;
        _directory = settings.DataDirectory;
        _choosesFounder = settings.IsInMemory && _initial.IsEmpty && _voters.IsEmpty;
        string plan;
        if (_choosesFounder)
        {
            plan = $"{Format}\n{settings.ServiceId}\n\nmemory";
        }
        else if (_voters.IsEmpty)
        {
            plan = $"{Format}\n{settings.ServiceId}\n{string.Join('\n', _initial)}";
        }
        else
        {
            plan = $"{Format}\n{settings.ServiceId}\nvoters\n{string.Join('\n', _voters).ToUpperInvariant()}";
        }

        Plan = Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(plan)).AsSpan(0, 16));
    }

    /// <summary>Hash of the configuration with which this silo would create the cluster.</summary>
    public string Plan { get; }

    /// <summary>
    /// The store replaces a damaged one, so its cluster exists. It only joins, and no other silo counts it as fresh
    /// (docs/safety/damage.md#renewed-stores).
    /// </summary>
    public bool IsRenewing { get; set; }

    /// <summary>What this silo answers others.</summary>
    public BootstrapAnswer Answer(Genesis? genesis, IEnumerable<string> families) =>
        new()
        {
            Silo = _silo,
            Store = _store.StoreId.ToBytes(),
            Plan = Plan,
            IsBeginning = genesis is null && (_isBeginning || _isCandidate || IsRenewing),
            IsRenewing = genesis is null && IsRenewing,
            Genesis = genesis is null ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(MetaCodec.Encode(genesis)),
            Families = { families },
            Protocol = ChannelCodec.ProtocolVersion,
        };

    /// <summary>
    /// The answer to a silo with another version of the protocol: nothing but this silo's version.
    /// </summary>
    public static BootstrapAnswer RefuseProtocol(string silo) =>
        new() { Silo = silo, Protocol = ChannelCodec.ProtocolVersion };

    /// <summary>
    /// Why this silo must not start among the given silos, which may run an earlier release; null if it may. The first
    /// answer decides: all running silos have the same protocol version.
    /// </summary>
    public async Task<string?> FindOtherProtocolAsync(IEnumerable<string> silos)
    {
        await foreach (var answer in Task.WhenEach(silos.Select(AskAsync).ToArray()))
        {
            if (await answer is { Answer: not null } found)
            {
                return DescribeOtherProtocol([found]);
            }
        }

        return null;
    }

    /// <summary>
    /// The same check against all silos in membership, including joining ones: silos of two releases may start
    /// together.
    /// </summary>
    public async Task<string?> FindOtherProtocolAsync() =>
        DescribeOtherProtocol(await AskAllAsync([], _members.Others));

    /// <summary>
    /// Whether this silo is configured as a founder, and no active silo has a cluster. One that does not answer may
    /// have one.
    /// </summary>
    public async Task<bool> WouldFoundAsync()
    {
        var founders = _initial.IsEmpty ? _voters : _initial;
        return !IsRenewing
            && (founders.IsEmpty || founders.Contains(_silo, StringComparer.OrdinalIgnoreCase))
            && Array.TrueForAll(await AskAllAsync([], [.. _members.ActiveOthers]), static found =>
                found.Answer is { Genesis.IsEmpty: true, IsRenewing: false }
            );
    }

    /// <summary>Whether an active silo answers that it belongs to a cluster.</summary>
    public async Task<bool> FindsGenesisAsync() =>
        Array.Exists(await AskAllAsync([], [.. _members.ActiveOthers]), static found =>
            found.Answer is { Genesis.IsEmpty: false }
        );

    /// <summary>
    /// One round of requests. Its outcome is a genesis that exists, a new one that the caller must sync before it sends
    /// it to another silo, or a reason to wait.
    /// </summary>
    public async Task<BootstrapOutcome> AskRoundAsync()
    {
        var others = _members.Others;
        _isCandidate = _choosesFounder && others is not null && FirstOf(others) == _silo;
        if (_isCandidate)
        {
            // A silo that joins from now on finds that this one intends to create the cluster, and waits. An earlier
            // one is in this read.
            await _members.RefreshAsync();
            others = _members.Others;
        }

        var initial = _initial;
        if (_choosesFounder)
        {
            initial = [FirstOf(others ?? [])];
        }
        else if (!_voters.IsEmpty)
        {
            initial = [.. _voters.Select(voter => Spell(voter, others))];
        }

        var answers = await AskAllAsync(initial, others);
        var other = DescribeOtherProtocol(answers) is { } reason ? BootstrapOutcome.Wait(reason) : null;
        if ((other ?? FindGenesis(answers) ?? FindRenewal(answers) ?? FindObstacle(others)) is { } found)
        {
            return found;
        }

        if (!_voters.IsEmpty)
        {
            var without = await FindWithoutRaftAsync(answers);
            initial = initial.RemoveAll(without.Contains);
            answers = [.. answers.Where(answer => !without.Contains(answer.Silo))];
        }

        var outcome =
            initial.IsEmpty && _voters.IsEmpty ? DecideForSingleSilo(others!) : DecideTogether(initial, answers);
        _isBeginning |= outcome.IsNew;
        return outcome;
    }

    /// <summary>
    /// The genesis of another cluster that keeps this silo out; null if there is none. Counts the other silos that
    /// answer, and only the active ones if there are any. Another cluster wins if it has more of them than this silo's
    /// cluster. So in a tie both sides are kept out, and an operator has to decide.
    /// </summary>
    /// <param name="mine">What this silo belongs to.</param>
    public async Task<Genesis?> FindOtherClusterAsync(Genesis mine)
    {
        var members = (await AskAllAsync(_initial, _members.Others))
            .Where(answer => answer.Answer is { Genesis.IsEmpty: false })
            .Select(answer => (Genesis: GenesisOf(answer.Answer!), IsActive: _members.IsActive(answer.Silo)))
            .ToArray();
        var clusters = members
            .Where(silo => silo.IsActive || !members.Any(other => other.IsActive))
            .Select(silo => silo.Genesis)
            .ToLookup(genesis => genesis.Incarnation);
        return clusters
            .FirstOrDefault(other =>
                other.Key != mine.Incarnation && other.Count() > clusters[mine.Incarnation].Count()
            )
            ?.First();
    }

    /// <summary>
    /// True if the cluster's founders differ from the configured initial silos. After the bootstrap their order does
    /// not matter.
    /// </summary>
    public static bool IsOther(Genesis genesis, IEnumerable<string> initialSilos)
    {
        var configured = initialSilos.ToHashSet(StringComparer.Ordinal);
        return configured.Count == 0
            ? genesis.Silos.Length > 1
            : !configured.SetEquals(genesis.Silos.Select(silo => silo.Silo));
    }

    private static string? DescribeOtherProtocol(IEnumerable<SiloAnswer> answers) =>
        answers
            .Where(found => found.Answer is { } answer && answer.Protocol != ChannelCodec.ProtocolVersion)
            .Select(other => ProtocolVersions.Describe(other.Silo, other.Answer!.Protocol))
            .FirstOrDefault();

    private string FirstOf(IEnumerable<string> others) => others.Append(_silo).Min(StringComparer.Ordinal)!;

    private BootstrapOutcome? FindRenewal(SiloAnswer[] answers)
    {
        if (IsRenewing)
        {
            return BootstrapOutcome.Wait(
                "it has emptied its damaged directory, and no silo of its cluster answers. Start one of them. If all "
                    + $"are lost, stop this silo and delete the file 'renewing' in {_directory}"
            );
        }

        if (Array.Find(answers, static found => found.Answer is { IsRenewing: true }) is { } renewed)
        {
            return BootstrapOutcome.Wait(
                $"{renewed.Silo} has emptied its damaged directory, so a cluster exists, and none of its other silos "
                    + "answers. Start one of them"
            );
        }

        return null;
    }

    // Two silos could each found a cluster, with disjoint lists or with the same name. Membership rows are written one
    // after the other, and each writer has read all earlier rows, so the later silo sees the earlier one.
    private BootstrapOutcome? FindObstacle(IReadOnlyCollection<string>? others)
    {
        if (others is null)
        {
            return BootstrapOutcome.Wait("this silo is not in membership yet");
        }

        if (_members.Duplicate is { } other)
        {
            return BootstrapOutcome.Wait(
                $"another silo is called {_silo} and lives at {other}. Stop one of the two, or give it another name "
                    + $"(SiloOptions.SiloName)"
            );
        }

        return null;
    }

    // Asks all silos that may know a genesis: the initial silos, and the silos in membership.
    private async Task<SiloAnswer[]> AskAllAsync(ImmutableArray<string> initial, IReadOnlyCollection<string>? others)
    {
        var asked = initial.Concat(others ?? []).Distinct(StringComparer.Ordinal).Where(name => name != _silo);
        return
        [
            .. (await Task.WhenAll(asked.Select(AskAsync))).Where(answer =>
                answer.HasRaft || initial.Contains(answer.Silo, StringComparer.Ordinal)
            ),
        ];
    }

    private async Task<SiloAnswer> AskAsync(string silo)
    {
        var address = _members.Find(silo);
        var answer = await _peers.AskAsync(silo, new PeerRequest { Bootstrap = true });
        return new SiloAnswer(silo, answer?.Bootstrap, answer is not null, address) { Failure = answer?.Failure };
    }

    // A missing endpoint alone proves nothing: a stopping silo has none either, and may hold a genesis. The endpoint
    // closes last, so a silo that is still in service after its answer never had one.
    private async Task<HashSet<string>> FindWithoutRaftAsync(SiloAnswer[] answers)
    {
        var without = new HashSet<string>(StringComparer.Ordinal);
        foreach (var answer in answers)
        {
            if (answer is { HasRaft: false, Address: { } address } && await _members.IsInServiceAsync(address))
            {
                without.Add(answer.Silo);
            }
        }

        return without;
    }

    // Prefers the silo's own spelling of its name: an environment variable may name the voter in capitals.
    private string Spell(string voter, IReadOnlyCollection<string>? others) =>
        (others ?? []).Append(_silo).FirstOrDefault(silo => silo.Equals(voter, StringComparison.OrdinalIgnoreCase))
        ?? voter;

    private static BootstrapOutcome? FindGenesis(SiloAnswer[] answers)
    {
        var clusters = answers
            .Where(found => found.Answer is { Genesis.IsEmpty: false })
            .Select(found => (found.Silo, Genesis: GenesisOf(found.Answer!)))
            .DistinctBy(found => found.Genesis.Incarnation);
        return clusters.ToArray() switch
        {
            [] => null,
            [var only] => new BootstrapOutcome(only.Genesis, IsNew: false, null),
            [var one, var other, ..] => BootstrapOutcome.Wait(
                $"silos of two clusters answer, {one.Genesis.Incarnation} and {other.Genesis.Incarnation} (on "
                    + $"{other.Silo}). Check RaftOptions.InitialSilos and the cluster id of all silos"
            ),
        };
    }

    private BootstrapOutcome DecideForSingleSilo(IReadOnlyCollection<string> others) =>
        others.Count == 0
            ? new BootstrapOutcome(NewGenesis([(_silo, _store.StoreId)]), IsNew: true, null)
            : BootstrapOutcome.Wait(
                $"RaftOptions.InitialSilos is empty, which means one silo alone, and membership shows "
                    + $"{string.Join(", ", others)} too. Set InitialSilos to the same list on all silos"
            );

    private BootstrapOutcome DecideTogether(ImmutableArray<string> initial, SiloAnswer[] answers)
    {
        if (!initial.Contains(_silo, StringComparer.Ordinal))
        {
            return BootstrapOutcome.Wait(
                initial.IsEmpty
                    ? $"none of the clustering's voters [{string.Join(", ", _voters)}] has Raft storage. Set "
                        + "RaftOptions.InitialSilos to the same list on all silos"
                    : $"the cluster is not bootstrapped yet; {_silo} is not one of its initial silos "
                        + $"[{string.Join(", ", initial)}]"
            );
        }

        var hint =
            !_voters.IsEmpty && answers.Any(answer => !initial.Contains(answer.Silo))
                ? ". If Orleans has other names for the voters, set RaftOptions.InitialSilos"
                : "";
        var founders = new Dictionary<string, Guid>(StringComparer.Ordinal) { [_silo] = _store.StoreId };
        foreach (var found in answers)
        {
            var (name, answer, _, _) = found;
            var isInitial = initial.Contains(name, StringComparer.Ordinal);
            if (answer is null || answer.Silo != name)
            {
                return BootstrapOutcome.Wait(
                    isInitial
                        ? $"the initial silo {name} does not answer. All of [{string.Join(", ", initial)}] must run "
                            + "once, together"
                            + hint
                        : $"the silo {name} is in membership and does not answer. It may belong to a cluster that "
                            + $"exists already"
                ) with
                {
                    Cause = found.Failure ?? "it runs without Raft",
                };
            }

            if (answer.IsBeginning)
            {
                return BootstrapOutcome.Wait($"{name} writes the genesis");
            }

            if (answer.Plan != Plan)
            {
                return BootstrapOutcome.Wait(
                    $"the silo {name} has other RaftOptions.InitialSilos, another service id or another version; here "
                        + $"they are [{string.Join(", ", initial)}]"
                );
            }

            if (isInitial)
            {
                founders[name] = answer.Store.ToIdentity();
            }
        }

        if (founders.Values.Distinct().Count() != founders.Count)
        {
            return BootstrapOutcome.Wait("two silos have one store: a data directory was copied. Empty the copy");
        }

        // All initial silos have answered, also those that get no replica: any of them might have had a genesis.
        var first = initial.Take(_founderCount).Select(name => (name, founders[name]));
        return initial[0] == _silo
            ? new BootstrapOutcome(NewGenesis(first), IsNew: true, null)
            : BootstrapOutcome.Wait($"{initial[0]}, the first of the initial silos, writes the genesis");
    }

    private static Genesis GenesisOf(BootstrapAnswer answer) => MetaCodec.ReadGenesis(answer.Genesis.Memory);

    private Genesis NewGenesis(IEnumerable<(string Silo, Guid Store)> founders) =>
        new(Platform.Current.NewGuid(), [.. founders.Select(Bind)]) { FeatureLevel = _featureLevel };

    private static SiloBinding Bind((string Silo, Guid Store) founder, int place) =>
        new(new ReplicaId(place + 1), founder.Silo, founder.Store, 0, default);

    private sealed record SiloAnswer(string Silo, BootstrapAnswer? Answer, bool HasRaft, string? Address)
    {
        public string? Failure { get; init; }
    }
}

/// <summary>Outcome of a round.</summary>
/// <param name="Genesis">The genesis, or null.</param>
/// <param name="IsNew">True if it was made here and no other silo has it yet.</param>
/// <param name="WaitsFor">Why there is none.</param>
internal sealed record BootstrapOutcome(Genesis? Genesis, bool IsNew, string? WaitsFor)
{
    /// <summary>Why the request to a silo failed. Its words may differ from round to round.</summary>
    public string? Cause { get; init; }

    /// <summary>Not yet.</summary>
    public static BootstrapOutcome Wait(string reason) => new(null, false, reason);
}
