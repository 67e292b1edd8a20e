using System.Runtime.CompilerServices;
using System.Text;
using Orleans.Configuration;
using Orleans.Storage;

namespace Orleans.Raft.Migration;

/// <summary>
/// Pages through the table of Orleans' ADO.NET provider by the hash of the keys, with which its only index begins. No
/// connection stays open between two pages.
/// </summary>
internal sealed class AdoNetListing(
    AdoNetGrainStorage storage,
    AdoNetGrainStorageOptions options,
    string service,
    string provider
)
{
    private const int PageSize = 250;

    // Orleans' scripts tell the key "A+" from "A" by an empty extension. A table without nulls has that for both.
    private readonly bool _hasNulls = storage.CurrentOperationalQueries.ReadFromStorage.Contains(
        "GrainIdExtensionString IS NULL",
        StringComparison.OrdinalIgnoreCase
    );

    public async IAsyncEnumerable<RaftStateId> ListAsync(
        RowOwners owners,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        for (var (first, size, isLast) = (int.MinValue, PageSize, false); !isLast; )
        {
            var page = await ReadAsync(first, size, cancellationToken);
            isLast = page.Count < size;
            if (!isLast)
            {
                // The page may end among the rows of one hash, so the next one begins with all of them.
                first = page[^1].Hash;
                page.RemoveAll(row => row.Hash == first);
                size = page.Count == 0 ? 2 * size : PageSize;
            }

            foreach (var row in page)
            {
                foreach (var id in await owners.OfRowAsync(row, HasherOf))
                {
                    yield return id;
                }
            }
        }
    }

    private IHasher HasherOf(RaftStateId id) =>
        storage.HashPicker.PickHasher(service, provider, id.StateName, id.GrainId, new GrainState<object>())!;

    private async Task<List<AdoNetRow>> ReadAsync(int first, int size, CancellationToken cancellationToken)
    {
        var limit = options.Invariant switch
        {
            "Npgsql" or "MySql.Data.MySqlClient" or "MySql.Data.MySqlConnector" => $"LIMIT {size}",
            "Microsoft.Data.SqlClient" => $"OFFSET 0 ROWS FETCH NEXT {size} ROWS ONLY",
            var other => throw ProviderConnections.Unsupported($"there is no query for the invariant '{other}'"),
        };
        await using var connection = ProviderConnections.Create(options);
        await connection.OpenAsync(cancellationToken);
        await using var command = connection.CreateCommand();
        command.CommandText = $"""
            SELECT GrainIdHash, GrainIdN0, GrainIdN1, GrainIdExtensionString, GrainTypeString,
                SUBSTRING(PayloadBinary, 1, 1024)
            FROM OrleansStorage WHERE GrainIdHash >= @First AND ServiceId = @Service AND PayloadBinary IS NOT NULL
            ORDER BY GrainIdHash {limit}
            """;
        Add("First", first);
        Add("Service", service);
        await using var rows = await command.ExecuteReaderAsync(cancellationToken);
        var page = new List<AdoNetRow>();
        while (await rows.ReadAsync(cancellationToken))
        {
            var text = rows.GetValue(3) is string stored && (_hasNulls || stored.Length > 0) ? stored : null;
            var head = Encoding.UTF8.GetString((byte[])rows.GetValue(5));
            page.Add(new(rows.GetInt32(0), rows.GetInt64(1), rows.GetInt64(2), text, rows.GetString(4), head));
        }

        return page;

        void Add(string name, object value)
        {
            var parameter = command.CreateParameter();
            parameter.ParameterName = name;
            parameter.Value = value;
            command.Parameters.Add(parameter);
        }
    }
}
