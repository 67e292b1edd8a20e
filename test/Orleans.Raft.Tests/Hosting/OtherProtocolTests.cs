using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Invocation;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Silos of the first release and of this one in one cluster: this one takes nothing from the other, and names
/// the remedy. The bytes were recorded with the 0.1.0 preview.
/// </summary>
[Trait("Pace", "Light")]
public sealed class OtherProtocolTests : IDisposable
{
    // A batch with a heartbeat, from the silo old-1.
    private const string Batch =
        "08011210000000070000000000000000000000001A056F6C642D31221000000001000000000000000000000000280532"
        + "10000000020000000000000000000000003807400348045A113132372E302E302E313A31313131314035621000000008"
        + "000000000000000000000000680552280A066F7264657273100118012001280232021801421208081002180120032800"
        + "3000400250005800";

    // What old-1 answers when this silo asks: it belongs to a cluster.
    private const string Answer =
        "300193DAF2BABB4F726C65616E732E53657269616C697A6174696F6E2E496E766F636174696F6E2E526573706F6E7365"
        + "60315B5B4F726C65616E732E526166742E4269727468416E737765725D5D2C4F726C65616E732E53657269616C697A61"
        + "74696F6E20400B6F6C642D31412101000000000000000000000000000000410930313233415F0A100000000700000000"
        + "0000000000000000121B080112056F6C642D311A1000000001000000000000000000000000210003410D6F7264657273"
        + "E0E0E0";

    private readonly ServiceProvider _services = new ServiceCollection()
        .AddSerializer(serializer => serializer.AddAssembly(typeof(IRaftEndpoint).Assembly))
        .BuildServiceProvider();

    public void Dispose() => _services.Dispose();

    [Fact]
    public void A_batch_of_the_first_protocol_version_is_refused_and_the_remedy_named()
    {
        var recorder = new ChannelRecorder();
        var settings = Channels.Settings(Channels.There, "s2");
        var hub = Channels.Open(
            settings with
            {
                Header = settings.Header with { ClusterIncarnation = new Guid(7, 0, 0, new byte[8]) },
            },
            new HeldTransport(),
            new ManualScheduler(),
            new ManualClock(),
            recorder,
            recorder
        );
        hub.Receive(Convert.FromHexString(Batch));
        Assert.Empty(recorder.Delivered);
        Assert.Equal([DropReason.Malformed], recorder.Refusals);
        AssertRemedy(Assert.Throws<WireFormatException>(() => ChannelCodec.Read(Convert.FromHexString(Batch))).Message);
    }

    [Fact]
    public async Task A_silo_that_finds_one_of_the_first_release_joins_nothing_and_names_the_remedy()
    {
        var answer = Assert.IsType<EndpointAnswer>(((Response)Read(Answer)).Result);
        var members = new OldMember();
        var settings = Fakes.Silo("s2") with { InitialSilos = ["old-1", "s2"] };
        var peers = new PeerClient(settings, members, new OldPeers(EndpointPeers.ReadAnswer(answer)), static _ =>
            throw new InvalidOperationException("It asks itself.")
        );
        var bootstrapper = new Bootstrapper(settings, Channels.There, members, peers);

        AssertRemedy(await bootstrapper.FindOtherProtocolAsync(["old-1"]));
        AssertRemedy(await bootstrapper.FindOtherProtocolAsync());
        var outcome = await bootstrapper.AskRoundAsync();
        Assert.Null(outcome.Genesis);
        AssertRemedy(outcome.WaitsFor);
    }

    [Fact]
    public async Task The_start_of_a_silo_ends_where_one_of_the_first_release_is_active()
    {
        var silos = new LocalSilos(2);
        using var old = silos.Build(0, silo => silo.AddRaft(static options => options.InMemory = true)
                .AddIncomingGrainCallFilter(async call =>
                {
                    await call.Invoke();
                    if (call.InterfaceMethod.Name == nameof(IRaftEndpoint.AskAsync))
                    {
                        call.Result = ((Response)Read(Answer)).Result;
                    }
                }));
        await old.StartAsync();

        using var upgraded = silos.Build(1, static silo => silo.AddRaft(static options => options.InMemory = true));
        var refusal = await Assert.ThrowsAsync<OrleansConfigurationException>(() => upgraded.StartAsync());
        Assert.Contains("stop all silos, upgrade them", refusal.Message, StringComparison.Ordinal);
        await old.StopAsync();
    }

    private static void AssertRemedy(string? text)
    {
        Assert.Contains("old-1", text, StringComparison.Ordinal);
        Assert.Contains("stop all silos, upgrade them, and start them again", text, StringComparison.Ordinal);
    }

    private object Read(string recorded) =>
        _services.GetRequiredService<Serializer>().Deserialize<object>(Convert.FromHexString(recorded))!;

    private sealed class OldPeers(PeerAnswer answer) : IPeers
    {
        public Task<PeerAnswer?> AskAsync(string address, PeerRequest request) => Task.FromResult<PeerAnswer?>(answer);
    }

    private sealed class OldMember : IClusterMembers
    {
        public IReadOnlyCollection<string> Others => ["old-1"];

        public string? Duplicate => null;

        public string? EarlierDuplicate => null;

        public string Find(string silo) => silo;

        public bool IsActive(string silo) => true;

        public Task<bool> IsInServiceAsync(string address) => Task.FromResult(true);

        public bool IsGone(string silo) => false;

        public void Heard(string silo, string? address) => Assert.Fail("It takes part.");
    }
}
