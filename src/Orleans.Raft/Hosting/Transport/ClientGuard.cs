using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Concurrency;
using Orleans.Configuration;
using Orleans.Raft.Replication;
using Orleans.Runtime;
using Orleans.Serialization.Invocation;

namespace Orleans.Raft.Hosting;

/// <summary>
/// Keeps external clients away from the calls that silos make to each other
/// (docs/safety/history.md#external-clients). Orleans' gateway passes a client's call on to any grain or grain
/// service, so a client could send Raft messages, and change states without a grain or a call filter seeing it. Each
/// grain of this library is its own call filter and asks this class. The <see cref="GatewayFilter"/> asks it for
/// Orleans' own services.
/// </summary>
internal sealed partial class ClientGuard(IServiceProvider services, IOptions<RaftOptions> options)
{
    private readonly ILogger _logger = services.GetSummarizedLog<RaftHost>();

    /// <summary>Whether a call comes from outside the silos. Silos always name the sender.</summary>
    public static bool IsExternal(GrainId? sender) =>
        sender is not { } id || (id.IsClient() && !id.Key.AsSpan().StartsWith(OrleansTexts.HostedClientPrefix));

    /// <summary>Runs a call of a silo, and rejects that of an external client.</summary>
    public Task AdmitSilosAsync(IIncomingGrainCallContext call) =>
        IsExternal(call.SourceId) ? RejectAsync(call, "only silos may call it") : call.Invoke();

    /// <summary>Runs a management call, unless it is that of an external client and those are not allowed.</summary>
    public Task AdmitManagementAsync(IIncomingGrainCallContext call) => RejectManagementAsync(call) ?? call.Invoke();

    /// <summary>Rejects a call of the management; null if it may run.</summary>
    public Task? RejectManagementAsync(IIncomingGrainCallContext call) =>
        !options.Value.AllowClientManagement && IsExternal(call.SourceId)
            ? RejectAsync(
                call,
                $"{nameof(RaftOptions)}.{nameof(RaftOptions.AllowClientManagement)} is false. Make the call from a "
                    + "grain or a service in a silo, or set Orleans:Raft:AllowClientManagement to true on all silos"
            )
            : null;

    private Task RejectAsync(IIncomingGrainCallContext call, string reason)
    {
        var method = $"{call.InterfaceName}.{call.MethodName}";
        LogRejected(_logger, method, call.SourceId, reason);
        if (call.InterfaceMethod.IsDefined(typeof(OneWayAttribute), inherit: false))
        {
            // No caller waits for the exception, and Orleans would log each one with its stack trace.
            call.Response = Response.Completed;
            return Task.CompletedTask;
        }

        return Task.FromException(
            new RaftException($"The call of {method} by an external client was rejected: {reason}. Nothing was done.")
        );
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.ClientRejected,
        Level = LogLevel.Warning,
        Message = "The call of {What} by the external client {Client} was rejected: {Reason}."
    )]
    private static partial void LogRejected(ILogger logger, string what, GrainId? client, string reason);
}
