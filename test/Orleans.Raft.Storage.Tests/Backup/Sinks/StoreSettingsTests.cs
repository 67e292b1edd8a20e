using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Backup.Azure;
using Orleans.Raft.Storage.Backup;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Backup.Sinks;

/// <summary>
/// The sections of the object stores. No test sends a request, and every address is a closed port of this machine.
/// </summary>
public sealed class StoreSettingsTests
{
    private const string Keys = "S3:AccessKey=dummy S3:SecretKey=hidden";
    private const string S3 = $"S3:Bucket=shop S3:ServiceUrl=http://127.0.0.1:1 {Keys}";
    private const string Container = "http://127.0.0.1:1/dummy/shop";
    private const string Connection = "AccountName=dummy;AccountKey=hiddenAA;BlobEndpoint=http://127.0.0.1:1/dummy";

    [Theory]
    [InlineData("S3:Bucket= S3:Region= Azure:Container= Interval=", null)]
    [InlineData($"{S3} Azure:Container= Interval=01:00:00", "s3://shop")]
    [InlineData($"{S3} S3:ForcePathStyle=false S3:PartMiB=64", "s3://shop")]
    [InlineData($"{S3} S3:Prefix=/a/b/", "s3://shop/a/b")]
    [InlineData($"Azure:ContainerUrl={Container}/a?sig=hidden Azure:Prefix=b", $"{Container}/a/b")]
    [InlineData($"Azure:ConnectionString={Connection} Azure:Container=shop", Container)]
    public void A_section_is_enough_to_choose_a_store(string settings, string? place)
    {
        using var services = ServicesOf(settings).BuildServiceProvider();
        new RaftBackupOptionsValidator(services).ValidateConfiguration();
        Assert.Equal(place, services.GetRequiredService<ConfiguredStore>().Sink?.ToString());
    }

    [Theory]
    [InlineData($"S3:Prefix=a {Keys}", "Orleans:Raft:Backup:S3: The bucket needs a name")]
    [InlineData($"{S3} S3:Bucket=s3://me:hidden@shop", "The bucket needs a name")]
    [InlineData($"{S3} S3:Prefix=a/../b", "The prefix is not")]
    [InlineData($"{S3} S3:Region=a/b", "The region is not")]
    [InlineData($"{S3} S3:ServiceUrl=http://me:hidden@127.0.0.1:1", "The endpoint is not")]
    [InlineData($"{S3} S3:ForcePathStyle=no", "must be true or false")]
    [InlineData($"{S3} S3:PartMiB=4", "from 5 to 512")]
    [InlineData($"{S3} S3:AccessKey=", "Set both AccessKey and SecretKey")]
    [InlineData($"{S3} Directory=/backups", "Directory is set")]
    [InlineData($"{S3} Azure:Container=shop", "and Orleans:Raft:Backup:Azure is set")]
    [InlineData("Azure:Container=shop", "Set either ContainerUrl")]
    [InlineData("Azure:Container=shop Azure:ConnectionString=hidden", "is not the connection string")]
    [InlineData($"Azure:Container=Shop Azure:ConnectionString={Connection}", "The container needs a name")]
    [InlineData("Azure:ContainerUrl=shop?sig=hidden", "is not an address")]
    public void A_mistake_fails_the_start_and_its_message_has_no_secret(string settings, string text) =>
        AssertFails(ServicesOf(settings), text);

    [Fact]
    public void A_section_cannot_be_combined_with_a_sink_in_code() =>
        AssertFails(ServicesOf(S3).AddSingleton<IRaftBackupSink>(new RaftBackupDirectory("b")), "registered in code");

    [Fact]
    public void A_section_without_its_package_names_the_package() =>
        Assert.Contains(
            "does not have the package Orleans.Raft.Backup.Absent",
            Assert.Throws<OrleansConfigurationException>(() => ConfiguredStore.SettingsOf("Absent")).Message,
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData("AZURE_STORAGE_CONNECTION_STRING", Connection, "leads to http://127.0.0.1:1/dummy/shop, and not to")]
    [InlineData("AZURE_STORAGE_KEY", "hidden!", "must be a storage account's key")]
    [InlineData("OTHER", "", "not an HTTPS address of Azure Blob Storage")]
    public void A_container_gets_no_credentials_that_are_not_meant_for_it(string variable, string value, string text)
    {
        var settings = new AzureSettings { ContainerUrl = "http://127.0.0.1:1/other/shop" };
        var mistake = Assert.Throws<ArgumentException>(() => settings.Open(name => name == variable ? value : null));
        Assert.Contains(text, mistake.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("hidden", $"{mistake}", StringComparison.Ordinal);
    }

    [Fact]
    public void Parts_begin_small_and_grow_so_that_their_limit_allows_terabytes()
    {
        var sizes = Enumerable.Range(1, StoreLimits.MaxParts).Select(new StoreLimits().BytesOfPart).ToArray();
        Assert.Equal(sizes.Order(), sizes);
        Assert.Equal((8 << 20, 8 << 20, 512 << 20), (sizes[0], sizes[999], sizes[^1]));
        Assert.InRange(sizes.Sum(size => (double)size) / (1L << 40), 2.4, 2.5);
    }

    [Theory]
    [InlineData("https://account.r2.cloudflarestorage.com/", null, 64)]
    [InlineData(null, 16, 16)]
    public void Parts_have_one_size_where_the_store_needs_that(string? endpoint, int? setting, int expected) =>
        Assert.Equal(
            [expected << 20],
            Enumerable
                .Range(1, StoreLimits.MaxParts)
                .Select(RaftS3BackupSink.LimitsOf(endpoint, setting).BytesOfPart)
                .Distinct()
        );

    [Fact]
    public void A_key_that_would_encrypt_nothing_is_refused() =>
        AssertFails(ServicesOf($"Keys:2027={new string('7', 64)}"), "would not be encrypted");

    [Fact]
    public void A_schedule_that_would_leave_a_state_machine_out_is_refused_unless_the_application_accepts_that()
    {
        var options = new RaftGroupOptions();
        var collection = ServicesOf($"{S3} Interval=01:00:00")
            .AddSingleton(
                new Orleans.Raft.Hosting.RaftGroupFamily("counter", options, (_, _) => new()) { IsCustom = true }
            );
        AssertFails(collection, "custom state machine 'counter'");
        options.AcceptNoBackup = true;
        using var services = collection.BuildServiceProvider();
        Assert.Null(Record.Exception(new RaftBackupOptionsValidator(services).ValidateConfiguration));
    }

    private static void AssertFails(IServiceCollection collection, string text)
    {
        using var services = collection.BuildServiceProvider();
        var mistake = Assert.Throws<OrleansConfigurationException>(
            new RaftBackupOptionsValidator(services).ValidateConfiguration
        );
        Assert.True(mistake.Message.Contains(text, StringComparison.Ordinal), mistake.Message);
        Assert.DoesNotContain("hidden", $"{mistake}", StringComparison.Ordinal);
    }

    private static IServiceCollection ServicesOf(string settings)
    {
        var configuration = new ConfigurationBuilder().AddInMemoryCollection().Build();
        var section = configuration.GetSection(RaftBackupOptionsValidator.Section);
        foreach (var setting in settings.Split(' ').Select(one => one.Split('=', 2)))
        {
            section[setting[0]] = setting[1];
        }

        return new ServiceCollection()
            .AddLogging()
            .AddSingleton<IConfiguration>(configuration)
            .AddSingleton<ConfiguredStore>()
            .Configure<RaftBackupOptions>(section.Bind);
    }
}
