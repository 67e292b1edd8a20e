using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Which certificates of a company's hierarchy are accepted (docs/internals/safety.md#certificates).</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class AnchorTests
{
    private static readonly Issuer Root = Issuer.NewAuthority("company");
    private static readonly Issuer Team = Issuer.NewAuthority("team", Issuer.NewAuthority("division", Root));
    private static readonly Issuer Theirs = Issuer.NewAuthority("theirs", Root);

    [Fact]
    public void An_intermediate_authority_vouches_for_what_is_below_it()
    {
        Assert.Null(Check(Team.Issue("silo"), Team));
        Assert.Null(Check(Team.Issue("silo") with { Parent = null }, Team));
        Assert.Null(Check(Issuer.NewAuthority("daily", Team).Issue("silo"), Team));
        Assert.Null(Check(Issuer.NewAuthority("team", Root, key: Team.Key).Issue("silo"), Team));
        Assert.Null(Check(Theirs.Issue("silo"), Team, Root));
    }

    [Fact]
    public void It_vouches_for_nothing_else()
    {
        var namesake = Issuer.NewAuthority("team", Theirs);
        Assert.Matches("leads to no authority", Check(Theirs.Issue("silo"), Team));
        Assert.Matches("leads to no authority", Check(Root.Issue("silo"), Team));
        Assert.Matches("leads to no authority", Check(namesake.Issue("silo"), Team));
        Assert.Matches("leads to no authority", Check(namesake.Issue("silo") with { Parent = Team }, Team));
        Assert.NotNull(Check((Issuer.NewAuthority("daily", namesake) with { Parent = Team }).Issue("silo"), Team));
        Assert.NotNull(Check(Team.Issue("no-authority").Issue("silo"), Team));
        Assert.Matches("is expired", Check(Team.Issue("silo", TimeSpan.FromHours(-1)), Team));
        Assert.Matches("lacks a usage", Check(Team.Issue("silo", usages: [Issuer.Server]), Team));
    }

    [Fact]
    public void The_dates_of_the_anchor_are_those_in_the_file()
    {
        var expired = Issuer.NewAuthority("team", Root, TimeSpan.FromDays(-1), Team.Key);
        Assert.Matches("depends on 'CN=team', which is expired", Check(Team.Issue("silo"), expired));
        Assert.Null(Check(expired.Issue("silo"), expired, Team));
    }

    [Theory]
    [InlineData("silos.shop.test", "SILOS.shop.test", true)]
    [InlineData("silos.shop.test", "*.shop.test", false)]
    [InlineData("*.shop.test", "silos.shop.test", false)]
    [InlineData("silos.shop.test", "my-silos.shop.test", false)]
    [InlineData("spiffe://company/shop", "spiffe://company/shop", true)]
    [InlineData("spiffe://company/shop", "spiffe://company/Shop", false)]
    public void Names_are_matched_exactly(string listed, string name, bool isSilo) =>
        Assert.Equal(
            isSilo,
            new PeerCertificateRoles(new RaftTlsOptions { SiloNames = { listed } }).WhyNoSilo(
                Team.Issue(name).Certificate
            )
                is null
        );

    // As in a handshake in which the peer sends all its authorities.
    private static string? Check(Issuer peer, params Issuer[] trusted)
    {
        var authorities = new TlsIdentity(
            null!,
            [],
            new("ca.crt", [.. trusted.Select(one => one.Certificate)])
        ).Trusted;
        using var chain = new X509Chain { ChainPolicy = authorities.Trust(Issuer.Client) };
        for (var above = peer.Parent; above is not null; above = above.Parent)
        {
            chain.ChainPolicy.ExtraStore.Add(above.Certificate);
        }

        var errors = chain.Build(peer.Certificate)
            ? SslPolicyErrors.None
            : SslPolicyErrors.RemoteCertificateChainErrors;
        var accept = new ClusteringPortTls(new(new())).RemoteCertificateValidationCallback!;
        return Record.Exception(() => accept(chain, peer.Certificate, chain, errors))?.Message;
    }
}
