using System.Diagnostics;
using Spectre.Console;

namespace Orleans.Raft.Tool;

/// <summary>Work on backups that this process does itself, without a cluster.</summary>
internal static class LocalBackupWork
{
    /// <summary>Runs it, and turns the failures of files and stores into that of the command.</summary>
    /// <exception cref="CommandException">It has failed.</exception>
    public static async Task<T> RunAsync<T>(Func<Task<T>> work)
    {
        try
        {
            return await work();
        }
        catch (Exception exception)
            when (exception
                    is InvalidDataException
                        or RaftException
                        or IOException
                        or UnauthorizedAccessException
                        or ArgumentException
            )
        {
            throw new CommandException(ExitCode.Failed, exception.Message);
        }
    }

    /// <summary>Runs long work: with a progress bar on a terminal, and otherwise with a line now and then.</summary>
    /// <inheritdoc cref="RunAsync{T}(Func{Task{T}})" path="/exception"/>
    public static Task<T> RunAsync<T>(Session session, Func<IProgress<RaftBackupProgress>, Task<T>> work) =>
        RunAsync(() =>
            session.Screen is { } screen
                ? screen.Progress().AutoClear(true).StartAsync(context => work(new Bar(context.AddTask("Reading"))))
                : work(new Lines(session))
        );

    private sealed class Bar(ProgressTask task) : IProgress<RaftBackupProgress>
    {
        public void Report(RaftBackupProgress value)
        {
            task.Description = Markup.Escape(JobMonitor.Describe(value.Message, value.TimeLeft));
            task.MaxValue = Math.Max(1, value.Total);
            task.Value = value.Done;
        }
    }

    private sealed class Lines(Session session) : IProgress<RaftBackupProgress>
    {
        private readonly Stopwatch _quiet = Stopwatch.StartNew();

        public void Report(RaftBackupProgress value)
        {
            if (_quiet.Elapsed >= JobMonitor.LineInterval)
            {
                session.Note($"[{value.Done}/{value.Total}] {JobMonitor.Describe(value.Message, value.TimeLeft)}");
                _quiet.Restart();
            }
        }
    }
}
