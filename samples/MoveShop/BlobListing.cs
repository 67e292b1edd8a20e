using System.Runtime.CompilerServices;
using Azure.Storage.Blobs;
using Orleans.Raft;
using Orleans.Runtime;

namespace MoveShop;

/// <summary>Lists the states of Orleans' Azure Blob provider, whose blobs are named <c>NAME-TYPE/KEY.json</c>.</summary>
internal static class BlobListing
{
    public static async IAsyncEnumerable<RaftStateId> ListAsync(
        BlobContainerClient container,
        RaftMoveContext context,
        [EnumeratorCancellation] CancellationToken cancellationToken
    )
    {
        await foreach (var blob in container.GetBlobsAsync(cancellationToken: cancellationToken))
        {
            // Names and types may contain hyphens too, so the known states are tried first.
            var id = blob.Name[..^".json".Length];
            var name = context
                .States.FirstOrDefault(one =>
                    id.StartsWith($"{one.StateName}-{one.GrainType}/", StringComparison.Ordinal)
                )
                ?.StateName
                ?? id.Split('-')[0];
            yield return new(GrainId.Parse(id[(name.Length + 1)..]), name);
        }
    }
}
