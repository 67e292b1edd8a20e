using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>Reading, renewing and judging certificates (docs/safety/history.md#certificates). Needs no silos.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class TlsFilesTests : IDisposable
{
    private const string Password = "pässword";

    private static readonly Issuer Root = Issuer.NewAuthority("root");
    private static readonly Issuer Middle = Issuer.NewAuthority("middle", Root);
    private static readonly Issuer Other = Issuer.NewAuthority("other");
    private static readonly Issuer Silo = Middle.Issue("silo");
    private static readonly Issuer RsaSilo = Middle.Issue("silo", key: RSA.Create(2048));
    private static readonly PbeParameters Locking = new(
        PbeEncryptionAlgorithm.Aes256Cbc,
        HashAlgorithmName.SHA256,
        2048
    );

    private readonly TemporaryDirectory _folder = new();
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UtcNow);
    private readonly WarningLines _lines = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("plain")]
    [InlineData("one file")]
    [InlineData("reversed")]
    [InlineData("windows")]
    [InlineData("utf-16")]
    [InlineData("no line ends")]
    [InlineData("indented, with comments")]
    [InlineData("traditional key")]
    [InlineData("encrypted key")]
    [InlineData("der")]
    [InlineData("pkcs12")]
    public void Files_are_read_in_the_forms_that_tools_and_editors_give_them(string form) =>
        Assert.All([Silo, RsaSilo], silo =>
        {
            var options = Write(silo.Chain, silo.KeyPem, Other.Pem + Root.Pem);
            Rewrite(form, silo, options).SiloNames.Add("silo");
            using var files = Open(options);
            Assert.Equal(["CN=silo", "CN=middle", "CN=root"], files.Current!.Chain.Select(one => one.Subject));
            Assert.True(files.Current.Context.TargetCertificate.HasPrivateKey);
            Assert.Equal("CN=middle", Assert.Single(files.Current.Context.IntermediateCertificates).Subject);
            Assert.Contains(files.Current.Trusted.Certificates, one => one.Subject == "CN=other");
        });

    [Fact]
    public void Wrong_files_fail_the_start_and_the_error_says_which()
    {
        AssertRefused(
            "tls.key does not match the certificate 'CN=silo' in",
            Write(Silo.Chain, RsaSilo.KeyPem, Root.Pem)
        );
        AssertRefused("tls.crt expired at", Write(Root.Issue("silo", left: TimeSpan.FromHours(-1))));
        AssertRefused("lacks the usage clientAuth", Write(Root.Issue("silo", usages: [Issuer.Server])));
        AssertRefused("lacks the usage serverAuth", Write(Root.Issue("silo", usages: [Issuer.Client])));
        AssertRefused("is issued by 'CN=other', which leads to no authority", Write(Other.Issue("silo")));
        AssertRefused("is issued by 'CN=middle', which leads to no authority", Write(Silo.Pem, Silo.KeyPem, Root.Pem));
        AssertRefused(
            "depends on 'CN=old', which is expired",
            Write(Issuer.NewAuthority("old", Root, TimeSpan.FromDays(-1)).Issue("silo"))
        );
        AssertRefused("ca.crt has no certificate of an authority", Write(Silo.Chain, Silo.KeyPem, Silo.Pem));
        AssertRefused("SiloNames lists. It has 'silo'", Write(Silo), options => options.SiloNames.Add("*"));
        AssertRefused("needs SiloNames too", Write(Silo), options => options.ClientNames.Add("web"));
        AssertRefused("ca.crt is incomplete", Write(Silo.Chain, Silo.KeyPem, Root.Pem + Other.Pem[..100]));
        AssertRefused("ca.crt is damaged", Write(Silo.Chain, Silo.KeyPem, "text"));
        AssertRefused("tls.key is empty", Write(Silo.Chain, "", Root.Pem));
        AssertRefused("tls.crt has no certificate", Write(Silo.KeyPem, Silo.Chain, Root.Pem));
        AssertRefused("tls.crt has no private key", Write(Silo), options => options.KeyFile = null);
        AssertRefused("absent can't be read", Write(Silo), options => options.KeyFile += "absent");
        AssertRefused("Give the file's path instead", Write(Silo), options => options.KeyFile = Silo.KeyPem);
        AssertRefused("needs both", Write(Silo), options => options.AuthorityFile = "");
        AssertRefused("is not valid for the name 'shop'", Write(Silo), options => options.SiloDnsName = "shop");
        foreach (var form in (string[])["pkcs12", "encrypted key"])
        {
            AssertRefused("needs a password", Rewrite(form, Silo, Write(Silo)), options => options.Password = null);
            AssertRefused("password does not open", Rewrite(form, Silo, Write(Silo)), options =>
                options.Password = "x"
            );
        }
    }

    [Fact]
    public void Certificates_from_code_pass_the_checks_of_files()
    {
        using var files = Open(FromCode(Silo, Root));
        Assert.Equal(["CN=silo", "CN=middle", "CN=root"], files.Current!.Chain.Select(one => one.Subject));
        AssertRefused("Certificates expired at", FromCode(Root.Issue("silo", left: TimeSpan.FromHours(-1)), Root));
        AssertRefused("lacks the usage serverAuth", FromCode(Root.Issue("silo", usages: [Issuer.Client]), Root));
        AssertRefused("leads to no authority", FromCode(Silo, Other));
        AssertRefused("could act as a silo", FromCode(Silo, Middle, Root));
        AssertRefused("must be set together", FromCode(Silo));
        AssertRefused("exactly one certificate with a private key", FromCode(Silo, Root), options =>
            options.Certificates.RemoveAt(0)
        );

        static RaftTlsOptions FromCode(Issuer own, params Issuer[] trusted)
        {
            var options = new RaftTlsOptions { Certificates = { own.WithKey, own.Parent!.Certificate } };
            Array.ForEach(trusted, one => options.Authorities.Add(one.Certificate));
            return options;
        }
    }

    [Fact]
    public void A_misspelled_setting_is_refused()
    {
        var settings = new ConfigurationBuilder()
            .AddInMemoryCollection([new("Orleans:Raft:Tls:CertFile", "x")])
            .Build();
        using var services = new ServiceCollection()
            .AddLogging()
            .AddSingleton<IConfiguration>(settings)
            .AddTlsFiles()
            .BuildServiceProvider();
        var refusal = Assert.Throws<OrleansConfigurationException>(services.GetRequiredService<TlsFiles>);
        Assert.StartsWith("Orleans:Raft:Tls:CertFile is no setting", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_half_written_renewal_is_reported_once_and_the_former_certificate_stays_until_it_is_complete()
    {
        using var files = Open(Write(Silo));
        var renewed = Root.Issue("renewed");
        Write(renewed.Chain, Silo.KeyPem, Root.Pem);
        Pass(1);
        Assert.Null(files.Finding);
        Pass(5);
        Assert.Contains("does not match", files.Finding, StringComparison.Ordinal);
        Assert.Single(CertificateFindings.WhyNotStop([ReportOf("s1", files)], "s1"));
        Assert.Contains(files.Finding!, Assert.Single(_lines.Lines), StringComparison.Ordinal);
        Assert.Equal("CN=silo", files.Current!.Context.TargetCertificate.Subject);
        Assert.Equal("certificate-files", Assert.Single(CertificateFindings.Of([ReportOf("s1", files)])).Kind);

        Write(renewed);
        Pass(1);
        Assert.Equal("CN=silo", files.Current!.Chain[0].Subject);
        Pass(1);
        Assert.Equal("CN=renewed", files.Current.Context.TargetCertificate.Subject);
        Assert.Null(files.Finding);
    }

    [Fact]
    public void A_certificate_of_a_day_is_reported_hours_before_it_expires_and_then_only_its_own_silo_may_stop()
    {
        using var files = Open(Write(Root.Issue("silo")));
        files.Dispose();
        _time.Advance(TimeSpan.FromHours(7));
        Assert.Empty(CertificateFindings.Of([ReportOf("s1", files)]));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal("certificate-expires", Assert.Single(CertificateFindings.Of([ReportOf("s1", files)])).Kind);
        Assert.InRange(new CertificateMonitor(files, null, _time).SecondsLeft()!.Value, 3.9 * 3600, 4.1 * 3600);
        Assert.Empty(CertificateFindings.WhyNotStop([ReportOf("s1", files)], "s2"));
        _time.Advance(TimeSpan.FromHours(5));
        Assert.Equal("certificate-expired", Assert.Single(CertificateFindings.Of([ReportOf("s1", files)])).Kind);
        Assert.Single(CertificateFindings.WhyNotStop([ReportOf("s1", files)], "s2"));
        Assert.Empty(CertificateFindings.WhyNotStop([ReportOf("s1", files)], "s1"));
    }

    [Fact]
    public void An_authority_that_expires_and_a_certificate_from_code_are_watched_too()
    {
        using var files = Open(Write(Issuer.NewAuthority("ending", Root, TimeSpan.FromDays(2)).Issue("silo")));
        Assert.StartsWith(
            "The certificate 'CN=ending' of s1 expires",
            Assert.Single(CertificateFindings.Of([ReportOf("s1", files)])).Message,
            StringComparison.Ordinal
        );

        using var none = Open(new());
        Assert.Null(new CertificateMonitor(none, null, _time).Report());
        Assert.True(
            new CertificateMonitor(none, () => Root.Issue("silo", TimeSpan.FromHours(-1)).Certificate, _time)
                .Report()!
                .IsExpired
        );
    }

    [Fact]
    public void A_certificate_that_is_used_before_all_silos_trust_its_authority_is_reported()
    {
        var early = Other.Issue("silo");
        using var behind = Open(Write(Silo));
        using var ahead = Open(Write(early.Chain, early.KeyPem, Root.Pem + Other.Pem));
        (string, SiloReport?)[] reports = [ReportOf("s1", ahead), ReportOf("s2", behind)];
        Assert.Contains(
            "of s1 is not trusted by s2",
            Assert.Single(CertificateFindings.Of(reports)).Message,
            StringComparison.Ordinal
        );
        Assert.Single(CertificateFindings.WhyNotStop(reports, "s1"));
        Assert.Empty(CertificateFindings.WhyNotStop(reports, "s2"));
    }

    [Fact]
    public void A_root_beside_its_intermediate_needs_the_silos_names_and_silos_with_either_or_both_trust_each_other()
    {
        using var narrow = Open(Write(Silo.Chain + Root.Pem, Silo.KeyPem, Middle.Pem));
        using var wide = Open(Write(Silo));
        Assert.Empty(_lines.Lines);
        var options = Write(Silo.Pem, Silo.KeyPem, Middle.Pem + Root.Pem);
        AssertRefused(
            $"'CN=root' (SHA-256 {BitConverter.ToString(Root.Certificate.GetCertHash(HashAlgorithmName.SHA256)).Replace('-', ':')}) above it",
            options
        );
        options.SiloNames.Add("silo");
        using var both = Open(options);
        Assert.Equal(["CN=silo", "CN=middle"], narrow.Current!.Chain.Select(one => one.Subject));
        Assert.Empty(CertificateFindings.Of([ReportOf("s1", narrow), ReportOf("s2", wide), ReportOf("s3", both)]));
    }

    private static RaftTlsOptions Rewrite(string form, Issuer silo, RaftTlsOptions options)
    {
        var (certificate, key, authority) = (options.CertificateFile!, options.KeyFile!, options.AuthorityFile!);
        string[] all = [certificate, key, authority];
        Action rewrite = form switch
        {
            "one file" => () => File.WriteAllText(certificate, silo.KeyPem + silo.Chain + Root.Pem),
            "reversed" => () => File.WriteAllText(certificate, Root.Pem + Middle.Pem + silo.Pem),
            "windows" => () => Edit(text => text.ReplaceLineEndings("\r\n").Replace("-----BEGIN", "\uFEFF-----BEGIN")),
            "utf-16" => () =>
                Array.ForEach(all, path => File.WriteAllText(path, File.ReadAllText(path), Encoding.Unicode)),
            "no line ends" => () => Edit(text => text.ReplaceLineEndings("")),
            "indented, with comments" => () =>
                Edit(text => $"Bag Attributes\n# Grüße - 2030\n{text}".ReplaceLineEndings(" \n\t")),
            "traditional key" => () =>
                File.WriteAllText(
                    key,
                    silo.Key is RSA rsa ? rsa.ExportRSAPrivateKeyPem() : ((ECDsa)silo.Key).ExportECPrivateKeyPem()
                ),
            "encrypted key" => () =>
                File.WriteAllText(key, silo.Key.ExportEncryptedPkcs8PrivateKeyPem(Password, Locking)),
            "der" => WriteDer,
            "pkcs12" => () =>
                File.WriteAllBytes(
                    certificate,
                    new X509Certificate2Collection { Middle.Certificate, silo.WithKey }.ExportPkcs12(Locking, Password)
                ),
            _ => () => Assert.Equal("plain", form),
        };
        rewrite();
        options.Password = form is "pkcs12" or "encrypted key" ? Password : null;
        options.KeyFile = form is "pkcs12" or "one file" ? null : key;
        return options;

        void Edit(Func<string, string> edit) =>
            Array.ForEach(all, path => File.WriteAllText(path, edit(File.ReadAllText(path))));

        void WriteDer()
        {
            File.WriteAllBytes(certificate, silo.Certificate.RawData);
            File.WriteAllBytes(key, silo.Key.ExportPkcs8PrivateKey());
            File.AppendAllText(authority, Middle.Pem);
        }
    }

    private (string, SiloReport?) ReportOf(string silo, TlsFiles files) =>
        (silo, new() { Facts = new() { Certificate = new CertificateMonitor(files, null, _time).Report() } });

    private void Pass(int readings) => _time.Advance(readings * TlsFiles.Interval);

    private void AssertRefused(string reason, RaftTlsOptions options, Action<RaftTlsOptions>? change = null)
    {
        change?.Invoke(options);
        Assert.Contains(
            reason,
            Assert.Throws<OrleansConfigurationException>(() => Open(options)).Message,
            StringComparison.Ordinal
        );
    }

    private TlsFiles Open(RaftTlsOptions options) =>
        new(options, isSilo: true, _time, new LoggerFactory([_lines]).CreateLogger<TlsFiles>());

    private RaftTlsOptions Write(Issuer silo) => Write(silo.Chain, silo.KeyPem, Root.Pem);

    private RaftTlsOptions Write(string certificate, string key, string authority)
    {
        return new()
        {
            CertificateFile = Save("tls.crt", certificate),
            KeyFile = Save("tls.key", key),
            AuthorityFile = Save("ca.crt", authority),
        };

        string Save(string name, string text)
        {
            File.WriteAllText(Path.Join(_folder.Path, name), text);
            return Path.Join(_folder.Path, name);
        }
    }
}
