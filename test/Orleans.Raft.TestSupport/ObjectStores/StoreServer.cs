using System.Diagnostics;
using System.Net;
using Xunit;

namespace Orleans.Raft.Testing;

/// <summary>
/// An object store that <c>test/install-stores</c> has installed, as a process on loopback with dummy keys. Starting
/// one skips the test if it is not installed, so use it in a <c>[SkippableFact]</c>.
/// </summary>
internal abstract class StoreServer : IAsyncDisposable
{
    private readonly TemporaryDirectory _data = new();
    private Child? _process;

    public int Port { get; } = LoopbackPorts.Take(1)[0];

    public string Endpoint => $"http://127.0.0.1:{Port}";

    /// <summary>The vendor's usual variables, with which a process finds this server and looks for no other.</summary>
    public abstract Dictionary<string, string> Variables { get; }

    protected string Data => _data.Path;

    /// <summary>Gives a process the <see cref="Variables"/>, and takes away all others of both vendors.</summary>
    public ProcessStartInfo Prepare(ProcessStartInfo start)
    {
        string[] vendors = ["AWS_", "AZURE_", "MINIO_", "AZURITE_"];
        foreach (var name in start.Environment.Keys.Where(name => vendors.Any(name.StartsWith)).ToList())
        {
            start.Environment.Remove(name);
        }

        foreach (var (name, value) in Variables)
        {
            start.Environment[name] = value;
        }

        return start;
    }

    public async ValueTask DisposeAsync()
    {
        await (_process?.DisposeAsync() ?? ValueTask.CompletedTask);
        _data.Dispose();
    }

    /// <summary>A file that a script in <c>test</c> has installed. Skips the test if it is not there.</summary>
    public static string Installed(string path, string script = "install-stores")
    {
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        var file = Path.Combine(home, ".cache", "orleans-raft-tests", path);
        Requires.That(File.Exists(file), $"{file} (bash test/{script})");
        return file;
    }

    /// <summary>Starts the process, and waits until a path of it answers with a status.</summary>
    protected async Task RunAsync(ProcessStartInfo start, string path, Func<HttpStatusCode, bool> isReady)
    {
        _process = new Child(start);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        try
        {
            await Until.TrueAsync(AnswersAsync, () => $"{start.FileName} does not answer:\n{_process}");
        }
        catch (Exception)
        {
            await DisposeAsync();
            throw;
        }

        async Task<bool> AnswersAsync()
        {
            Assert.False(_process.HasExited, $"{start.FileName} has ended:\n{_process}");
            try
            {
                using var response = await http.GetAsync($"{Endpoint}/{path}");
                return isReady(response.StatusCode);
            }
            catch (HttpRequestException)
            {
                return false;
            }
        }
    }
}

/// <summary>MinIO, with the empty bucket <see cref="Bucket"/>.</summary>
internal sealed class S3Server : StoreServer
{
    public const string Bucket = "backups";
    public const string Region = "us-east-1";
    public const string AccessKey = "dummy-access-key";
    public const string SecretKey = "dummy-secret-key";

    public override Dictionary<string, string> Variables =>
        new()
        {
            ["AWS_ENDPOINT_URL"] = Endpoint,
            ["AWS_REGION"] = Region,
            ["AWS_ACCESS_KEY_ID"] = AccessKey,
            ["AWS_SECRET_ACCESS_KEY"] = SecretKey,
            ["AWS_EC2_METADATA_DISABLED"] = "true",
        };

    public static async Task<S3Server> StartAsync()
    {
        var program = Installed("minio/bin/minio");
        var server = new S3Server();
        var (data, certificates) = (Path.Combine(server.Data, "data"), Path.Combine(server.Data, "certificates"));
        var start = server.Prepare(
            new(program, ["server", data, "--quiet", "--address", $"127.0.0.1:{server.Port}", "-S", certificates])
        );
        start.Environment["MINIO_ROOT_USER"] = AccessKey;
        start.Environment["MINIO_ROOT_PASSWORD"] = SecretKey;
        start.Environment["MINIO_UPDATE"] = start.Environment["MINIO_BROWSER"] = "off";
        start.Environment["MINIO_CALLHOME_ENABLE"] = "off";

        // Reserves far less memory for buffers.
        start.Environment["MINIO_CI_CD"] = "on";
        await server.RunAsync(start, "minio/health/cluster", status => status == HttpStatusCode.OK);

        // On a single drive, each folder is a bucket.
        Directory.CreateDirectory(Path.Combine(data, Bucket));
        return server;
    }

    /// <summary>The configuration that sends a silo's backups to a prefix of the bucket.</summary>
    public Dictionary<string, string?> SettingsFor(string prefix) =>
        new()
        {
            ["Orleans:Raft:Backup:S3:ServiceUrl"] = Endpoint,
            ["Orleans:Raft:Backup:S3:Region"] = Region,
            ["Orleans:Raft:Backup:S3:Bucket"] = Bucket,
            ["Orleans:Raft:Backup:S3:Prefix"] = prefix,
            ["Orleans:Raft:Backup:S3:AccessKey"] = AccessKey,
            ["Orleans:Raft:Backup:S3:SecretKey"] = SecretKey,
        };
}

/// <summary>Azurite's blob service, with the account <see cref="Account"/> and no container.</summary>
internal sealed class AzureServer : StoreServer
{
    public const string Account = "dummy";

    public static readonly string Key = Convert.ToBase64String("dummy-account-key"u8);

    public override Dictionary<string, string> Variables =>
        new() { ["AZURE_STORAGE_CONNECTION_STRING"] = ConnectionStringFor(Endpoint, Key) };

    public static string ConnectionStringFor(string endpoint, string key, string service = "Blob") =>
        $"DefaultEndpointsProtocol=http;AccountName={Account};AccountKey={key};{service}Endpoint={endpoint}/{Account}";

    public static async Task<AzureServer> StartAsync(string service = "blob")
    {
        var program = Installed($"azurite/node_modules/azurite/dist/src/{service}/main.js");
        var node = Requires.Command("node", "nodejs");
        var server = new AzureServer();
        string[] address = [$"--{service}Host", "127.0.0.1", $"--{service}Port", $"{server.Port}"];
        string[] flags = ["--disableTelemetry", "--inMemoryPersistence", "--skipApiVersionCheck", "--silent"];
        var start = server.Prepare(new(node, [program, .. address, .. flags]) { WorkingDirectory = server.Data });
        start.Environment["AZURITE_ACCOUNTS"] = $"{Account}:{Key}";
        await server.RunAsync(start, Account, _ => true);
        return server;
    }
}
