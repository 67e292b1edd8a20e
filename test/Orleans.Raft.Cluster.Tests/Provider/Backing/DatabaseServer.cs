using System.Diagnostics;
using MySqlConnector;
using Npgsql;

namespace Orleans.Raft.Cluster.Tests.Provider.Backing;

/// <summary>A database server of Debian's packages on loopback, with data of its own, for one test.</summary>
internal sealed class DatabaseServer : IAsyncDisposable
{
    private readonly string _data;
    private Child? _process;
    private Func<Task<Child>>? _start;

    private DatabaseServer(string data, Child? process, string kind, string connection)
    {
        (_data, _process, Kind, Connection) = (data, process, kind, connection);
    }

    public string Kind { get; }

    public string Connection { get; }

    public static Task<DatabaseServer> StartAsync(string kind) =>
        kind switch
        {
            "redis" => StartRedisAsync(),
            "postgresql" => StartPostgreSqlAsync(),
            "mariadb" => StartMariaDbAsync(),
            "memory" => Task.FromResult(
                new DatabaseServer(Directory.CreateTempSubdirectory("memory-").FullName, null, kind, "none")
            ),
            _ => throw new ArgumentException($"There is no server of kind '{kind}'.", nameof(kind)),
        };

    /// <summary>Kills the server, if it runs.</summary>
    public async Task StopAsync()
    {
        await (_process?.DisposeAsync() ?? ValueTask.CompletedTask);
        _process = null;
    }

    /// <summary>Kills Redis, and starts it from its last snapshot.</summary>
    public async Task CrashAsync()
    {
        await StopAsync();
        _process = await _start!();
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        Directory.Delete(_data, recursive: true);
    }

    public static async Task<DatabaseServer> StartRedisAsync(string settings = "")
    {
        var command = Requires.Command("redis-server", "redis-server");
        var data = Directory.CreateTempSubdirectory("redis-").FullName;
        var port = SiloSet.FreePorts(1)[0];
        return new(data, await LaunchAsync(), "redis", $"127.0.0.1:{port},abortConnect=false") { _start = LaunchAsync };

        async Task<Child> LaunchAsync()
        {
            var process = Start(
                command,
                $"--port {port} --bind 127.0.0.1 --dir {data} --save \"\" --appendonly no {settings}"
            );
            await ReachedAsync(async () =>
            {
                using var client = new System.Net.Sockets.TcpClient();
                await client.ConnectAsync("127.0.0.1", port);
            });
            return process;
        }
    }

    private static async Task<DatabaseServer> StartPostgreSqlAsync()
    {
        var binaries = Directory.Exists("/usr/lib/postgresql")
            ? Directory.GetDirectories("/usr/lib/postgresql").Order().LastOrDefault()
            : null;
        Requires.That(binaries is not null, "PostgreSQL (apt-get install postgresql)");
        Requires.Root();
        var data = Directory.CreateTempSubdirectory("postgresql-").FullName;
        await RunAsync("chown", $"postgres {data}");
        await RunAsync("runuser", $"-u postgres -- {binaries}/bin/initdb -D {data}/db -A trust --no-sync");
        var port = SiloSet.FreePorts(1)[0];
        var process = Start(
            "runuser",
            $"-u postgres -- {binaries}/bin/postgres -D {data}/db -p {port} -c listen_addresses=127.0.0.1 -c "
                + $"unix_socket_directories= -c fsync=off -c max_connections=200"
        );
        var connection = $"Host=127.0.0.1;Port={port};Username=postgres;Database=postgres;Maximum Pool Size=40";
        var server = new DatabaseServer(data, process, "postgresql", connection);
        await ReachedAsync(async () =>
        {
            await using var database = new NpgsqlConnection(connection);
            await database.OpenAsync();
        });
        await using var created = new NpgsqlConnection(connection);
        await created.OpenAsync();
        await using var script = new NpgsqlCommand(
            await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "postgresql.sql")),
            created
        );
        await script.ExecuteNonQueryAsync();
        return server;
    }

    // Without accounts, the server needs no system tables.
    private static async Task<DatabaseServer> StartMariaDbAsync()
    {
        const string Command = "/usr/sbin/mariadbd";
        Requires.That(File.Exists(Command), "MariaDB (apt-get install mariadb-server)");
        var (data, port) = (Directory.CreateTempSubdirectory("mariadb-").FullName, SiloSet.FreePorts(1)[0]);
        var process = Start(
            Command,
            $"--no-defaults --user={Environment.UserName} --datadir={data} --tmpdir={data} --socket={data}/socket "
                + $"--bind-address=127.0.0.1 --port={port} --skip-grant-tables --skip-innodb --default-storage-engine=MyISAM"
        );
        var connection = $"Server=127.0.0.1;Port={port};User=root;SslMode=None;MaximumPoolSize=40";
        await using var database = new MySqlConnection(connection);
        await ReachedAsync(database.OpenAsync);
        await using var script = new MySqlCommand(
            await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "mariadb.sql")),
            database
        );
        await script.ExecuteNonQueryAsync();
        return new(data, process, "mariadb", $"{connection};Database=orleans");
    }

    private static Child Start(string command, string arguments) =>
        new(new ProcessStartInfo(command, arguments) { WorkingDirectory = "/tmp" });

    private static async Task RunAsync(string command, string arguments)
    {
        await using var process = Start(command, arguments);
        await process.WaitForSuccessAsync();
    }

    private static Task ReachedAsync(Func<Task> connect) =>
        Until.TrueAsync(
            async () =>
            {
                try
                {
                    await connect();
                    return true;
                }
                catch (Exception exception)
                    when (exception is System.Data.Common.DbException or System.Net.Sockets.SocketException)
                {
                    return false;
                }
            },
            "the database server accepts connections"
        );
}
