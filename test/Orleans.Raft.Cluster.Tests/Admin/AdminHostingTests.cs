using System.Net;
using System.Net.Http.Json;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

[Trait("Pace", "Light")]
public sealed class AdminHostingTests
{
    [Fact]
    public async Task MapRaftAdmin_alone_serves_console_and_API_and_logs_each_change()
    {
        var (ports, log) = (SiloSet.FreePorts(2), new WarningLines(LogLevel.Information, "Raft.Admin.Audit"));
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = "Development" });
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders().AddProvider(log);
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(ports[0], ports[1])
                .Configure<SiloOptions>(options => options.SiloName = "s1")
                .AddRaft(SiloSet.InMemory(1))
                .AddRaftGrainStorage("shop")
        );
        await using var app = builder.Build();
        app.MapRaftAdmin("/admin");
        await app.StartAsync();
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false })
        {
            BaseAddress = new Uri(app.Urls.Single()),
        };

        Assert.Contains("app.js", await client.GetStringAsync("/admin"), StringComparison.Ordinal);
        Assert.Contains("pages/overview.js", await client.GetStringAsync("/admin/pages.js"), StringComparison.Ordinal);
        await Until.AsyncTrue(
            () => client.GetFromJsonAsync<JsonNode>("/admin/api/v1/status"),
            status => $"{status!["verdict"]}" == "healthy" && status["families"]!.AsArray().Count == 2
        );
        Assert.Contains(
            "orleans_raft_leaders{silo=\"s1\"}",
            await client.GetStringAsync("/admin/api/v1/metrics"),
            StringComparison.Ordinal
        );

        using var started = await client.PostAsync("/admin/api/v1/groups/shop/0/verify", null);
        Assert.Equal(HttpStatusCode.Accepted, started.StatusCode);
        await Until.AsyncTrue(
            () => client.GetFromJsonAsync<JsonNode>(started.Headers.Location),
            job => $"{job!["state"]}" == "succeeded"
        );
        Assert.Contains(log.Lines, line =>
            line.Contains(
                "from a local program at 127.0.0.1: POST /admin/api/v1/groups/shop/0/verify {}",
                StringComparison.Ordinal
            )
        );
        await app.StopAsync();
    }

    [Fact]
    public async Task A_port_of_its_own_speaks_HTTPS_with_the_given_certificate()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = TimeProvider.System.GetUtcNow();
        using var certificate = new CertificateRequest("CN=localhost", key, HashAlgorithmName.SHA256).CreateSelfSigned(
            now.AddDays(-1),
            now.AddDays(1)
        );
        var url = $"https://127.0.0.1:{SiloSet.FreePorts(1)[0]}";
        await using var silos = new SiloSet(1, (silo, _) =>
            silo.AddRaft(SiloSet.InMemory(1))
                .AddRaftAdmin(admin =>
                    (admin.Url, admin.Certificate, admin.Token) = (url, certificate, AdminScene.Token)
                )
        );
        await silos.StartAsync(0);

        var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) => certificate.Equals(shown);
        using var client = new HttpClient(handler);
        client.DefaultRequestHeaders.Authorization = new("Bearer", AdminScene.Token);
        Assert.Contains("app.js", await client.GetStringAsync(url), StringComparison.Ordinal);
        Assert.Equal("s1", $"{(await client.GetFromJsonAsync<JsonNode>($"{url}/api/v1/status"))!["answeredBy"]}");
    }

    [Fact]
    public async Task A_read_passes_over_silos_that_cannot_serve_it_and_a_change_does_not()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        await using var app = builder.Build();
        app.Run(context =>
        {
            (context.Response.StatusCode, var body) = context.Request.Path.Value!.Split('/')[1] switch
            {
                "proxy" => (502, ""),
                "busy" => (503, """{"outcome":"failed","detail":"Busy."}"""),
                "starting" => (200, """{"verdict":"unavailable","isStarting":true}"""),
                _ => (200, """{"verdict":"healthy"}"""),
            };
            return context.Response.WriteAsync(body);
        });
        await app.StartAsync();

        using var all = Connect("proxy", "busy", "starting", "well");
        Assert.Equal("healthy", (await all.GetAsync("status")).Text("verdict"));
        using var unready = Connect("starting", "proxy");
        Assert.Equal("unavailable", (await unready.GetAsync("status")).Text("verdict"));
        using var changing = Connect("busy", "well");
        Assert.Equal(503, (await Assert.ThrowsAsync<CommandException>(() => changing.PostAsync("verify"))).Status);

        AdminClient Connect(params string[] paths) =>
            new(string.Join(',', paths.Select(path => $"{app.Urls.Single()}/{path}")), null, CancellationToken.None);
    }
}
