using System.Collections.Immutable;
using System.Net;
using Orleans.Metadata;
using Orleans.Raft.Storage.Backup;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Ids of grains from text, where types have slashes.</summary>
public sealed class GrainIdParseRepairTests
{
    private readonly GrainIdParseRepair _texts = new(new Cluster("note", "office/note", "pair`1", "a/b", "a/b/c"));

    [Theory]
    [InlineData("note", "7")]
    [InlineData("note", "a/b")]
    [InlineData("office/note", "7")]
    [InlineData("office/note", "note/7")]
    [InlineData("pair`1[[System.Int32]]", "7/8")]
    [InlineData("gone", "a/b")]
    public void The_grain_that_was_meant_is_found(string type, string key)
    {
        var grain = GrainId.Create(type, key);
        Assert.Equal(grain, _texts.Restore(GrainId.Parse(grain.ToString())));
    }

    [Fact]
    public void What_may_be_two_grains_is_refused()
    {
        var error = Assert.Throws<RaftException>(() => _texts.Restore(GrainId.Parse("a/b/c/7")));
        Assert.Contains("a/b or a/b/c", error.Message, StringComparison.Ordinal);
    }

    private sealed class Cluster(params string[] types) : IClusterManifestProvider
    {
        public GrainManifest LocalGrainManifest { get; } =
            new(
                types.ToImmutableDictionary(GrainType.Create, _ => new GrainProperties(
                    ImmutableDictionary.Create<string, string>(StringComparer.Ordinal)
                )),
                ImmutableDictionary<GrainInterfaceType, GrainInterfaceProperties>.Empty
            );

        public ClusterManifest Current =>
            new(
                new MajorMinorVersion(1, 0),
                ImmutableDictionary<SiloAddress, GrainManifest>.Empty.Add(
                    SiloAddress.New(IPAddress.Loopback, 1, 1),
                    LocalGrainManifest
                )
            );

        public IAsyncEnumerable<ClusterManifest> Updates => throw new NotSupportedException();
    }
}
