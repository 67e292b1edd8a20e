using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Raft.Admin;
using Orleans.Raft.Cluster.Tests.Deploy;
using Orleans.Raft.Cluster.Tests.Page;
using Orleans.Raft.Tool;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Core;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>An operator follows what the status, the alerts and the console say about stuck deliveries.</summary>
public sealed class StreamOperatorTests(StreamOperatorTests.Scene fixture) : IClassFixture<StreamOperatorTests.Scene>
{
    private const string Enter = "\uE007";
    private const string Markup = "<img src=x onerror=\"document.title='run'\">";

    private static (string Query, string Text) StallAlert =>
        Queries.OfStreams.Single(one => one.Query.Contains("stalled", StringComparison.Ordinal));

    private AdminScene Admin => fixture.Admin;

    [Theory]
    [InlineData("park")]
    [InlineData("skip")]
    [Trait("Remedy", "event-stuck: stream show")]
    [Trait("Remedy", "event-stuck: stream park")]
    [Trait("Remedy", "event-stuck: stream skip")]
    [Trait("Remedy", "deliveries-stuck: stream failing")]
    [Trait("Remedy", "dead-letters: stream letters")]
    [Trait("Remedy", "dead-letters: stream republish")]
    public async Task An_event_that_its_handler_rejects_is_named_shown_and_set_aside(string verb)
    {
        await PublishAsync("ledger", verb, "bad", "good");

        // A first delivery that is slow counts as stuck, too, before the handler has rejected it.
        var problem = await ProblemAsync("event-stuck", "Not bad.");
        Assert.Matches(
            $@"ledger/{verb} of 'events' to ledger/{verb} .* token \d+\.0 .*FormatException: Not bad\.",
            problem.Text("message")
        );
        await Admin.ExpectAsync("stream list", 0, "Failing deliveries: 1");
        await Admin.ExpectAsync("stream failing", 0, "Not bad.");
        Assert.Contains($"stream=\"ledger/{verb}\"", await ScrapeAsync(), StringComparison.Ordinal);
        Assert.DoesNotContain(
            "ledger/",
            await GetAsync(0, "status") + await GetAsync(0, "diagnostics"),
            StringComparison.Ordinal
        );
        await FollowAsync(problem, "show", "\"bad\"");
        var id = (await Admin.ExpectAsync("stream failing --json")).Json.Items("failing").Single().Text("id");
        await Admin.ExpectAsync($"stream unsubscribe {id} --yes", 1, "is implicit");
        await Admin.ExpectAsync($"stream {verb} {id} --token {AdminScene.ViewToken}", 3, input: "yes");

        await FollowAsync(problem, verb, "continues");
        await ExpectAsync(verb, "good");
        await BecomeHealthyAsync();
        await Admin.ExpectAsync("stream letters", 0, verb == "park" ? id : "There are no dead letters");
        fixture.Ledgers.Tolerant[verb] = true;
        await Admin.ExpectAsync("stream republish --all --yes", 0, verb == "park" ? ": 1." : ": 0.");
        await PublishAsync("ledger", verb, "last");
        await ExpectAsync(verb, verb == "park" ? ["good", "bad", "last"] : ["good", "last"]);
    }

    [Fact]
    public async Task A_subscriber_is_also_named_by_the_key_that_its_program_wrote()
    {
        const string Stream = "--namespace old --key tills";
        await SubscribeAsync("tills", Admin.Grains.GetGrain<ITillGrain>(66).GetGrainId());
        await Admin.ExpectAsync($"stream subscriptions {Stream}", 0, "till/66 (stored as 42)");
        var listed = (await Admin.ExpectAsync($"stream subscriptions {Stream} --json"))
            .Json.Items("subscriptions")
            .Single();
        Assert.Equal("till/42", listed.Text("subscriber"));
        await Admin.ExpectAsync($"stream unsubscribe {listed.Text("id")} {Stream} --yes", 0, "removed");
    }

    [Fact]
    [Trait("Remedy", "subscription-stuck: stream show")]
    [Trait("Remedy", "subscription-stuck: stream park")]
    [Trait("Remedy", "subscription-stuck: stream skip")]
    [Trait("Remedy", "subscription-stuck: stream unsubscribe")]
    [Trait("Remedy", "subscriber-unreachable: stream unsubscribe")]
    [Trait("Remedy", "dead-letters: stream purge")]
    public async Task The_subscription_of_a_grain_class_that_was_removed_is_listed_and_removed()
    {
        await SubscribeRemovedAsync("silent");
        await FollowAsync(await ProblemAsync("subscriber-unreachable", "old/silent"), "unsubscribe", "removed");

        await SubscribeRemovedAsync("busy");
        await PublishAsync("old", "busy", "one", "two", "three");
        var problem = await ProblemAsync("subscription-stuck", "old/busy");
        await Admin.ExpectAsync("stream subscriptions --namespace old --key busy", 0, "removed/busy");
        foreach (var (text, verb) in new[] { ("one", "park"), ("two", "skip") })
        {
            await FollowAsync(problem, "show", text);
            await FollowAsync(problem, verb, "continues");
            problem = await ProblemAsync("subscription-stuck", "old/busy", except: problem);
        }

        await FollowAsync(problem, "unsubscribe", "removed");
        await BecomeHealthyAsync();
        await Admin.ExpectAsync("stream subscriptions --namespace old --key busy", 0, "has no subscription");
        await Admin.ExpectAsync("stream purge --all", 1, "Not confirmed");
        await Admin.ExpectAsync("stream purge --all --yes", 0, "deleted for good: 1");
        await Admin.ExpectAsync("stream show 1.2.3", 1, "is not the id");
    }

    [Fact]
    [Trait("Remedy", "queues-full: stream list")]
    [Trait("Remedy", "subscribers-lag: stream list")]
    [Trait("Remedy", "outbox-pending: stream list")]
    public async Task A_queue_that_undelivered_events_fill_is_named_and_each_alert_has_its_metric()
    {
        await PublishAsync("ledger", "full", [.. Enumerable.Repeat("bad".PadRight(1000), 14)]);
        var problem = await ProblemAsync("queues-full", "orleans-streams-events/0");

        // The size counts at once, but the stream is named only from the queue's next checkpoint on.
        await Until.AsyncTrue(
            () => FollowAsync(problem, "list", "furthest behind"),
            run => run.Output.Contains("ledger/full", StringComparison.Ordinal)
        );
        await ProblemAsync("event-stuck", "ledger/full");

        // The queue has no room for this event, which therefore waits in its outbox.
        await Admin.Grains.GetGrain<ITellerGrain>("full").PayAsync("paid".PadRight(4000));
        await Until.AsyncTrue(ScrapeAsync, text => Regex.IsMatch(text, @"outbox_pending\{.*""shop""\} 1\n"));
        await Admin.ExpectAsync("stream list", 0, "ledger/full");
        var queries = new Queries("orleans-raft", await ScrapeAsync());
        Assert.Equal(6, Queries.OfStreams.Length);
        Assert.Empty(
            Queries.OfStreams.Except([StallAlert]).SelectMany(one => queries.FindUnknown(one.Query, one.Text))
        );

        fixture.Ledgers.Tolerant["full"] = true;
        await Until.AsyncTrue(() => Task.FromResult(fixture.Ledgers.Of("full").Count), count => count == 15);
        await BecomeHealthyAsync();
    }

    [Fact]
    [Trait("Remedy", "queue-stalled: status")]
    public async Task A_queue_that_cannot_register_for_a_stream_is_named_once_with_that_stream_and_the_error()
    {
        LimitSubscriptions(1);
        try
        {
            await PublishAsync("ledger", "stalled", "one");
            await ProblemAsync("queue-stalled", "MaxStateSize = 1.");
            Assert.Single(await ProblemsAsync(), one => one.Text("kind") == "queue-stalled");
            Assert.Contains("ledger/stalled", (await Admin.RunAsync(["status"])).Output, StringComparison.Ordinal);
            var metrics = await ScrapeAsync();
            Assert.Matches(@"stream_stalled\{.*stream=""ledger/stalled""", metrics);
            Assert.Empty(new Queries("orleans-raft", metrics).FindUnknown(StallAlert.Query, StallAlert.Text));
            var viewed = await GetAsync(0, "status") + await GetAsync(0, "diagnostics");
            Assert.Contains("makes no progress", viewed, StringComparison.Ordinal);
            Assert.DoesNotContain("ledger/", viewed, StringComparison.Ordinal);
        }
        finally
        {
            LimitSubscriptions(new RaftGrainStorageOptions().MaxStateSize);
        }

        await ExpectAsync("stalled", "one");
        await BecomeHealthyAsync();

        void LimitSubscriptions(int bytes)
        {
            for (var silo = 0; silo < 3; silo++)
            {
                var options = Admin.Silos[silo].GetRequiredService<IOptionsMonitor<RaftGrainStorageOptions>>();
                options.Get("PubSubStore").MaxStateSize = bytes;
            }
        }
    }

    [Fact]
    public async Task Streams_are_listed_with_their_latest_events_and_the_lag_of_each_subscriber()
    {
        const string Stream = "--namespace ledger --key browsed";
        await Admin.Grains.GetGrain<IAuditorGrain>("browsed").FollowAsync();
        await PublishAsync("ledger", "browsed", "first", "bad", "third", "fourth");
        await PublishAsync("unread", "browsed", "only");
        await Until.AsyncTrue(
            async () => (await Admin.ExpectAsync($"stream subscriptions {Stream} --url {Admin.Url(2)}")).Output,
            static list => Regex.IsMatch(list, "implicit +3 +ledger") && Regex.IsMatch(list, "explicit +0 +auditor")
        );
        await Until.AsyncTrue(
            async () => (await Admin.ExpectAsync("stream retained")).Output,
            static list =>
                Regex.IsMatch(list, "ledger +browsed +0 +4 +3") && Regex.IsMatch(list, "unread +browsed +0 +1 +0")
        );
        var next = (await Admin.ExpectAsync("stream retained --limit 1 --json")).Json.Text("next");
        var all = (await Admin.ExpectAsync("stream retained --json")).Json.Items("retained");
        var rest = JsonNode
            .Parse(await GetAsync(0, $"streams/retained?after={next}", AdminScene.Token))
            .Items("retained");
        Assert.Equal(
            all.Skip(1).Select(static one => one.Text("stream")),
            rest.Select(static one => one.Text("stream"))
        );
        var recent = await Admin.ExpectAsync($"stream recent {Stream} --limit 2", 0, "has older events too");
        Assert.Matches(@"^.*""fourth"".*\n.*""third"".*\n$", recent.Output.ReplaceLineEndings("\n"));
        await Admin.ExpectAsync("stream recent --namespace ledger --key unused", 0, "no retained event");

        fixture.Ledgers.Tolerant["browsed"] = true;
        await ExpectAsync("browsed", "first", "bad", "third", "fourth");
        await BecomeHealthyAsync();
    }

    [SkippableFact]
    public async Task The_console_shows_parks_and_republishes_an_event_and_removes_a_subscription()
    {
        await using var browser = await Browser.StartAsync();
        await PublishAsync("ledger", Markup, "bad" + Markup, "good");
        await ProblemAsync("event-stuck", "ledger/<img");
        await browser.OpenAsync(new Uri(Admin.Url(1) + "/#/streams"));
        await WaitAsync("main", "requires a token");
        await browser.TypeAsync("#token", AdminScene.Token + Enter);
        await WaitAsync("main", $"Not bad{Markup}");
        await ConsoleTests.KeepAsync(browser, "console-streams.png");
        await browser.PressAsync("a[href*='id=']", Enter);
        await WaitAsync("pre", "bad<img");
        await ConsoleTests.KeepAsync(browser, "console-stream-event.png");
        await ConfirmAsync("main button.plain", "primary");
        await ExpectAsync(Markup, "good");
        await WaitAsync("main", "Dead letters");
        await BecomeHealthyAsync();
        await browser.EvaluateAsync("document.querySelector('.heading button').click()");
        await Until.AsyncTrue(
            () => browser.TextAsync("main"),
            text => !text.Contains("Failing deliveries", StringComparison.Ordinal)
        );

        // What is typed stays when the card above it goes.
        await browser.TypeAsync("input[name=namespace]", "old");
        fixture.Ledgers.Tolerant[Markup] = true;
        await ConfirmAsync("tbody button.plain", "primary");
        await ExpectAsync(Markup, "good", "bad" + Markup);
        await Until.AsyncTrue(
            () => browser.TextAsync("main"),
            text => !text.Contains("Dead letters", StringComparison.Ordinal)
        );
        var typed = await browser.EvaluateAsync("return document.querySelector('input[name=namespace]').value");
        Assert.Equal("old", (string?)typed);

        await SubscribeRemovedAsync("console");
        await browser.TypeAsync("input[name=key]", "console" + Enter);
        await WaitAsync("main", "Explicit");
        await ConfirmAsync("tbody button.risky", "danger");
        await WaitAsync("main", "has no subscription");
        await BecomeHealthyAsync();
        Assert.All(await browser.ConsoleErrorsAsync(), error =>
            Assert.Contains("401", error, StringComparison.Ordinal)
        );

        Task WaitAsync(string selector, string text) =>
            Until.AsyncTrue(() => browser.TextAsync(selector), found => found.Contains(text, StringComparison.Ordinal));

        async Task ConfirmAsync(string button, string kind)
        {
            await browser.PressAsync(button, Enter);
            Assert.Equal(
                0,
                (int)(await browser.EvaluateAsync("return document.querySelectorAll('main img, dialog img').length"))!
            );
            await browser.PressAsync($"dialog button.{kind}", Enter);
            await Until.AsyncTrue(
                async () => (bool)(await browser.EvaluateAsync("return document.querySelector('dialog').open"))!,
                isOpen => !isOpen
            );
        }
    }

    private async Task PublishAsync(string space, string key, params string[] events)
    {
        var provider = Admin.Silos[0].GetRequiredService<IClusterClient>().GetStreamProvider("events");
        foreach (var one in events)
        {
            await provider.GetStream<string>(space, key).OnNextAsync(one);
        }
    }

    private Task SubscribeRemovedAsync(string key) => SubscribeAsync(key, GrainId.Create("removed", key));

    private Task SubscribeAsync(string key, GrainId subscriber) =>
        Admin
            .Silos[0]
            .GetRequiredService<IStreamSubscriptionManagerAdmin>()
            .GetStreamSubscriptionManager(StreamSubscriptionManagerType.ExplicitSubscribeOnly)
            .AddSubscription("events", StreamId.Create("old", key), (GrainReference)Admin.Grains.GetGrain(subscriber));

    private Task ExpectAsync(string key, params string[] events) =>
        Until.AsyncTrue(
            () => Task.FromResult(string.Join(' ', fixture.Ledgers.Of(key))),
            got => got == string.Join(' ', events)
        );

    private async Task<JsonNode[]> ProblemsAsync() =>
        (await Admin.RunAsync(["status", "--json"])).Json.Items("problems");

    private async Task<JsonNode> ProblemAsync(string kind, string text, JsonNode? except = null) =>
        (
            await Until.AsyncTrue(
                async () =>
                    Array.Find(await ProblemsAsync(), one =>
                        one.Text("kind") == kind
                        && one.Text("message").Contains(text, StringComparison.Ordinal)
                        && one.Text("remedy") != except?.Text("remedy")
                    ),
                found => found is not null
            )
        )!;

    private Task BecomeHealthyAsync() =>
        Until.AsyncTrue(
            async () => string.Concat((await ProblemsAsync()).Select(one => one.Text("message"))),
            text => text.Length == 0
        );

    // Runs a command of a remedy as it is printed.
    private Task<ToolRun> FollowAsync(JsonNode problem, string verb, string text) =>
        Admin.ExpectAsync(
            problem
                .Items("commands")
                .Select(one => $"{one}"["orleans-raft ".Length..])
                .Single(one => one.Split(' ')[1] == verb),
            0,
            text,
            input: "yes"
        );

    private async Task<string> ScrapeAsync() =>
        string.Concat(await Task.WhenAll(Enumerable.Range(0, 3).Select(silo => GetAsync(silo, "metrics"))));

    private async Task<string> GetAsync(int silo, string route, string token = AdminScene.ViewToken)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        http.DefaultRequestHeaders.Authorization = new("Bearer", token);
        return await http.GetStringAsync(new Uri($"{Admin.Url(silo)}/api/v1/{route}"));
    }

    public sealed class Scene : IAsyncLifetime
    {
        public Scene() =>
            Admin = new AdminScene(silos: 3, founders: 3, groups: 1, (orleans, _) =>
                orleans
                    .AddRaftStreams(
                        "events",
                        options =>
                            (options.Groups, options.StuckAfter, options.MaxQueueBytes) = (
                                1,
                                TimeSpan.FromSeconds(1),
                                16 << 10
                            ),
                        stream =>
                            stream.ConfigurePullingAgent(agent =>
                                agent.Configure(options => options.MaxEventDeliveryTime = TimeSpan.FromSeconds(1))
                            )
                    )
                    .AddRaftGrainStorage("PubSubStore", storage => storage.Groups = 1)
                    .Services.AddSingleton(Ledgers)
            );

        public Ledgers Ledgers { get; } = new();

        internal AdminScene Admin { get; }

        public Task InitializeAsync() => Admin.StartAsync(0, 1, 2);

        public async Task DisposeAsync() => await Admin.DisposeAsync();
    }
}

/// <summary>What each <see cref="LedgerGrain"/> has taken.</summary>
public sealed class Ledgers
{
    private readonly ConcurrentDictionary<string, ConcurrentQueue<string>> _taken = new();

    /// <summary>The keys of those that no longer reject events.</summary>
    public ConcurrentDictionary<string, bool> Tolerant { get; } = new();

    public ConcurrentQueue<string> Of(string key) => _taken.GetOrAdd(key, static _ => new());
}

/// <summary>Rejects the events that begin with "bad".</summary>
[GrainType("ledger"), ImplicitStreamSubscription("ledger")]
public sealed class LedgerGrain(Ledgers ledgers) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory
            .Create<string>()
            .ResumeAsync(
                (text, _) =>
                {
                    var key = this.GetPrimaryKeyString();
                    if (text.StartsWith("bad", StringComparison.Ordinal) && !ledgers.Tolerant.ContainsKey(key))
                    {
                        throw new FormatException($"Not {text.TrimEnd()}.");
                    }

                    ledgers.Of(key).Enqueue(text);
                    return Task.CompletedTask;
                }
            );
}

public interface IAuditorGrain : IGrainWithStringKey
{
    Task FollowAsync();
}

/// <summary>Takes all events of the ledger with its key.</summary>
public sealed class AuditorGrain : Grain, IAuditorGrain
{
    public Task FollowAsync() =>
        this.GetStreamProvider("events")
            .GetStream<string>("ledger", this.GetPrimaryKeyString())
            .SubscribeAsync(static (_, _) => Task.CompletedTask);
}

public interface ITellerGrain : IGrainWithStringKey
{
    Task PayAsync(string text);
}

/// <summary>Publishes to the ledger with its key, through an outbox.</summary>
public sealed class TellerGrain(
    [PersistentState("teller", "shop")] IPersistentState<int> paid,
    [RaftOutbox("teller", "shop")] IRaftOutbox outbox
) : Grain, ITellerGrain
{
    public Task PayAsync(string text)
    {
        outbox.Add(this.GetStreamProvider("events").GetStream<string>("ledger", this.GetPrimaryKeyString()), text);
        paid.State++;
        return paid.WriteStateAsync();
    }
}
