using System.Diagnostics;
using Npgsql;

namespace Orleans.Raft.Benchmarks.Calls;

/// <summary>Reads the indexed invoices as JSON through each interface. Each method returns how many it has read.</summary>
internal sealed class Exports(SiloRig rig, string connection)
{
    private const string Copy = "COPY (SELECT row_to_json(invoices) FROM invoices) TO STDOUT";

    public async Task<int> FromApiAsync()
    {
        using var http = new HttpClient
        {
            DefaultRequestHeaders = { Authorization = new("Bearer", SiloRig.AdminToken) },
        };
        using var lines = new StreamReader(
            await http.GetStreamAsync($"{rig[1].AdminUrl}/api/v1/states/lines?provider=indexed"),
            bufferSize: 64 << 10
        );

        // The last line is no state.
        return await CountLinesAsync(lines) - 1;
    }

    public Task<int> FromToolAsync() =>
        CountLinesAsync(
            Programs.Command(
                Programs.Tool,
                $"state export --provider indexed --url {rig[1].AdminUrl} --token {SiloRig.AdminToken}"
            )
        );

    public async Task<int> FromNpgsqlAsync()
    {
        await using var database = new NpgsqlConnection(connection);
        await database.OpenAsync();
        using var lines = await database.BeginTextExportAsync(Copy);
        return await CountLinesAsync(lines);
    }

    public Task<int> FromPsqlAsync()
    {
        var server = new NpgsqlConnectionStringBuilder(connection);
        return CountLinesAsync(
            new ProcessStartInfo(
                "psql",
                ["-h", server.Host!, "-p", $"{server.Port}", "-U", server.Username!, "-c", Copy]
            )
        );
    }

    private static async Task<int> CountLinesAsync(ProcessStartInfo command)
    {
        command.RedirectStandardOutput = true;
        using var program = Process.Start(command)!;
        var count = await CountLinesAsync(program.StandardOutput);
        await program.WaitForExitAsync();
        return program.ExitCode == 0
            ? count
            : throw new InvalidOperationException($"An export has ended with the exit code {program.ExitCode}.");
    }

    private static async Task<int> CountLinesAsync(TextReader text)
    {
        var count = 0;
        while (await text.ReadLineAsync() is not null)
        {
            count++;
        }

        return count;
    }
}
