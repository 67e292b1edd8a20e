using System.Diagnostics;
using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>A console in production for which no token or policy is configured, and its audit log.</summary>
[Trait("Pace", "Light")]
public sealed class GeneratedTokenTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly WarningLines _log = new(LogLevel.Trace, category: "");
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    private string TokenFile => Path.Combine(_directory.Path, "admin-token");

    public void Dispose()
    {
        _http.Dispose();
        _log.Dispose();
        _directory.Dispose();
    }

    [SkippableFact]
    public async Task Behind_nginx_a_visitor_gets_nothing_and_the_link_of_the_tool_signs_in()
    {
        var program = Requires.Command("nginx", "nginx-light");
        await using var app = await StartAsync(logging => logging.SetMinimumLevel(LogLevel.Debug));
        using var folder = new TemporaryDirectory();
        var front = $"127.0.0.1:{LoopbackPorts.Take(1)[0]}";
        var settings = Path.Combine(folder.Path, "nginx.conf");
        string[] paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        await File.WriteAllTextAsync(
            settings,
            $$"""
            daemon off; master_process off; pid {{folder.Path}}/pid; error_log stderr; events {}
            http {
                access_log off;
                {{string.Concat(paths.Select(name => $"{name}_temp_path {folder.Path}/{name};"))}}
                server { listen {{front}}; location / { proxy_pass {{app.Urls.Single()}}; } }
            }
            """
        );
        await using var nginx = new Child(new ProcessStartInfo(program, ["-e", "stderr", "-c", settings]));
        await Until.TrueAsync(() => Task.FromResult(File.Exists(Path.Combine(folder.Path, "pid"))), () => nginx.Output);

        Assert.Contains("app.js", await _http.GetStringAsync($"http://{front}/admin/"), StringComparison.Ordinal);
        foreach (var route in AdminEndpoints.All)
        {
            using var request = new HttpRequestMessage(
                new(route.Method),
                $"http://{front}/admin/api/v1/{route.Pattern}"
            );
            using var answer = await _http.SendAsync(request);
            Assert.Equal((route.Pattern, HttpStatusCode.Unauthorized), (route.Pattern, answer.StatusCode));
        }

        // Whatever listens on another port does not get the token, although it passes the silo's answers on.
        var relayed = await RunAsync("console", $"http://{front}");
        Assert.Equal(ExitCode.Unreachable, relayed.Code);
        Assert.Contains("is not known to belong to this port", relayed.Errors, StringComparison.Ordinal);

        var token = await File.ReadAllTextAsync(TokenFile);

        // Of the two addresses of localhost, only the silo's gets the token.
        var link = await RunAsync(
            "console",
            app.Urls.Single().Replace("127.0.0.1", "localhost", StringComparison.Ordinal)
        );
        Assert.Equal($"{app.Urls.Single()}/admin/#token={token}", link.Output.Trim());
        _http.DefaultRequestHeaders.Authorization = new("Bearer", token);
        var exported = await _http.GetStringAsync($"http://{front}/admin/api/v1/states/export");
        Assert.Contains("apple", exported, StringComparison.Ordinal);
        await app.StopAsync();
        Assert.DoesNotContain(_log.Lines, line => line.Contains(token, StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_audit_log_passes_the_usual_filters_and_names_token_address_and_state()
    {
        await using var app = await StartAsync(logging =>
            logging.SetMinimumLevel(LogLevel.Error).AddFilter(null, LogLevel.Error).AddFilter("Orleans", LogLevel.None)
        );

        // The tool names the state that it clears by its id.
        var cleared = await RunAsync("state clear basket alice --yes", app.Urls.Single());
        Assert.True(cleared.Code == 0, $"{cleared}");
        await app.StopAsync();
        const string Caller = "from the holder of the generated token at 127.0.0.1";
        string[] expected =
        [
            "from an anonymous caller at 127.0.0.1 was rejected",
            $"{Caller}: POST /admin/api/v1/state/clear",
            $"{Caller} to /admin/api/v1/state/clear is for a state of the type \"basket\" with the key \"alice\"",
            $"{Caller} was answered with 200",
        ];
        Assert.All(expected, text =>
            Assert.Contains(_log.Lines, line => line.Contains(text, StringComparison.Ordinal))
        );
    }

    [Fact]
    public void The_token_outlasts_a_restart_unless_its_file_is_torn_or_open_to_all()
    {
        var first = Keep();
        Assert.Equal(first, Keep());
        File.WriteAllText(TokenFile, first[..8]);
        var second = Keep();
        Assert.Equal((64, false), (second.Length, second == first));
        if (!OperatingSystem.IsWindows())
        {
            const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
            File.SetUnixFileMode(TokenFile, Private | UnixFileMode.OtherRead);
            Assert.NotEqual(second, Keep());
            Assert.Equal(Private, File.GetUnixFileMode(TokenFile));
        }

        string Keep()
        {
            var token = new GeneratedToken(_directory.Path, NullLogger.Instance, CancellationToken.None);
            Assert.True(token.TryKeep());
            Assert.Equal(token.Value, File.ReadAllText(TokenFile));
            return token.Value;
        }
    }

    [Fact]
    public void Without_a_data_directory_the_token_is_in_a_temporary_folder_until_the_stop()
    {
        using var stopped = new CancellationTokenSource();
        var missing = Path.Combine(_directory.Path, "missing");
        var token = new GeneratedToken(missing, NullLogger.Instance, stopped.Token);
        var folder = token.Publish()!;
        Assert.Equal(token.Value, File.ReadAllText(Path.Combine(folder, "admin-token")));
        stopped.Cancel();
        Assert.Equal((false, false), (Directory.Exists(missing), Directory.Exists(folder)));
    }

    private static async Task<ToolRun> RunAsync(string line, string server)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        var code = await CommandLine.RunAsync(
            [.. line.Split(' '), "--url", $"{server}/admin"],
            TextReader.Null,
            output,
            errors
        );
        return new ToolRun(code, output.ToString(), errors.ToString());
    }

    private async Task<WebApplication> StartAsync(Action<ILoggingBuilder> filter)
    {
        var ports = SiloSet.FreePorts(2);
        var builder = WebApplication.CreateSlimBuilder(new WebApplicationOptions { EnvironmentName = "Production" });
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        filter(builder.Logging.ClearProviders().AddProvider(_log));
        builder.UseOrleans(silo =>
            silo.UseLocalhostClustering(ports[0], ports[1])
                .Configure<SiloOptions>(options => options.SiloName = "s1")
                .AddRaft(raft => raft.DataDirectory = _directory.Path)
                .AddRaftGrainStorage("shop")
        );
        var app = builder.Build();
        app.MapRaftAdmin("/admin");
        await app.StartAsync();
        Assert.True(File.Exists(TokenFile));
        await app.Services.GetRequiredService<IGrainFactory>().GetGrain<IBasketGrain>("alice").AddAsync("apple");
        return app;
    }
}
