using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Tests.Clustering;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>Releases of Orleans that differ are played by types that stand in for one of its own.</summary>
public sealed class OrleansInternalsTests
{
    private interface IChanged
    {
        ValueTask<bool> DeregisterAsync(GrainAddress address, MembershipVersion version);

        ValueTask TakeRangeAsync();
    }

    [Fact]
    public void The_release_of_Orleans_that_is_referenced_has_all_that_the_features_rely_on()
    {
        using var host = Host.CreateEmptyApplicationBuilder(new())
            .UseOrleans(static silo =>
                silo.UseLocalhostClustering()
                    .AddRaft(static raft => raft.InMemory = true)
                    .UseRaftReminderService()
                    .AddRaftStreams("events")
            )
            .Build();
        var all = host.Services.GetServices<OrleansInternalsDependency>().ToArray();
        Assert.Equal(
            [
                "AddRaftStreams",
                "Event sourcing",
                "Expiry",
                "Overload control",
                "Raft",
                "The outbox",
                "The reminder service",
            ],
            all.Select(static one => one.Feature).Order(StringComparer.Ordinal)
        );
        Assert.Empty(all.SelectMany(one => one.FindDifferences(host.Services)));
        Assert.Empty(OrleansInternals.FindDifferences(host.Services));
        Assert.Empty(DirectoryCaches.FindDifferences());
        Assert.Equal("AddRaftStreams", Assert.Single(all, static one => one.Loss is null).Feature);
    }

    [Fact]
    public void Assemblies_of_several_versions_and_an_untested_version_are_named()
    {
        var (old, tested) = (new Version(10, 3, 1), OrleansVersions.Tested);
        Assert.Contains(("Orleans.Runtime", tested), OrleansVersions.Loaded());
        Assert.Empty(OrleansVersions.Judge([.. OrleansVersions.Loaded()]));
        Assert.Empty(OrleansVersions.Judge([("Orleans.Runtime", old), ("Orleans.Streaming", old)]));
        Assert.Empty(OrleansVersions.Judge([("Orleans.Runtime", tested), ("Orleans.Streaming", old)]));
        Assert.EndsWith(
            $"{tested}, like the others: Microsoft.Orleans.Reminders (10.4.0), Microsoft.Orleans.Runtime (10.3.1).",
            Assert.Single(
                OrleansVersions.Judge([
                    ("Orleans.Core", tested),
                    ("Orleans.Runtime", old),
                    ("Orleans.Reminders", new Version(10, 4, 0)),
                ])
            ),
            StringComparison.Ordinal
        );
        Assert.Contains(
            OrleansVersions.Judge([("Orleans.Runtime", new Version(10, 99, 0)), ("Orleans.Streaming", old)]),
            static doubt => doubt.EndsWith("Microsoft.Orleans.Streaming (10.3.1).", StringComparison.Ordinal)
        );
        Assert.StartsWith(
            $"Orleans 10.99.0 is newer than {tested}",
            Assert.Single(
                OrleansVersions.Judge([("Orleans.Runtime", OrleansVersions.Parse("10.99.0. Commit Hash: a+b"))])
            ),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void One_refusal_names_all_features_and_one_that_only_works_less_well_is_a_warning()
    {
        var log = new LogLines();
        var refusal = Assert.Throws<OrleansConfigurationException>(() =>
            Check(
                log,
                new("First", _ => ["a", "b"]),
                new("Lesser", _ => ["c"], "It is slower."),
                new("Unchanged", _ => []),
                new("Last", _ => ["d"])
            )
        );
        Assert.Matches("^First cannot .*: a; b. Last cannot .*: d. Use", refusal.Message);
        Assert.DoesNotMatch("Lesser|Unchanged", refusal.Message);
        Assert.Matches("Lesser relies .*: c. It is slower.", Assert.Single(log.Warnings));
    }

    [Theory]
    [InlineData("IGrainDirectoryClient", null, "RecoverRegisteredActivations(MembershipVersion, ")]
    [InlineData("IGrainDirectoryPartition", null, "GetSnapshotAsync(MembershipVersion, ")]
    [InlineData("IGrainDirectoryPartition", typeof(IChanged), "DeregisterAsync(MembershipVersion, GrainAddress")]
    [InlineData("IGrainDirectoryPartition", typeof(IChanged), "has the unknown method ValueTask TakeRangeAsync()")]
    [InlineData("ActivationDirectory", typeof(IChanged), "FindTarget(GrainId)")]
    [InlineData("RingRange", typeof(IChanged), "lacks Contains(UInt32)")]
    [InlineData("GrainTimer", typeof(IChanged), "are not calls of IGrainTimerInvoker")]
    public void A_release_that_differs_is_refused_with_the_difference_and_the_remedy(
        string name,
        Type? instead,
        string told
    )
    {
        var refusal = Assert.Throws<OrleansConfigurationException>(() =>
            Check(
                new LogLines(),
                new OrleansInternalsDependency(OrleansInternals.Feature, _ => OrleansInternals.Compare(Find))
            )
        );
        Assert.Contains(told, refusal.Message, StringComparison.Ordinal);
        Assert.Contains(
            $"Use Orleans {typeof(Silo).Assembly.GetName().Version!.Major}.",
            refusal.Message,
            StringComparison.Ordinal
        );

        Type? Find(string type) =>
            type.EndsWith($".{name}", StringComparison.Ordinal) ? instead : typeof(Silo).Assembly.GetType(type);
    }

    private static void Check(LogLines log, params OrleansInternalsDependency[] reliances)
    {
        var services = new ServiceCollection();
        services.AddSingleton<ILoggerFactory>(log).AddLogging();
        Array.ForEach(reliances, one => services.RelyOnOrleans(one.Feature, one.FindDifferences, one.Loss));
        using var provider = services.BuildServiceProvider();
        Assert.Single(provider.GetServices<IConfigurationValidator>()).ValidateConfiguration();
    }
}
