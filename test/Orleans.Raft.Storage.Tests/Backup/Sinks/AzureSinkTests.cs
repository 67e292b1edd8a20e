using Azure.Storage.Blobs;
using Azure.Storage.Blobs.Models;
using Azure.Storage.Sas;
using Orleans.Raft.Backup.Azure;
using Orleans.Raft.Storage.Backup;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

[Trait("Suite", "Slow")]
public sealed class AzureSinkTests(SharedServer shared) : ObjectStoreContract(shared)
{
    private const BlobContainerSasPermissions Reading =
        BlobContainerSasPermissions.Read | BlobContainerSasPermissions.List;
    private const BlobContainerSasPermissions Writing =
        Reading | BlobContainerSasPermissions.Write | BlobContainerSasPermissions.Delete;

    protected override string BusyCode => "ServerBusy";

    private BlobContainerClient Container => ClientOf(Server.Endpoint, new());

    [SkippableTheory]
    [InlineData("AZURE_STORAGE_CONNECTION_STRING")]
    [InlineData("AZURE_STORAGE_KEY")]
    [InlineData("AZURE_STORAGE_SAS_TOKEN")]
    [InlineData("the URL")]
    public async Task The_credentials_can_be_in(string source)
    {
        var reader = await OpenAsync();
        var (url, signature) = ($"{Container.Uri}/{Uri.EscapeDataString(Prefix).Replace("%2F", "/")}", Sign(Writing));
        var variables = new Dictionary<string, string>(Server.Variables)
        {
            ["AZURE_STORAGE_KEY"] = AzureServer.Key,
            ["AZURE_STORAGE_SAS_TOKEN"] = signature,
        };
        var settings = new AzureSettings { ContainerUrl = source == "the URL" ? url + signature : url };
        var sink = settings.Open(name => name == source ? variables[name] : null);
        Assert.Equal($"{Container.Uri}/{Prefix}", $"{sink}");

        await WriteAsync(sink, 700);
        await AssertHasAsync(reader, 700);
        await sink.DeleteAsync(Name, File, default);
        await AssertIsEmptyAsync(sink);
    }

    [SkippableFact]
    public async Task A_signature_that_is_wrong_appears_in_no_error()
    {
        await OpenAsync();
        var url = $"{Container.Uri}{Sign(Writing).Replace("sig=", "sig=hidden")}";
        await AssertAllCallsFailAsync(new AzureSettings { ContainerUrl = url }.Open(_ => null), "is denied", "hidden");
    }

    private protected override async Task<StoreServer> StartAsync()
    {
        var server = await AzureServer.StartAsync();
        await ClientOf(server.Endpoint, new()).CreateAsync();
        return server;
    }

    protected override IRaftBackupSink CreateSink() => new RaftAzureBackupSink(Container, Prefix);

    private protected override IObjectStore Connect(string endpoint, string place = "backups", string? key = null) =>
        new AzureStore(ClientOf(endpoint, new() { Retry = { MaxRetries = 0 } }, place, key));

    protected override async Task<bool> HasPartsAsync() =>
        await Container.GetBlobsAsync(BlobTraits.None, BlobStates.Uncommitted, $"{Prefix}/", default).AnyAsync();

    private static BlobContainerClient ClientOf(
        string endpoint,
        BlobClientOptions options,
        string place = "backups",
        string? key = null
    ) => new(AzureServer.ConnectionStringFor(endpoint, key ?? AzureServer.Key), place, options);

    private string Sign(BlobContainerSasPermissions permissions) =>
        Container.GenerateSasUri(permissions, DateTimeOffset.UtcNow.AddHours(1)).Query;
}
