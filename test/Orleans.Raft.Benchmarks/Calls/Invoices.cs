using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Orleans.Concurrency;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Transactions.Abstractions;

namespace Orleans.Raft.Benchmarks.Calls;

[GenerateSerializer]
internal sealed record Invoice(string Number, int Cents, byte[] Text)
{
    public static string NumberOf(long key) => $"{(ulong)key.GetHashCode() * 2_654_435_761 % 1_000_000_007}-{key}";

    public static Invoice Make(long key)
    {
        var text = new byte[200];
        Random.Shared.NextBytes(text);
        return new(NumberOf(key), Random.Shared.Next(10_000_000), text);
    }
}

/// <summary>A grain whose key begins with the name of its storage and a slash.</summary>
internal interface IInvoiceGrain : IGrainWithStringKey
{
    Task<bool> IsStoredAsync();

    Task WriteAsync(long number);

    Task ClearAsync();

    Task RemindAsync();

    Task ForgetAsync();

    Task LeaveAsync();
}

/// <summary>Queries the invoices of the storage <c>indexed</c>.</summary>
internal interface IInvoiceSearchGrain : IGrainWithIntegerKey
{
    Task<int> FindAsync(string number);

    Task<int> ListAsync(int leastCents, int count);
}

internal interface IPurseGrain : IGrainWithIntegerKey
{
    [Transaction(TransactionOption.Join)]
    Task AddAsync(int cents);

    [Transaction(TransactionOption.Create)]
    Task<long> GetCentsAsync();
}

internal interface IPaymentGrain : IGrainWithIntegerKey
{
    [Transaction(TransactionOption.Create)]
    Task PayAsync(long payee);

    [Transaction(TransactionOption.Create)]
    Task ShareAsync(long[] payees);
}

[GrainType(Type)]
internal sealed class InvoiceGrain(IPersistentStateFactory states, IGrainContext context)
    : Grain,
        IInvoiceGrain,
        IRemindable
{
    public const string Type = "invoice";

    private static readonly TimeSpan Month = TimeSpan.FromDays(30);

    private readonly IPersistentState<Invoice> _state = states.Create<Invoice>(
        context,
        new PersistentStateAttribute(Type, $"{context.GrainId.Key}".Split('/')[0])
    );

    public static RaftIndex<Invoice> ByNumber { get; } = Declare.On("number", static one => one.Number);

    public static RaftIndex<Invoice> ByCents { get; } = Declare.On("cents", static one => one.Cents);

    private static RaftIndexBuilder<Invoice> Declare => RaftIndex.For<Invoice>(GrainType.Create(Type), Type);

    public Task<bool> IsStoredAsync() => Task.FromResult(_state.RecordExists);

    public Task WriteAsync(long number)
    {
        _state.State = Invoice.Make(number);
        return _state.WriteStateAsync();
    }

    public Task ClearAsync() => _state.ClearStateAsync();

    public Task RemindAsync() => this.RegisterOrUpdateReminder(Type, Month, Month);

    public async Task ForgetAsync() => await this.UnregisterReminder((await this.GetReminder(Type))!);

    public Task LeaveAsync()
    {
        DeactivateOnIdle();
        return Task.CompletedTask;
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}

internal sealed class InvoiceSearchGrain([FromKeyedServices("indexed")] IGrainStorage storage)
    : Grain,
        IInvoiceSearchGrain
{
    private IRaftStorageCatalog Catalog => ServiceProvider.GetRequiredKeyedService<IRaftStorageCatalog>("indexed");

    public async Task<int> FindAsync(string number) =>
        storage is InvoiceTable table ? (await table.SelectAsync("number = $1 LIMIT 1", number)).Count
        : await Catalog.Query(InvoiceGrain.ByNumber).Equal(number).FirstOrDefaultAsync() is null ? 0
        : 1;

    public async Task<int> ListAsync(int leastCents, int count) =>
        storage is InvoiceTable table
            ? (await table.SelectAsync($"cents >= $1 ORDER BY cents LIMIT {count}", leastCents)).Count
            : (await Catalog.Query(InvoiceGrain.ByCents).AtLeast(leastCents).ToPageAsync(count)).Items.Count;
}

[GenerateSerializer]
internal sealed class Purse
{
    [Id(0)]
    public long Cents { get; set; }
}

[Reentrant]
internal sealed class PurseGrain([TransactionalState("purse", "plain")] ITransactionalState<Purse> purse)
    : Grain,
        IPurseGrain
{
    public Task AddAsync(int cents) => purse.PerformUpdate(one => one.Cents += cents);

    public Task<long> GetCentsAsync() => purse.PerformRead(static one => one.Cents);
}

internal sealed class PaymentGrain : Grain, IPaymentGrain
{
    public async Task PayAsync(long payee)
    {
        await GrainFactory.GetGrain<IPurseGrain>(this.GetPrimaryKeyLong()).AddAsync(-1);
        await GrainFactory.GetGrain<IPurseGrain>(payee).AddAsync(1);
    }

    public async Task ShareAsync(long[] payees)
    {
        await GrainFactory.GetGrain<IPurseGrain>(this.GetPrimaryKeyLong()).AddAsync(-payees.Length);
        foreach (var payee in payees)
        {
            await GrainFactory.GetGrain<IPurseGrain>(payee).AddAsync(1);
        }
    }
}

/// <summary>Invoices in columns of PostgreSQL. Orleans' own provider stores bytes, which can't be indexed.</summary>
internal sealed class InvoiceTable(NpgsqlDataSource source) : IGrainStorage
{
    public const string Definition = """
        CREATE TABLE invoices (key text PRIMARY KEY, etag text, number text, cents integer, content bytea);
        CREATE INDEX ON invoices (number);
        CREATE INDEX ON invoices (cents);
        """;

    public async Task<List<(Invoice Invoice, string ETag)>> SelectAsync(string condition, object value)
    {
        await using var command = source.CreateCommand(
            $"SELECT number, cents, content, etag FROM invoices WHERE {condition}"
        );
        command.Parameters.AddWithValue(value);
        await using var rows = await command.ExecuteReaderAsync();
        var found = new List<(Invoice, string)>();
        while (await rows.ReadAsync())
        {
            found.Add((new(rows.GetString(0), rows.GetInt32(1), (byte[])rows[2]), rows.GetString(3)));
        }

        return found;
    }

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        foreach (var (invoice, etag) in await SelectAsync("key = $1", $"{grainId.Key}"))
        {
            Set(grainState, invoice, etag);
        }
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var invoice = (Invoice)(object)grainState.State!;
        var etag = Random.Shared.GetHexString(12);
        await using var command = source.CreateCommand(
            grainState.ETag is null
                ? "INSERT INTO invoices VALUES ($1, $2, $3, $4, $5)"
                : "UPDATE invoices SET etag = $2, number = $3, cents = $4, content = $5 WHERE key = $1 AND etag = $6"
        );
        object?[] values = [$"{grainId.Key}", etag, invoice.Number, invoice.Cents, invoice.Text, grainState.ETag];
        foreach (var value in values.OfType<object>())
        {
            command.Parameters.AddWithValue(value);
        }

        Set(
            grainState,
            invoice,
            await command.ExecuteNonQueryAsync() == 1 ? etag : throw new InconsistentStateException($"{grainId}")
        );
    }

    public Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState) =>
        throw new NotSupportedException("The benchmark clears no indexed state.");

    private static void Set<T>(IGrainState<T> state, Invoice invoice, string etag)
    {
        state.State = (T)(object)invoice;
        state.ETag = etag;
        state.RecordExists = true;
    }
}
