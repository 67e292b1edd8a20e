using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>A data directory that also has the application's files (docs/safety/damage.md#own-files).</summary>
public sealed class EngineOwnedFilesTests : IDisposable
{
    private const string Text = "The application needs this.";

    private static readonly string[] Others =
    [
        "notes.txt",
        "identity~",
        "uploads/a.pdf",
        "log/payments.csv",
        "log/7.wal",
        "log/._0000000000000001.wal",
        "log/spare-parts.txt",
        "log/manifest.bak",
        "log/old/0000000000000001.wal",
        "state/keys.xml",
        "state/20270101.txt",
        "state/._000009.sst",
        "state/CURRENT.bak",
        "state/incoming-orders.tmp",
        "damaged/1-parcel.txt",
        "damaged/1-store/log/manifest",
        "damaged/19990101T000000.000Z-store/log/payments.csv",
    ];

    private readonly TemporaryDirectory _directory = new();
    private readonly StorageEngine _engine = new(new RaftEngineOptions { SegmentBytes = 64 << 10 });

    private LogStoreSettings Settings => new(_directory.Path, "service", "s1");

    private IDataDirectory Files => ((IDataDirectories)_engine).At(Settings);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_start_deletes_what_a_crash_has_left_and_nothing_else()
    {
        string[] remains = ["log/0000000000000099.index", "log/spare-0000000000000098", "state/incoming-9.tmp"];
        Put(Others);
        var store = await OpenAndCloseAsync();
        Put(remains);
        Assert.Equal(store, await OpenAndCloseAsync());
        AssertKept(Others);
        Assert.DoesNotContain(remains, name => File.Exists(PathOf(name)));
    }

    [Fact]
    public async Task Renewals_and_the_limits_of_the_evidence_leave_other_files_in_their_place()
    {
        Put(Others);
        var stores = new HashSet<Guid>();
        for (var i = 0; i <= DamageReportFolder.MaxStores; i++)
        {
            Assert.True(stores.Add(await OpenAndCloseAsync()));
            Files.SetAside("a reason");
        }

        for (var i = 0; i <= DamageReportFolder.MaxReports; i++)
        {
            Files.SaveEvidence($"{i}", "a report");
        }

        AssertKept(Others);
    }

    [Fact]
    public async Task The_reset_of_a_voter_deletes_all_files_of_its_stores_and_no_other()
    {
        Put(Others);
        await OpenAndCloseAsync();
        await OpenAndCloseAsync();
        MembershipReset.Ask(_directory.Path);
        MembershipReset.CarryOut(_directory.Path, _directory.Path);
        AssertKept(Others);
        Assert.Equal(Others.Length, Directory.GetFiles(_directory.Path, "*", SearchOption.AllDirectories).Length);
    }

    [Theory]
    [InlineData("identity", false)]
    [InlineData("ballast", false)]
    [InlineData("log/manifest", false)]
    [InlineData("state/CURRENT", false)]
    [InlineData("state/LOG", false)]
    [InlineData("state/20270101.log", false)]
    [InlineData("state/20270101.log", true)]
    [InlineData("state/1.blob", true)]
    [InlineData("state/mail.trash", true)]
    public async Task A_file_whose_name_the_stores_would_take_is_named_and_is_no_damage(string name, bool hasRun)
    {
        if (hasRun)
        {
            await OpenAndCloseAsync();
        }

        Put(name);
        for (var start = 0; start < 2; start++)
        {
            var refusal = await Assert.ThrowsAsync<IOException>(OpenAndCloseAsync);
            Assert.StartsWith($"{PathOf(name)} is not a file of this silo", refusal.Message, StringComparison.Ordinal);
            Assert.False(Files.IsDamage(refusal));
        }

        AssertKept(name);
        File.Delete(PathOf(name));
        await OpenAndCloseAsync();
    }

    private async Task<Guid> OpenAndCloseAsync()
    {
        await using var log = await _engine.OpenAsync(Settings, CancellationToken.None);
        await using var states = await _engine.OpenAsync(Settings, log, CancellationToken.None);
        return log.Identity.StoreId;
    }

    private string PathOf(string name) => Path.GetFullPath(name, _directory.Path);

    private void Put(params string[] names)
    {
        foreach (var path in names.Select(PathOf))
        {
            Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            File.WriteAllText(path, Text);
        }
    }

    private void AssertKept(params string[] names) =>
        Assert.All(names, name => Assert.Equal(Text, File.ReadAllText(PathOf(name))));
}
