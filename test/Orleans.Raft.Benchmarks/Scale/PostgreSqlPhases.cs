using System.Diagnostics;
using System.Text;
using Npgsql;
using NpgsqlTypes;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Raft.Benchmarks.Silos;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>The random reads and updates of <c>scale</c> on PostgreSQL, through Orleans' ADO.NET provider.</summary>
internal static class PostgreSqlPhases
{
    /// <summary>How the table is filled.</summary>
    public const string Method =
        "PostgreSQL is one server with its default settings. Its table is filled by SQL, with copies of a row that "
        + "the provider wrote, and every read through the provider checks the state's size.";

    private const string Storage = "postgresql";

    public static async Task RunAsync(ScaleSettings settings, SizeResults results, TimeSpan length)
    {
        var size = results.Size;
        var directory = Path.Combine(settings.DirectoryOf(size), Storage);
        await using var server = await PostgreSqlServer.StartAsync(directory);
        await using var silos = await settings.CreateClusterAsync(
            Path.Combine(settings.Scratch, $"silos-{Guid.NewGuid():N}"),
            new StorageSettings(StorageKind.PostgreSql, Storage, server.Connection)
        );
        await silos.StartAsync(SiloCluster.First);
        var order = new Order(Operation.Update, Storage, settings.Callers, size.States, size.Bytes);
        var filled = Path.Combine(directory, "filled");
        if (!File.Exists(filled))
        {
            var clock = Stopwatch.StartNew();
            await server.ExecuteAsync("TRUNCATE orleansstorage");
            await silos.MeasureAsync(order with { Operation = Operation.Insert, Calls = 1 });
            await CopyFirstRowAsync(server, size.States);
            await server.ExecuteAsync("VACUUM (FREEZE, ANALYZE) orleansstorage");
            await server.ExecuteAsync("CHECKPOINT");
            await File.WriteAllTextAsync(filled, "");
            Console.Error.WriteLine($"{size}: PostgreSQL filled by SQL in {clock.Elapsed.TotalSeconds:N0} s");
        }

        var seed = settings.Seed * 1000;
        var warmUpSeed = seed + 100;
        await WarmUp.UntilFlatAsync($"{size}, PostgreSQL", settings.LeastWarmUp, async window =>
            (await silos.MeasureAsync(order with { Seed = warmUpSeed++ }, window)).PerSecond
        );
        await MeasureAsync(SizeResults.Reads, Operation.Read);
        await MeasureAsync(SizeResults.Updates, Operation.Update);

        async Task MeasureAsync(string phase, Operation operation)
        {
            var before = await server.GetProcessorTimeAsync();
            var load = await silos.MeasureAsync(
                order with
                {
                    Operation = operation,
                    Seed = seed + (int)operation,
                },
                length
            );
            var processor = load.Used.ProcessorMilliseconds + await server.GetProcessorTimeAsync() - before;
            load = load with { Used = load.Used with { ProcessorMilliseconds = processor } };
            results.Add(new PhaseResult(SizeResults.OfPostgreSql(phase), load, FilledCluster.SizeOf(directory)));
        }
    }

    // The index is built afterwards, which is several times faster than maintaining it.
    private static async Task CopyFirstRowAsync(PostgreSqlServer server, long states)
    {
        // The provider hashes a key's bytes in reverse order.
        var hasher = new OrleansDefaultHasher();
        int HashOf(string key) => hasher.Hash([.. Enumerable.Reverse(Encoding.UTF8.GetBytes(key))]);
        if (await server.ExecuteAsync("SELECT grainidhash FROM orleansstorage") as int? != HashOf(StateCalls.KeyOf(0)))
        {
            throw new InvalidOperationException("The provider did not write the first row with the expected hash.");
        }

        await using var connection = await server.OpenAsync();
        await using var transaction = await connection.BeginTransactionAsync();
        await ExecuteAsync("CREATE TEMPORARY TABLE keys (hash integer, key text)");
        await using (var rows = await connection.BeginBinaryImportAsync("COPY keys FROM STDIN (FORMAT BINARY)"))
        {
            for (var number = 1L; number < states; number++)
            {
                var key = StateCalls.KeyOf(number);
                await rows.StartRowAsync();
                await rows.WriteAsync(HashOf(key), NpgsqlDbType.Integer);
                await rows.WriteAsync(key, NpgsqlDbType.Text);
            }

            await rows.CompleteAsync();
        }

        var primaryKey = await ExecuteAsync(
            "SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conname = 'orleansstorage_pkey'"
        );
        await ExecuteAsync(
            $"""
            ALTER TABLE orleansstorage DROP CONSTRAINT orleansstorage_pkey;
            INSERT INTO orleansstorage
            SELECT hash, grainidn0, grainidn1, graintypehash, graintypestring, key, serviceid, payloadbinary,
                modifiedon, version
            FROM keys, (SELECT * FROM orleansstorage LIMIT 1) AS model;
            ALTER TABLE orleansstorage ADD {primaryKey};
            """
        );
        await transaction.CommitAsync();

        async Task<object?> ExecuteAsync(string sql)
        {
            await using var command = new NpgsqlCommand(sql, connection);
            return await command.ExecuteScalarAsync();
        }
    }
}
