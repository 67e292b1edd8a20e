namespace Orleans.Raft.Benchmarks.Queries;

/// <summary>The state of the benchmark. Each customer has <see cref="PerCustomer"/> of them.</summary>
[GenerateSerializer]
internal sealed record Purchase(string Customer, long Placed, long Cents, string Note)
{
    public const int PerCustomer = 100;

    public static string KeyOf(int number) => $"order-{number}";

    public static string CustomerOf(int number) => $"customer-{number / PerCustomer}";

    /// <summary>A new version of a state. It differs from the last one in both indexes.</summary>
    public static Purchase Next(int number) =>
        new(
            CustomerOf(number),
            Random.Shared.NextInt64(1_000_000_000),
            Random.Shared.NextInt64(1_000_000_000),
            Random.Shared.GetHexString(32)
        );
}

/// <summary>Purchases in one store. Only one caller at a time writes a number.</summary>
internal interface IPurchases
{
    int Count { get; }

    /// <summary>Replaces a state if it is unchanged, as an active grain does: without reading it first.</summary>
    Task WriteAsync(int number);

    /// <summary>The newest purchases of a number's customer.</summary>
    Task<IReadOnlyList<Purchase>> ReadPageAsync(int number, int size);
}
