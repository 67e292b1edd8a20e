using System.Diagnostics;
using System.Text.Json.Nodes;
using Orleans.Raft.Storage.Backup;
using Spectre.Console;

namespace Orleans.Raft.Tool;

/// <summary>Follows a job to its end: with a progress bar on a terminal, and otherwise with a line for each step.</summary>
internal sealed class JobMonitor(Session session, JsonNode first)
{
    /// <summary>Without a terminal, a long step shows its progress this often.</summary>
    public static readonly TimeSpan LineInterval = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(300);

    // How long a job may be out of reach, for instance during an election, before the tool stops following it.
    private static readonly TimeSpan MaxSilence = TimeSpan.FromSeconds(20);

    private readonly string _id = first.Text("id");

    /// <summary>True for a job that cannot continue without this process.</summary>
    public bool EndsWithCommand { get; init; }

    /// <summary>True for a job that is only a step of its command, and so is not printed as the result.</summary>
    public bool IsStep { get; init; }

    /// <summary>The job's result, once it has ended.</summary>
    public JsonNode? Result { get; private set; }

    /// <summary>A step's message, with the time that it will still take if that is known.</summary>
    public static string Describe(string message, TimeSpan? left) =>
        left > TimeSpan.Zero ? $"{message} About {RestorePointTime.Show(left.Value)} left." : message;

    /// <returns>The exit code.</returns>
    public async Task<int> RunAsync(Action<JsonNode>? showResult)
    {
        session.Note($"Job {_id}: {first.Text("title")}");
        JsonNode job;
        try
        {
            job = await (session.Screen is { } screen ? WithBarAsync(screen) : WithLinesAsync());
        }
        catch (OperationCanceledException) when (!EndsWithCommand)
        {
            session.Note($"The job continues. See 'orleans-raft job watch {_id}' and 'orleans-raft job cancel {_id}'.");
            throw;
        }

        var state = job.Text("state");
        Result = job["result"];
        if (!IsStep)
        {
            session.Show(job, _ =>
            {
                if (job["result"] is { } result)
                {
                    showResult?.Invoke(result);
                }

                if (state == "succeeded")
                {
                    session.Line(job.Text("message"));
                }
            });
        }

        return state == "succeeded"
            ? ExitCode.Done
            : throw new CommandException(state == "failed" ? ExitCode.Failed : ExitCode.Unknown, job.Text("message"));
    }

    private static string Describe(JsonNode job) =>
        Describe(job.Text("message"), TimeSpan.FromSeconds(job.Number("secondsLeft") ?? 0));

    private Task<JsonNode> WithBarAsync(IAnsiConsole screen) =>
        screen
            .Progress()
            .AutoClear(true)
            .Columns(
                new ProgressBarColumn { Width = 24 },
                new PercentageColumn(),
                new ElapsedTimeColumn(),
                new TaskDescriptionColumn()
            )
            .StartAsync(context =>
            {
                var bar = context.AddTask("Starting");
                return FollowAsync(job =>
                {
                    var total = job.Number("total") ?? 0;
                    var message = Describe(job);
                    bar.Description = Markup.Escape(Terminal.Printable(message.Length > 0 ? message : "Starting"));
                    bar.IsIndeterminate = total == 0;
                    bar.MaxValue = Math.Max(1, total);
                    bar.Value = job.Number("done") ?? 0;
                });
            });

    private Task<JsonNode> WithLinesAsync()
    {
        var last = "";
        var done = default(long?);
        var quiet = Stopwatch.StartNew();
        return FollowAsync(job =>
        {
            var message = job.Text("message");
            if (message != last || (job.Number("done") != done && quiet.Elapsed >= LineInterval))
            {
                session.Note(job.Number("total") > 0 ? $"[{job["done"]}/{job["total"]}] {Describe(job)}" : message);
                last = message;
                done = job.Number("done");
                quiet.Restart();
            }
        });
    }

    private async Task<JsonNode> FollowAsync(Action<JsonNode> report)
    {
        using var timer = new PeriodicTimer(Interval);
        var job = first;
        var silence = Stopwatch.StartNew();
        while (job.Text("state") == "running")
        {
            report(job);
            await timer.WaitForNextTickAsync(session.Interrupted);
            try
            {
                job = await session.Client.GetAsync($"jobs/{_id}");
                silence.Restart();
            }
            catch (CommandException exception)
            {
                if (silence.Elapsed > MaxSilence)
                {
                    throw new CommandException(ExitCode.Unknown, $"The job {_id} is out of reach. {exception.Message}");
                }
            }
        }

        return job;
    }
}
