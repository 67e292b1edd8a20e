using Azure.Identity;
using Azure.Storage;
using Azure.Storage.Blobs;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Raft.Backup.Azure;

/// <summary>
/// The section <c>Orleans:Raft:Backup:Azure</c>, which <see cref="ConfiguredStore"/> finds by this class's name. It has
/// either a container's URL, or a connection string and a container's name. A URL without a signature gets its
/// credentials from Azure's usual variables, and otherwise from the identity of the machine or user.
/// </summary>
internal sealed class AzureSettings : IStoreSettings
{
    private const string ConnectionVariable = "AZURE_STORAGE_CONNECTION_STRING";
    private const string KeyVariable = "AZURE_STORAGE_KEY";

    // Any server that receives a token can use it, so one that is not part of the URL is sent only to these hosts.
    private static readonly string[] Clouds =
    [
        ".blob.core.windows.net",
        ".blob.storage.azure.net",
        ".blob.core.usgovcloudapi.net",
        ".blob.core.chinacloudapi.cn",
    ];

    public string? ContainerUrl { get; set; }

    public string? ConnectionString { get; set; }

    public string? Container { get; set; }

    public string? Prefix { get; set; }

    // The sink repeats requests too. With the SDK's five retries, a wrong address would be reported only after minutes.
    private static BlobClientOptions Options => new() { Retry = { MaxRetries = 1 } };

    public IRaftBackupSink Open(Func<string, string?> variables) =>
        (ContainerUrl, ConnectionString, Container) switch
        {
            ({ } url, null, null) => Open(url, name => variables(name) is { Length: > 0 } value ? value : null),
            (null, { } connection, { } name) => new RaftAzureBackupSink(
                Connect(connection, nameof(ConnectionString), name),
                Prefix
            ),
            _ => throw new ArgumentException(
                $"Set either {nameof(ContainerUrl)}, or {nameof(ConnectionString)} and {nameof(Container)}."
            ),
        };

    private static BlobContainerClient Connect(string connection, string setting, string container)
    {
        AzureStore.RequireContainer(container);
        try
        {
            return new BlobContainerClient(connection, container, Options);
        }
        catch (Exception exception) when (exception is FormatException or ArgumentException)
        {
            throw new ArgumentException($"{setting} is not the connection string of a storage account.");
        }
    }

    private static BlobContainerClient Connect(Uri url, BlobUriBuilder parts, Func<string, string?> read)
    {
        if (read(ConnectionVariable) is { } connection)
        {
            var client = Connect(connection, ConnectionVariable, parts.BlobContainerName);
            return AzureStore.Describe(client.Uri) == AzureStore.Describe(url)
                ? client
                : throw new ArgumentException(
                    $"{ConnectionVariable} leads to {AzureStore.Describe(client.Uri)}, and not to "
                        + $"{AzureStore.Describe(url)}. Correct the URL, or change or remove the variable."
                );
        }

        if (read(KeyVariable) is { } key)
        {
            return
                (read("AZURE_STORAGE_ACCOUNT") ?? parts.AccountName) is { Length: > 0 } account
                && Convert.TryFromBase64String(key, new byte[key.Length], out _)
                ? new BlobContainerClient(url, new StorageSharedKeyCredential(account, key), Options)
                : throw new ArgumentException(
                    $"{KeyVariable} must be a storage account's key in Base64, and AZURE_STORAGE_ACCOUNT that account's name."
                );
        }

        var isAzure =
            url.Scheme == Uri.UriSchemeHttps
            && Clouds.Any(cloud => url.Host.EndsWith(cloud, StringComparison.OrdinalIgnoreCase));
        if (read("AZURE_STORAGE_SAS_TOKEN") is { } signature && (isAzure || url.IsLoopback))
        {
            return new BlobContainerClient(new UriBuilder(url) { Query = signature }.Uri, Options);
        }

        if (isAzure)
        {
            return new BlobContainerClient(url, new DefaultAzureCredential(), Options);
        }

        throw new ArgumentException(
            $"{AzureStore.Describe(url)} is a URL, but not an HTTPS address of Azure Blob Storage. For a container "
                + $"at such an address, add a shared access signature to it, or set {ConnectionVariable}. For a "
                + "server that is compatible with S3, use s3://bucket and AWS_ENDPOINT_URL."
        );
    }

    private RaftAzureBackupSink Open(string text, Func<string, string?> read)
    {
        if (
            !Uri.TryCreate(text, UriKind.Absolute, out var given)
            || given is not { Scheme: "http" or "https", UserInfo: "", Fragment: "" }
        )
        {
            throw new ArgumentException(
                "The container's URL is not an address such as https://ACCOUNT.blob.core.windows.net/CONTAINER."
            );
        }

        var parts = new BlobUriBuilder(new Uri(given.GetLeftPart(UriPartial.Path)));
        AzureStore.RequireContainer(parts.BlobContainerName);
        var prefix = $"{parts.BlobName?.Trim('/')}/{Prefix?.Trim('/')}";
        parts.BlobName = null;
        var url = new UriBuilder(parts.ToUri()) { Query = given.Query }.Uri;
        return new RaftAzureBackupSink(
            given.Query.Length > 1 ? new BlobContainerClient(url, Options) : Connect(url, parts, read),
            prefix
        );
    }
}
