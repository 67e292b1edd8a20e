using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Hosting;

namespace Orleans.Raft.Admin;

/// <summary>Logs who has changed the cluster or read states, in <see cref="AuditCategory"/>.</summary>
internal sealed partial class AuditLog(ILogger logger)
{
    // Escapes line breaks and quotes, with which a key could forge an entry.
    private static readonly JsonSerializerOptions Quoting = new()
    {
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public static ILogger LoggerOf(IServiceProvider services) =>
        services.GetRequiredService<ILoggerFactory>().CreateLogger(AuditCategory.Name);

    /// <summary>Names the state of a request, whose arguments may have only its opaque id.</summary>
    public void NameState(Caller caller, string target, string type, string key) =>
        LogState(caller.Name, target, JsonSerializer.Serialize(type, Quoting), JsonSerializer.Serialize(key, Quoting));

    [LoggerMessage(
        EventId = (int)AdminEvent.Requested,
        Level = LogLevel.Information,
        Message = "Admin request from {Caller}: {Method} {Target} {Body}"
    )]
    public partial void LogRequested(string caller, string method, string target, string body);

    [LoggerMessage(
        EventId = (int)AdminEvent.Answered,
        Level = LogLevel.Information,
        Message = "Admin request {Method} {Target} from {Caller} was answered with {Status}"
    )]
    public partial void LogAnswered(string method, string target, string caller, int status);

    [LoggerMessage(
        EventId = (int)AdminEvent.Rejected,
        Level = LogLevel.Information,
        Message = "Admin request {Method} {Target} from {Caller} was rejected: {Reason}"
    )]
    public partial void LogRejected(string method, string target, string caller, string reason);

    [LoggerMessage(
        EventId = (int)AdminEvent.StateNamed,
        Level = LogLevel.Information,
        Message = "Admin request from {Caller} to {Target} is for a state of the type {GrainType} with the key {Key}"
    )]
    private partial void LogState(string caller, string target, string grainType, string key);
}
