using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Silos on disk that each serve the console on a port of their own, and the tool to operate them.</summary>
internal sealed class AdminScene : IAsyncDisposable
{
    public const string Token = SiloRig.AdminToken;
    public const string ViewToken = "token-only-for-viewing";

    private readonly TemporaryDirectory _directory = new();
    private readonly int[] _ports;

    public AdminScene(int silos, int founders, int groups = 4, Action<ISiloBuilder, int>? more = null)
    {
        _ports = SiloSet.FreePorts(silos);
        Silos = new SiloSet(silos, (orleans, silo) =>
        {
            more?.Invoke(orleans, silo);
            orleans
                .AddRaft(raft =>
                    (raft.InitialSilos, raft.DataDirectory, raft.HoldsReplicas) = (
                        SiloSet.Names(founders),
                        DirectoryOf(silo),
                        true
                    )
                )
                .AddRaftGrainStorage("shop", (RaftGrainStorageOptions storage) =>
                    (storage.Groups, storage.ReplicationFactor) = (groups, Math.Min(3, founders))
                )
                .UseRaftReminderService(
                    (RaftReminderOptions reminders) =>
                        (reminders.Groups, reminders.ReplicationFactor) = (1, Math.Min(3, founders))
                )
                .AddRaftAdmin(admin => (admin.Url, admin.Token, admin.ViewToken) = (Url(silo), Token, ViewToken));
        });
    }

    public SiloSet Silos { get; }

    public string Url(int silo) => $"http://127.0.0.1:{_ports[silo]}/ops";

    public string DirectoryOf(int silo) => Path.Combine(_directory.Path, $"store-{(char)('a' + silo)}");

    public IGrainFactory Grains => Silos[0].GetRequiredService<IGrainFactory>();

    public async Task StartAsync(params int[] silos)
    {
        await Silos.StartAsync(silos);
        await Silos.BecomeWholeAsync("shop");
        await Silos.BecomeWholeAsync("orleans-reminders");
    }

    /// <summary>The worst load balancer: a job is started on the first silo, and all requests about it reach the second.</summary>
    public async Task<WebApplication> StartBalancerAsync()
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder
            .Services.AddRoutingCore()
            .AddHttpContextAccessor()
            .Configure<RaftAdminOptions>(admin => admin.Token = Token);
        var app = builder.Build();
        var requests = app.Services.GetRequiredService<IHttpContextAccessor>();
        app.MapRaftAdmin("/", () =>
            Silos[requests.HttpContext!.Request.Path.StartsWithSegments("/api/v1/jobs") ? 1 : 0]
        );
        await app.StartAsync();
        return app;
    }

    /// <summary>Runs the tool against the first silo, unless the arguments name another.</summary>
    public async Task<ToolRun> RunAsync(string[] arguments, string input = "")
    {
        string[] url = arguments.Contains("--url") ? [] : ["--url", Url(0)];
        string[] token = arguments.Contains("--token") ? [] : ["--token", Token];
        using var output = new StringWriter();
        using var errors = new StringWriter();
        var code = await CommandLine
            .RunAsync([.. arguments, .. url, .. token], new StringReader(input), output, errors)
            .WaitAsync(TimeSpan.FromSeconds(90));
        return new ToolRun(code, output.ToString(), errors.ToString());
    }

    /// <summary>Runs a command line, and checks its exit code and a text that it prints.</summary>
    public async Task<ToolRun> ExpectAsync(string line, int code = 0, string text = "", string input = "")
    {
        var run = await RunAsync(line.Split(' '), input);
        Assert.True(
            run.Code == code && (run.Output + run.Errors).Contains(text, StringComparison.Ordinal),
            $"{line}: {run}"
        );
        return run;
    }

    public async ValueTask DisposeAsync()
    {
        await Silos.StopTogetherAsync([.. Silos.Running]);
        await Silos.DisposeAsync();
        _directory.Dispose();
    }
}

internal sealed record ToolRun(int Code, string Output, string Errors)
{
    public JsonNode Json => JsonNode.Parse(Output)!;

    public override string ToString() => $"exit code {Code}\n{Output}\n{Errors}";
}

public interface IBasketGrain : IGrainWithStringKey
{
    Task AddAsync(string item);

    Task<int> CountAsync();
}

public interface ITillGrain : IGrainWithIntegerKey
{
    Task SetAsync(long cents);
}

[GenerateSerializer]
public sealed class Basket
{
    [Id(1)]
    private int _changes;

    [Id(0)]
    public List<string> Items { get; } = [];

    [Id(2)]
    public ITillGrain? Till { get; set; }

    public int Touch() => ++_changes;
}

[GrainType("basket")]
public sealed class BasketGrain([PersistentState("contents", "shop")] IPersistentState<Basket> basket)
    : Grain,
        IBasketGrain
{
    public Task<int> CountAsync() => Task.FromResult(basket.State.Items.Count);

    public Task AddAsync(string item)
    {
        basket.State.Items.Add(item);
        basket.State.Till = GrainFactory.GetGrain<ITillGrain>(42);
        basket.State.Touch();
        return basket.WriteStateAsync();
    }
}

[GrainType("till")]
[Orleans.Providers.StorageProvider(ProviderName = "shop")]
public sealed class TillGrain : Grain<long>, ITillGrain
{
    public Task SetAsync(long cents)
    {
        State = cents;
        return WriteStateAsync();
    }
}
