using System.Runtime.CompilerServices;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Admin;

/// <summary>
/// This package's part in one silo.
/// <para>
/// Any silo answers a request for the whole cluster. Most of what it needs comes from the management interface. The
/// rest is known only to each silo itself: its version and disk, its recent history, and the jobs that it runs. For
/// those, the answering silo asks the <see cref="AdminSilo"/> of all others, in JSON over Raft's own endpoint. A silo
/// that does not have this package is left out. So is one that does not answer in time.
/// </para>
/// </summary>
internal sealed partial class AdminSilo
{
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(2);
    private static readonly Lock Creating = new();
    private static readonly ConditionalWeakTable<LocalRaft, AdminSilo> Instances = [];

    private readonly ExtensionClient _others;
    private readonly SiloStatisticsReader _statistics;
    private readonly SiloMonitor _monitor;
    private readonly Lazy<RaftPrometheusExporter> _metrics;

    private AdminSilo(IServiceProvider services, LocalRaft raft)
    {
        Services = services;
        Local = raft;
        Options = AdminSettings.Read(services);
        Time = SiloTime.Of(services);
        Logger = services.GetRequiredService<ILogger<AdminSilo>>();
        var lifetime = services.GetRequiredService<IHostApplicationLifetime>();
        var stopping = lifetime.ApplicationStopping;
        _others = ActivatorUtilities.CreateInstance<ExtensionClient>(services);
        _statistics = new SiloStatisticsReader(services, raft, Time);
        lifetime.ApplicationStarted.Register(() => Task.Run(_statistics.Measure, stopping).Ignore());
        var meters = services.GetRequiredService<System.Diagnostics.Metrics.IMeterFactory>();
        var monitor = _monitor = new SiloMonitor(services, raft, Logger, stopping);
        lifetime.ApplicationStarted.Register(() => Task.Run(monitor.FollowAsync, stopping).Ignore());
        History = new SiloHistory(meters, Time, Logger, () => monitor.Sample(_statistics.ReadLevels()), stopping);
        Jobs = new JobRunner(raft.Silo, Options.JobTimeout, Time, AuditLog.LoggerOf(services), stopping);
        var isInMemory = services.GetRequiredService<IOptions<RaftOptions>>().Value.InMemory;
        Token = new GeneratedToken(isInMemory ? null : raft.DataDirectory, Logger, lifetime.ApplicationStopped);
        Status = new ClusterReader(this);
        _metrics = new(() =>
        {
            var exporter = new RaftPrometheusExporter();
            exporter.Watch(raft.Silo, meters);
            stopping.Register(exporter.Dispose);
            return exporter;
        });
        raft.Answers.Set(PeerRequest.QuestionOneofCase.Admin, async request =>
            await AnswerAsync(request.Admin) is { } answer ? new PeerAnswer { Admin = answer } : new PeerAnswer()
        );
    }

    public IServiceProvider Services { get; }

    public LocalRaft Local { get; }

    public RaftAdminOptions Options { get; }

    public TimeProvider Time { get; }

    public ILogger Logger { get; }

    public SiloHistory History { get; }

    public ClusterHistory ClusterHistory { get; } = new();

    public JobRunner Jobs { get; }

    public GeneratedToken Token { get; }

    public ClusterReader Status { get; }

    /// <summary>Listens from its first use on, because listening to all instruments has a cost on every write.</summary>
    public RaftPrometheusExporter Metrics => _metrics.Value;

    /// <summary>
    /// The management grain's code, called directly. It then works while the silo is still joining, and the
    /// application's call filters do not reject it for lack of a user: this package has authorized the caller.
    /// </summary>
    public IRaftManagementGrain Management =>
        field ??= ActivatorUtilities.CreateInstance<RaftManagementGrain>(Services);

    /// <summary>Null if the cluster does not use <c>UseRaftClustering</c>.</summary>
    public IRaftClusteringManagement? Voters => Services.GetService<IRaftClusteringManagement>();

    /// <summary>The instance of a silo, which is created on the first call.</summary>
    public static AdminSilo Of(IServiceProvider services)
    {
        var raft = services.GetRequiredService<LocalRaft>();
        lock (Creating)
        {
            return Instances.GetValue(raft, _ => new AdminSilo(services, raft));
        }
    }

    /// <summary>Asks this silo and all others that run; returns the answers that are not null, by silo.</summary>
    public async Task<Dictionary<string, T>> AskAllAsync<T>(AdminRequestKind topic, string argument = "")
        where T : class => (await PollAsync<T>(topic, argument)).Answers;

    /// <summary>When silos have left and returned, as far as the silos that run have seen it.</summary>
    public async Task<SiloPresenceHistory> ReadComingsAsync() =>
        SiloPresenceHistory.Merge((await AskAllAsync<SiloPresenceHistory>(AdminRequestKind.Comings)).Values);

    /// <summary>Like <see cref="AskAllAsync"/>, and also names the silos that failed or did not answer in time.</summary>
    public async Task<(Dictionary<string, T> Answers, string[] Silent)> PollAsync<T>(
        AdminRequestKind topic,
        string argument = ""
    )
        where T : class
    {
        var question = $"{topic} {argument}";
        var replies = await SiloReplies.AskAllAsync(
            _others.Others.Append(Local.Silo),
            silo => TrySendAsync(silo, question),
            static answer => answer.HasAdmin ? answer.Admin : null
        );
        var answers = replies
            .Where(reply => reply.Kind is ReplyKind.Answered)
            .ToDictionary(
                reply => reply.Silo,
                reply => JsonSerializer.Deserialize<T>(reply.Answer!, AdminJson.Options)!
            );
        return (answers, [.. replies.Where(reply => reply.IsMissing).Select(reply => reply.Silo)]);
    }

    /// <summary>Like <see cref="PollAsync"/>, and also names the holders that could not be asked, because they are down.</summary>
    public async Task<(Dictionary<string, T> Answers, string[] Missing)> SurveyAsync<T>(AdminRequestKind topic)
        where T : class
    {
        string[] asked = [.. _others.Others, Local.Silo];
        var (answers, silent) = await PollAsync<T>(topic);
        var down = Local.IsOpen && Local.Opened.Catalog.Current is { } catalog ? Holders.Of(catalog).Except(asked) : [];
        return (answers, [.. silent.Union(down).Except(answers.Keys).Order(StringComparer.Ordinal)]);
    }

    /// <summary>Asks one silo, which may be this one; null if it does not know the answer.</summary>
    public async Task<T?> AskAsync<T>(string silo, AdminRequestKind topic, string argument)
        where T : class
    {
        var question = $"{topic} {argument}";
        var text = await (silo == Local.Silo ? AnswerAsync(question) : _others.AskAsync(silo, question));
        return text is null ? null : JsonSerializer.Deserialize<T>(text, AdminJson.Options);
    }

    /// <summary>Answers this silo or another one; null if the question is not known.</summary>
    public async Task<string?> AnswerAsync(string question)
    {
        if (question.Split(' ', 2) is not [nameof(AdminRequestKind.Transfer), var argument])
        {
            return Answer(question);
        }

        var message = JsonSerializer.Deserialize<TransferMessage>(argument, AdminJson.Options)!;
        return Jobs.Find(message.Job)?.Transfer is { } transfer
            ? JsonSerializer.Serialize(await transfer.HandleAsync(message), AdminJson.Options)
            : null;
    }

    // The topics that need no waiting.
    private string? Answer(string question)
    {
        if (
            question.Split(' ', 2) is not [var name, var argument]
            || !Enum.TryParse<AdminRequestKind>(name, out var topic)
        )
        {
            return null;
        }

        object? answer = topic switch
        {
            AdminRequestKind.Figures => _statistics.Read(),
            AdminRequestKind.History => History.Read(),
            AdminRequestKind.Comings => _monitor.ReadComings(),
            AdminRequestKind.Groups => _monitor.ReadGroups(),
            AdminRequestKind.Usage => _monitor.ReadUsage(_statistics.Folders),
            AdminRequestKind.Jobs => Jobs.List(),
            AdminRequestKind.Job => Jobs.Find(argument)?.View,
            AdminRequestKind.CancelJob => Jobs.Find(argument)?.Cancel(),
            AdminRequestKind.TakeJobState => Jobs.Find(argument)?.TakeState(),
            AdminRequestKind.Diagnostics => SiloDiagnostics.Read(this),
            AdminRequestKind.Setup => SiloSetup.Read(this),
            AdminRequestKind.OrphansDeleted => argument.Split(' ', 2) is [var kind, var type]
                ? Services.GetService<OrphanMonitor>()?.OnDeleted(kind, GrainType.Create(type))
                : null,
            AdminRequestKind.StreamProgress => StreamContentRoutes.ReadProgress(Services, argument),
            AdminRequestKind.Transfer => null,
        };
        return answer is null ? null : JsonSerializer.Serialize(answer, AdminJson.Options);
    }

    // A silo without this package is not silent: it replies without a text. This silo's own error reaches the caller.
    private async Task<PeerAnswer?> TrySendAsync(string silo, string question)
    {
        try
        {
            var asking = silo == Local.Silo ? Task.Run(() => Answer(question)) : _others.AskAsync(silo, question);
            asking.Ignore();
            return await asking.WaitAsync(AnswerTimeout, Time) is { } text ? new PeerAnswer { Admin = text } : null;
        }
        catch (Exception exception) when (silo != Local.Silo || exception is TimeoutException)
        {
            LogSilent(Logger, exception, silo);
            return new PeerAnswer { Failure = exception.Message };
        }
    }

    [LoggerMessage(
        EventId = (int)AdminEvent.SiloSilent,
        Level = LogLevel.Debug,
        Message = "The silo {Silo} did not answer the console"
    )]
    private static partial void LogSilent(ILogger logger, Exception exception, string silo);
}

/// <summary>What one <see cref="AdminSilo"/> asks another. The names are sent between silos and must not change.</summary>
internal enum AdminRequestKind
{
    Figures,
    History,
    Comings,
    Groups,
    Jobs,
    Job,
    CancelJob,
    Transfer,
    TakeJobState,
    Diagnostics,
    Usage,
    Setup,
    OrphansDeleted,
    StreamProgress,
}
