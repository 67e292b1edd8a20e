using System.Runtime.CompilerServices;
using Azure.Storage.Blobs;
using Orleans.Configuration;

namespace Orleans.Raft.Migration;

/// <summary>
/// Orleans' Azure Blob provider has a blob <c>NAME-TYPE/KEY.json</c>, which a clear deletes or empties.
/// </summary>
internal static class BlobListing
{
    private const int PageSize = 250;
    private const string Ending = ".json";

    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        AzureBlobStorageOptions options,
        RowOwners owners,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        if (options.BuildContainerFactory != new AzureBlobStorageOptions().BuildContainerFactory)
        {
            throw ProviderConnections.Unsupported($"the provider has its own {nameof(options.BuildContainerFactory)}");
        }

        var client = options.BlobServiceClient ?? await ProviderConnections.CreateAsync<BlobServiceClient>(options);
        var blobs = client
            .GetBlobContainerClient(options.ContainerName)
            .GetBlobsAsync(cancellationToken: cancellationToken);
        await foreach (var page in blobs.AsPages(pageSizeHint: PageSize))
        {
            var states =
                from blob in page.Values
                where blob.Properties.ContentLength != 0 && blob.Name.EndsWith(Ending, StringComparison.Ordinal)
                select blob.Name[..^Ending.Length];
            foreach (var state in states)
            {
                foreach (var id in await ParseAsync(state))
                {
                    yield return id;
                }
            }
        }

        ValueTask<RaftStateId[]> ParseAsync(string text) =>
            owners.OfTextAsync(
                name => text.StartsWith($"{name}-", StringComparison.Ordinal) ? text[(name.Length + 1)..] : null,
                names: Enumerable.Range(0, text.Length).Where(at => text[at] == '-').Select(at => text[..at])
            );
    }
}
