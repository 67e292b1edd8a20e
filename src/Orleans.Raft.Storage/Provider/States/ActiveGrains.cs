using Google.Protobuf;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Storage.States;

/// <summary>What has come of deactivating some grains.</summary>
/// <param name="WasActive">Whether one of them was active.</param>
/// <param name="Unreached">The silos that did not answer, on which one may still be active.</param>
internal readonly record struct Deactivation(bool WasActive, string[] Unreached);

/// <summary>
/// Deactivates the grains whose states were changed beside them (docs/safety/data.md#changed-beside).
/// </summary>
/// <remarks>
/// Each silo gets the grains' ids, and looks into its own list of activations. That costs one message for many grains,
/// activates none of them, and passes no call filter of the application. An activation that has been told takes no
/// further calls, so there is no need to wait until it has ended.
/// </remarks>
internal sealed partial class ActiveGrains(
    Deferred<IFeatureHost> host,
    Deferred<IRaftGroupFactory> groups,
    Deferred<LocalActivations> activations,
    IServiceProviderIsService registered,
    ILogger<ActiveGrains> logger
) : ILifecycleParticipant<ISiloLifecycle>
{
    private const int RequestGrains = 512;

    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);

    private static readonly DeactivationReason Reason = new(
        DeactivationReasonCode.ApplicationRequested,
        "Its stored state was replaced or cleared."
    );

    /// <summary>False outside a silo of a cluster, where no grain can be deactivated.</summary>
    public bool IsInCluster => registered.IsService(typeof(Silo)) && IFamilyCatalog.Of(groups.Value).IsOfCluster;

    private IFeatureHost Host => host.Value;

    /// <summary>Adds it to a silo, once.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(ActiveGrains)))
        {
            LocalActivations.AddTo(services);
            services.AddSingleton<ActiveGrains>();
            services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static one =>
                one.GetRequiredService<ActiveGrains>()
            );
        }
    }

    /// <inheritdoc/>
    public void Participate(ISiloLifecycle observer)
    {
        if (IsInCluster)
        {
            Host.Peers.Answer(PeerRequest.QuestionOneofCase.Deactivation, request =>
                Task.FromResult(new PeerAnswer { WasActive = Deactivate(request.Deactivation) })
            );
        }
    }

    /// <summary>Returns when the next call of each grain reads its states again, or a silo has not answered.</summary>
    public async Task<Deactivation> DeactivateAsync(IEnumerable<GrainId> grains, CancellationToken cancellationToken)
    {
        var wasActive = false;
        var unreached = new List<string>();
        foreach (var some in grains.Chunk(RequestGrains))
        {
            var request = new DeactivationRequest
            {
                GrainTypes = { some.Select(static grain => ByteString.CopyFrom(grain.Type.AsSpan())) },
                GrainKeys = { some.Select(static grain => ByteString.CopyFrom(grain.Key.AsSpan())) },
            };
            var silos = Host.Peers.Running.Except(unreached).ToList();
            foreach (var reply in await Task.WhenAll(silos.Select(silo => AskAsync(silo, request, cancellationToken))))
            {
                wasActive |= reply.Answer is true;
                if (reply.IsMissing && Host.Peers.Running.Contains(reply.Silo))
                {
                    unreached.Add(reply.Silo);
                    LogUnreached(reply.Silo, reply.Reason);
                }
            }
        }

        return new(wasActive, [.. unreached]);
    }

    private async Task<SiloReply<bool?>> AskAsync(
        string silo,
        DeactivationRequest request,
        CancellationToken cancellationToken
    )
    {
        var limit = Deadline.After(AnswerLimit, Host.Time);
        while (true)
        {
            var reply = await Host.Peers.AskAsync(silo, new() { Deactivation = request }, static answer =>
                answer.HasWasActive ? answer.WasActive : default(bool?)
            );
            var mayAnswerLater = reply.Kind is ReplyKind.Failed && Host.Peers.Running.Contains(silo);
            if (!mayAnswerLater || !await limit.TryPauseAsync(Pause, cancellationToken))
            {
                return reply;
            }
        }
    }

    private bool Deactivate(DeactivationRequest request)
    {
        var wasActive = false;
        foreach (var (type, key) in request.GrainTypes.Zip(request.GrainKeys))
        {
            var grain = new GrainId(new GrainType(type.ToByteArray()), new IdSpan(key.ToByteArray()));
            if (activations.Value.Find(grain) is { } activation)
            {
                activation.Deactivate(Reason);
                wasActive = true;
            }
        }

        return wasActive;
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Stored states were changed, and the silo {Silo} could not be told: {Reason}. If one of their grains is active "
            + "there, it answers from its former state until it writes or deactivates. Restart that silo to end this."
    )]
    private partial void LogUnreached(string silo, string reason);
}
