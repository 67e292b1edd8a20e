using System.Diagnostics;
using System.Text.Json;
using Npgsql;
using NpgsqlTypes;
using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Queries;

/// <summary>Purchases as <c>jsonb</c> with two indexes on expressions, through prepared statements.</summary>
internal sealed class PostgreSqlPurchases(PostgreSqlServer server, int count) : IPurchases, IAsyncDisposable
{
    private const string Customer = "((state->>'Customer') COLLATE \"C\")";
    private const string Placed = "((state->>'Placed')::bigint)";

    private readonly int[] _versions = new int[count];
    private readonly NpgsqlDataSource _source = NpgsqlDataSource.Create(
        $"{server.Connection};Max Auto Prepare=8;No Reset On Close=true"
    );

    public int Count => count;

    /// <summary>Fills the table by SQL. Call it before the standby is started, which then copies the files.</summary>
    public async Task FillAsync()
    {
        var clock = Stopwatch.StartNew();
        await server.ExecuteAsync(
            $"""
            CREATE TABLE orders (key text COLLATE "C" NOT NULL, version integer NOT NULL, state jsonb NOT NULL);
            INSERT INTO orders
            SELECT 'order-' || n, 0, jsonb_build_object(
                'Customer', 'customer-' || n / {Purchase.PerCustomer}, 'Placed', (random() * 1e9)::bigint,
                'Cents', (random() * 1e9)::bigint, 'Note', md5(n::text))
            FROM generate_series(0, {count - 1}) AS n ORDER BY random();
            ALTER TABLE orders ADD PRIMARY KEY (key);
            CREATE INDEX ON orders ({Customer}, {Placed} DESC, key);
            CREATE INDEX ON orders (((state->>'Cents')::bigint), key);
            """
        );
        await server.ExecuteAsync("VACUUM (FREEZE, ANALYZE) orders");
        Console.Error.WriteLine($"postgresql: {count:N0} states written in {clock.Elapsed.TotalSeconds:N0} s");
    }

    public async Task WriteAsync(int number)
    {
        await using var command = _source.CreateCommand(
            "UPDATE orders SET state = $1, version = version + 1 WHERE key = $2 AND version = $3"
        );
        command.Parameters.AddWithValue(NpgsqlDbType.Jsonb, JsonSerializer.SerializeToUtf8Bytes(Purchase.Next(number)));
        command.Parameters.AddWithValue(Purchase.KeyOf(number));
        command.Parameters.AddWithValue(_versions[number]++);
        if (await command.ExecuteNonQueryAsync() != 1)
        {
            throw new InvalidDataException($"{Purchase.KeyOf(number)} does not have the expected version.");
        }
    }

    public async Task<IReadOnlyList<Purchase>> ReadPageAsync(int number, int size)
    {
        await using var command = _source.CreateCommand(
            $"SELECT key, version, state FROM orders WHERE {Customer} = $1 ORDER BY {Placed} DESC, key LIMIT {size}"
        );
        command.Parameters.AddWithValue(Purchase.CustomerOf(number));
        await using var rows = await command.ExecuteReaderAsync();
        var page = new List<Purchase>(size);
        while (await rows.ReadAsync())
        {
            page.Add(JsonSerializer.Deserialize<Purchase>(rows.GetFieldValue<byte[]>(2))!);
        }

        return page;
    }

    public ValueTask DisposeAsync() => _source.DisposeAsync();
}
