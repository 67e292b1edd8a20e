using Npgsql;
using Orleans.Raft.Benchmarks.Network;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>Debian's PostgreSQL on loopback, with its default settings and the tables of Orleans' providers.</summary>
internal sealed class PostgreSqlServer : IAsyncDisposable
{
    /// <summary>What it takes to start one.</summary>
    public const string Needs = "apt-get install postgresql; root, who becomes the user postgres";

    private const int MostAttempts = 1200;

    private static readonly string? Version = Directory.Exists("/usr/lib/postgresql")
        ? Directory.GetDirectories("/usr/lib/postgresql").Order(StringComparer.Ordinal).LastOrDefault()
        : null;

    private readonly ServerProcess _server;
    private readonly string _data;

    private PostgreSqlServer(ServerProcess server, string data) => (_server, _data) = (server, data);

    public static bool CanStart => Version is not null && Environment.UserName == "root";

    public string Connection =>
        $"Host={Host};Port={_server.Port};Username=postgres;Database=postgres;Maximum Pool Size=30";

    private string Host => $"{Links.Before(_server.Port)}";

    /// <summary>Starts a server, on the database in the directory if there is one.</summary>
    public static async Task<PostgreSqlServer> StartAsync(string directory)
    {
        var data = await PrepareAsync(directory);
        var isNew = !Directory.Exists(data);
        if (isNew)
        {
            await ServerProcess.RunAsync("runuser", AsPostgres("initdb", "-D", data, "-A", "trust"));
        }

        var server = await LaunchAsync(data);
        await server.WaitUntilAsync("SELECT true");
        if (isNew)
        {
            await server.ExecuteAsync(
                await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "postgresql.sql"))
            );
        }

        return server;
    }

    /// <summary>Starts a standby, and returns when each commit waits until the standby has synced it.</summary>
    public async Task<PostgreSqlServer> StartStandbyAsync(string directory)
    {
        var data = await PrepareAsync(directory);
        await ServerProcess.RunAsync(
            "runuser",
            AsPostgres("pg_basebackup", "-D", data, "-h", Host, "-p", $"{_server.Port}", "-R", "-c", "fast")
        );
        var standby = await LaunchAsync(data);
        await ExecuteAsync("ALTER SYSTEM SET synchronous_standby_names = '*'");
        await ExecuteAsync("SELECT pg_reload_conf()");
        await WaitUntilAsync("SELECT count(*) = 1 FROM pg_stat_replication WHERE sync_state = 'sync'");
        return standby;
    }

    /// <summary>A connection outside the silos' pool, whose commands have no timeout.</summary>
    public async Task<NpgsqlConnection> OpenAsync()
    {
        var connection = new NpgsqlConnection($"{Connection};Pooling=false;Command Timeout=0");
        await connection.OpenAsync();
        return connection;
    }

    /// <summary>Runs SQL, and returns the first value of its result.</summary>
    public async Task<object?> ExecuteAsync(string sql)
    {
        await using var connection = await OpenAsync();
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync();
    }

    /// <summary>The processor time of the server's processes so far, in milliseconds.</summary>
    public async Task<double> GetProcessorTimeAsync()
    {
        var running = (int[])(await ExecuteAsync("SELECT array_agg(pid) FROM pg_stat_activity"))!;
        var first = int.Parse(File.ReadLines(Path.Combine(_data, "postmaster.pid")).First());
        return running.Append(first).Sum(ProcessorTimeOf);
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            await ServerProcess.RunAsync("runuser", AsPostgres("pg_ctl", "stop", "-D", _data, "-m", "fast"));
        }
        finally
        {
            await _server.DisposeAsync();
        }
    }

    // Fields 14 to 17 are the times of a process and of its children that have ended, in hundredths of a second.
    private static double ProcessorTimeOf(int process)
    {
        try
        {
            var status = File.ReadAllText($"/proc/{process}/stat");
            return 10 * status[(status.LastIndexOf(')') + 2)..].Split(' ')[11..15].Sum(long.Parse);
        }
        catch (IOException)
        {
            // It has ended, and its time is now counted with its parent.
            return 0;
        }
    }

    private static async Task<string> PrepareAsync(string directory)
    {
        var path = Directory.CreateDirectory(directory).FullName;
        await ServerProcess.RunAsync("chown", "postgres", path);
        return Path.Combine(path, "db");
    }

    private static async Task<PostgreSqlServer> LaunchAsync(string data)
    {
        var port = ServerProcess.FreePort();
        var arguments = AsPostgres("postgres", "-D", data, "-p", $"{port}", "-h", "127.0.0.1", "-k", "");
        return new PostgreSqlServer(await ServerProcess.StartAsync(port, "runuser", arguments), data);
    }

    private static string[] AsPostgres(string program, params string[] arguments) =>
        ["-u", "postgres", "--", $"{Version}/bin/{program}", .. arguments];

    private async Task WaitUntilAsync(string condition)
    {
        using var pace = new PeriodicTimer(ServerProcess.Pace);
        for (var attempt = 0; attempt < MostAttempts; attempt++)
        {
            try
            {
                if (await ExecuteAsync(condition) is true)
                {
                    return;
                }
            }
            catch (PostgresException exception) when (exception.SqlState == PostgresErrorCodes.CannotConnectNow)
            {
                // The server is still starting.
            }

            await pace.WaitForNextTickAsync();
        }

        throw new TimeoutException($"PostgreSQL in {_data} did not confirm: {condition}");
    }
}
