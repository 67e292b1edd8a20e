using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Journaling.Json;
using Orleans.Raft.Storage.Erasure;
using Orleans.Storage;
using Orleans.Transactions;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>Backups with something of a person in every feature are restored after that person was erased.</summary>
[Trait("Suite", "Slow")]
[Trait("Verdict", "Safety")]
public sealed class ErasedRestoreTests : IAsyncLifetime
{
    private const string Alice = "tenant-7/alice";
    private const string Eve = "tenant-70/eve";

    private static readonly CancellationToken None = CancellationToken.None;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("raft-erased-");
    private readonly string _url = $"http://127.0.0.1:{LoopbackPorts.Take(1)[0]}";
    private readonly Cluster.Tests.WarningLines _log = new(LogLevel.Information);
    private JournalSilo _silo = null!;

    private string Place => Path.Combine(_folder.FullName, "backups");

    private IGrainFactory Grains => _silo.Services.GetRequiredService<IGrainFactory>();

    private IRaftBackups Backups => _silo.Services.GetRequiredService<IRaftBackups>();

    private RaftErasures Erasures => _silo.Services.GetRequiredService<RaftErasures>();

    private IRaftStorageCatalog Catalog => _silo.Services.GetRequiredKeyedService<IRaftStorageCatalog>(People.Provider);

    public Task InitializeAsync() => StartAsync(waitsForRestore: false);

    public async Task DisposeAsync()
    {
        await _silo.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task A_restore_repeats_the_later_erasures_and_other_grains_keep_their_halves()
    {
        var erasure = ErasureOf("tenant-7/", Alice).WithNote("Ticket 1");
        foreach (var key in (string[])[Alice, Eve])
        {
            await Grains.GetGrain<IPersonGrain>(key).EnrollAsync();
        }

        // The event and its dead letter, and three changes of states.
        var kept = await Until.AsyncTrue(() => FindAsync(ErasureOf("tenant-70/", Eve)), HasAllEvents);
        await Until.AsyncTrue(() => FindAsync(erasure), HasAllEvents);
        await LeavePaymentOpenAsync(payer: "tenant-7/payer");
        var before = await Backups.CreateAsync("before");
        var receipt = await Erasures.EraseAsync(erasure).WaitAsync(Until.Limit);

        await RestoreOneStateAsync();
        await RestoreProviderAsync(before);
        await Grains.GetGrain<IPurseGrain>(Alice).LabelAsync("new");
        var after = await Backups.CreateAsync("after");
        await Grains.GetGrain<IPurseGrain>(Alice).LabelAsync("newer");
        Assert.Equal(0, (await RestoreStatesAsync(after)).Erased);
        Assert.Equal("new", await LabelOfAsync(Alice));

        var restored = await RestoreClusterAsync("before");
        Assert.Equal((1, null), (restored.RepeatedErasures, restored.ErasureWarning));

        // The payer's record has no value, and stays until the payee has learned the outcome.
        Assert.Matches("^(states 1)?$", await FindAsync(erasure));
        Assert.Equal((null, null), (await LabelOfAsync("tenant-7/payer"), await LabelOfAsync(Alice)));
        Assert.Equal(kept, await FindAsync(ErasureOf("tenant-70/", Eve)));
        Assert.Equal("paid", await LabelOfAsync("payee"));
        await Until.AsyncTrue(() => FindAsync(erasure), static found => found is "");

        // The second receipt is that of the files' rewrite.
        var (_, receipts) = await Until.AsyncTrue(() => Erasures.ListAsync(None), static all => all.Running is []);
        Assert.Equal((2, receipt.Id, "Ticket 1"), (receipts.Length, receipts[1].Id, receipts[1].Note));
        var later = Path.Combine(Place, (await Backups.CreateAsync("later")).Name);
        Assert.Empty(KilledErasureTests.PlacesIn(Alice, later));
        Assert.Equal(People.Places, KilledErasureTests.PlacesIn(Eve, later));

        Assert.Equal(0, (await RestoreClusterAsync("after")).RepeatedErasures);
        Assert.Equal("new", await LabelOfAsync(Alice));

        static bool HasAllEvents(string found) => found.Contains("events 5", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_restore_of_a_provider_says_that_it_has_found_no_list()
    {
        await Grains.GetGrain<IPurseGrain>(Eve).LabelAsync("kept");
        await RestoreStatesAsync(await Backups.CreateAsync("only"));

        Assert.Contains(_log.Lines, static line => line.Contains("repeats 0 erasures. It could not be checked"));
    }

    [Fact]
    public async Task The_restore_of_a_provider_brings_erased_states_back_only_if_it_is_told_to()
    {
        await Grains.GetGrain<IPurseGrain>(Alice).LabelAsync("old");
        var before = await Backups.CreateAsync("before");
        await Erasures.EraseAsync(RaftErasure.OfKeyPrefix("tenant-7/")).WaitAsync(Until.Limit);
        Assert.Equal(1, (await RestoreStatesAsync(before)).Erased);

        var trial = await RestoreAsync(
            new()
            {
                Mode = RaftImportMode.Replace,
                IncludeErased = true,
                DryRun = true,
            }
        );
        Assert.Equal((0, null), (trial.Erased, await LabelOfAsync(Alice)));

        await RestoreAsync(new() { Mode = RaftImportMode.Replace, IncludeErased = true });
        Assert.Equal("old", await LabelOfAsync(Alice));

        async Task<RaftImportProgress> RestoreAsync(RaftImportOptions options)
        {
            await using var file = OpenPart(before, People.Provider);
            return await Catalog.RestoreAsync(file, options, None);
        }
    }

    [Fact]
    public async Task The_restore_of_reminders_leaves_out_those_that_were_erased_since_its_file()
    {
        var reminders = _silo.Services.GetRequiredService<IRaftReminderCatalog>();
        await Task.WhenAll(AddAsync(Alice), AddAsync(Eve));
        var before = await Backups.CreateAsync("before");
        await Erasures.EraseAsync(RaftErasure.OfKeyPrefix("tenant-7/")).WaitAsync(Until.Limit);

        Assert.Equal(1, (await RestoreAsync(before)).Erased);
        Assert.Equal([Eve], await reminders.ExportAsync().Select(static one => $"{one.GrainId.Key}").ToListAsync());

        await AddAsync(Alice);
        var restored = await RestoreAsync(await Backups.CreateAsync("after"));
        Assert.Equal((0, 2), (restored.Erased, restored.Written));

        Task AddAsync(string key) =>
            _silo
                .Services.GetRequiredService<IReminderTable>()
                .UpsertRow(
                    new()
                    {
                        GrainId = GrainId.Create("person", key),
                        ReminderName = "yearly",
                        StartAt = DateTime.UtcNow.AddYears(1),
                        Period = TimeSpan.FromDays(365),
                    }
                );

        async Task<RaftImportProgress> RestoreAsync(RaftBackup backup)
        {
            await using var file = OpenPart(backup, backup.Parts.Single(static one => one.Kind == "reminders").Name);
            return await reminders.RestoreAsync(file, RaftImportMode.Replace);
        }
    }

    private static RaftErasure ErasureOf(string prefix, string key) =>
        RaftErasure.OfKeyPrefix(prefix).WithStream("events", StreamId.Create("mail", key));

    private Task StartAsync(bool waitsForRestore)
    {
        _silo = new()
        {
            Groups = 2,
            More = silo =>
            {
                People.AddTo(silo.UseJsonJournalFormat(LedgerJson.Default).UseRaftDurableJobs());
                silo.Services.AddLogging(logging =>
                    logging.AddProvider(_log).AddFilter<Cluster.Tests.WarningLines>(null, LogLevel.Information)
                );
                silo.ConfigureRaftBackups(backups =>
                    (backups.Directory, backups.WaitForRestore) = (Place, waitsForRestore)
                );
                silo.Services.Configure<RaftAdminOptions>(admin =>
                    (admin.Url, admin.Token) = (_url, SiloRig.AdminToken)
                );
            },
        };
        return _silo.InitializeAsync();
    }

    private async Task<string> FindAsync(RaftErasure erasure) =>
        string.Join(", ", (await Erasures.FindAsync(erasure, None)).Select(static one => $"{one.Kind} {one.Count}"));

    private async Task<string?> LabelOfAsync(string key)
    {
        var record = await Catalog.ReadAsync(GrainId.Create("purse", key), "purse", RaftReadOptions.Linearizable, None);
        return record?.GetState<Profile>()!.Address;
    }

    private async Task RestoreOneStateAsync()
    {
        await Grains.GetGrain<IPurseGrain>("payee").LabelAsync("spent");
        var line = $"state restore purse payee --from before --yes --url {_url} --token {SiloRig.AdminToken}";
        await Child.RunAsync(Programs.Command(Programs.Tool, line));
        Assert.Equal("paid", await LabelOfAsync("payee"));
    }

    private async Task RestoreProviderAsync(RaftBackup backup)
    {
        await Grains.GetGrain<IPurseGrain>("payee").LabelAsync("spent");
        Assert.Equal(3, (await RestoreStatesAsync(backup)).Erased);
        Assert.Equal(("paid", null), (await LabelOfAsync("payee"), await LabelOfAsync(Alice)));
        Assert.Contains($"The restore of the provider '{People.Provider}' repeats 1 erasures. ", _log.Lines);
    }

    private async Task<RaftImportProgress> RestoreStatesAsync(RaftBackup backup)
    {
        await using var file = OpenPart(backup, People.Provider);
        return await Catalog.RestoreAsync(file, RaftImportMode.Replace);
    }

    private FileStream OpenPart(RaftBackup backup, string name) =>
        File.OpenRead(Path.Combine(Place, backup.Name, backup.Parts.Single(one => one.Name == name).File));

    private async Task<RaftBackup> RestoreClusterAsync(string backup)
    {
        await _silo.DisposeAsync();
        await StartAsync(waitsForRestore: true);
        return await Backups.RestoreAsync(backup).WaitAsync(Until.Limit);
    }

    // As between the payer's commit and its confirmation. Nothing activates the two for a few seconds.
    private async Task LeavePaymentOpenAsync(string payer)
    {
        var (manager, other, id) = (ParticipantOf(payer), ParticipantOf("payee"), Guid.NewGuid());
        var decided = new TransactionalStateRecord<Profile> { CommittedState = new() { Address = "has paid" } };
        decided.Metadata.CommitRecords[id] = new() { WriteParticipants = [manager, other] };
        var prepared = new TransactionalStateRecord<Profile> { CommittedState = new() { Address = "unpaid" } };
        prepared.PendingStates.Add(
            new()
            {
                SequenceId = 1,
                TransactionId = $"{id}",
                TransactionManager = manager,
                State = new() { Address = "paid" },
            }
        );
        var storage = _silo.Services.GetRequiredKeyedService<IGrainStorage>(People.Provider);
        foreach (var (owner, record) in new[] { (manager, decided), (other, prepared) })
        {
            record.Metadata.TimeStamp = DateTime.UtcNow;
            await storage.WriteStateAsync(
                "purse",
                owner.Reference.GrainId,
                new GrainState<TransactionalStateRecord<Profile>>(record)
            );
        }

        ParticipantId ParticipantOf(string key) =>
            new(
                "purse",
                (GrainReference)Grains.GetGrain<IPurseGrain>(key),
                ParticipantId.Role.Resource | ParticipantId.Role.Manager
            );
    }
}
