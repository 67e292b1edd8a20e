using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Which certificates of a company's hierarchy are accepted (docs/safety/history.md#certificates).</summary>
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
    [InlineData(false)]
    [InlineData(true)]
    public async Task Another_issue_of_the_anchor_on_the_machine_changes_nothing(bool isRsa)
    {
        var name = $"team-{Guid.NewGuid():N}";
        var known = Issuer.NewAuthority(name, Root, key: isRsa ? RSA.Create(2048) : null);
        var extended = Issuer.NewAuthority(name, Root, TimeSpan.FromDays(200), known.Key);
        var silo = extended.Issue("silo.shop.test");
        using var machine = new X509Store(
            StoreName.CertificateAuthority,
            StoreLocation.CurrentUser,
            OpenFlags.ReadWrite
        );
        machine.Add(known.Certificate);
        try
        {
            await Until.TrueAsync(() =>
            {
                using var chain = new X509Chain
                {
                    ChainPolicy = { DisableCertificateDownloads = true, RevocationMode = X509RevocationMode.NoCheck },
                };
                return !chain.Build(silo.Certificate) && chain.ChainElements.Count > 1;
            });
            Assert.Null(Check(silo, extended));
            Assert.Null(Check(Issuer.NewAuthority("daily", extended).Issue("silo"), extended));

            var namesake = Issuer.NewAuthority(name, Theirs, key: isRsa ? RSA.Create(2048) : null);
            Assert.NotNull(Check(namesake.Issue("silo") with { Parent = extended }, extended));
            Assert.NotNull(
                Check((Issuer.NewAuthority("daily", namesake) with { Parent = extended }).Issue("silo"), extended)
            );
            Assert.NotNull(Check(extended.Issue("no-authority").Issue("silo"), extended));
            Assert.Matches("is expired", Check(extended.Issue("silo", TimeSpan.FromHours(-1)), extended));

            // The dates and the constraints are those of the file.
            Assert.Matches(
                "which is expired",
                Check(silo, Issuer.NewAuthority(name, Root, TimeSpan.FromDays(-1), known.Key))
            );
            var last = known.Reissue(X509BasicConstraintsExtension.CreateForCertificateAuthority(0));
            Assert.Null(Check(silo, last));
            Assert.NotNull(Check(Issuer.NewAuthority("daily", known).Issue("silo"), last));
            var authority = X509BasicConstraintsExtension.CreateForCertificateAuthority();
            var forServers = known.Reissue(
                authority,
                new X509EnhancedKeyUsageExtension([new Oid(Issuer.Server)], false)
            );
            Assert.Matches("lacks a usage", Check(silo, forServers));
            byte[] onlyShop = [0x30, 15, 0xA0, 13, 0x30, 11, 0x82, 9, .. "shop.test"u8];
            var forShop = known.Reissue(authority, new X509Extension("2.5.29.30", onlyShop, critical: true));
            Assert.Null(Check(silo, forShop));
            Assert.NotNull(Check(known.Issue("silo.bank.test"), forShop));
        }
        finally
        {
            machine.Remove(known.Certificate);
        }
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
        var accept = new PeerCertificateRoles(new()).Accepting(onlySilos: false);
        return Record.Exception(() => accept(chain, peer.Certificate, chain, errors))?.Message;
    }
}
