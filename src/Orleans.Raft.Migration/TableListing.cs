using System.Runtime.CompilerServices;
using Azure.Data.Tables;
using Orleans.Configuration;
using Orleans.Raft.Storage.Migration;

namespace Orleans.Raft.Migration;

/// <summary>
/// Orleans' Azure Table provider has an entity with the keys <c>SERVICE_TYPE_KEY</c> and <c>NAME</c>, in which some
/// characters have become underscores. A clear removes its data.
/// </summary>
internal static class TableListing
{
    // Each entity comes with up to 64 KiB of its data.
    private const int PageSize = 250;

    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        AzureTableStorageOptions options,
        string service,
        RowOwners owners,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        var client = options.TableServiceClient ?? await ProviderConnections.CreateAsync<TableServiceClient>(options);
        var stored = KeyCollisionKinds.WithoutSigns(service);
        var first = $"{stored}_";
        var end = $"{stored}{(char)('_' + 1)}";
        var rows = client
            .GetTableClient(options.TableName)
            .QueryAsync<TableEntity>(
                TableClient.CreateQueryFilter($"PartitionKey ge {first} and PartitionKey lt {end}"),
                PageSize,
                ["PartitionKey", "RowKey", "Data", "StringData"],
                cancellationToken
            );
        await foreach (var row in rows.Where(static row => Has(row, "Data") || Has(row, "StringData")))
        {
            var ids = await owners.OfTextAsync(
                name => KeyCollisionKinds.WithoutSigns(name) == row.RowKey ? row.PartitionKey[first.Length..] : null,
                names: [row.RowKey],
                hasLostSigns: true
            );
            foreach (var id in ids)
            {
                yield return id;
            }
        }
    }

    private static bool Has(TableEntity row, string column) =>
        row.TryGetValue(column, out var value) && value is not (null or "" or byte[] { Length: 0 });
}
