using System.Text.Json;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Admin;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>The tool reads an export from a web server whose listing of five states fails as a test says.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class ExportStreamTests
{
    private const string Cause = "Group shop/1 has no leader.";

    private static readonly string[] Ids = ["a", "b", "c", "d", "e"];

    [Fact]
    public async Task An_export_continues_after_a_failure_that_passes()
    {
        var run = await ExportAsync(
            (context, after) => StreamOf(after.Take(2), fails: after.Length > 2).ExecuteAsync(context)
        );
        Assert.Equal((ExitCode.Done, "abcde"), (run.Code, IdsOf(run)));
    }

    [Fact]
    public async Task An_export_fails_with_the_cause_of_a_failure_that_lasts()
    {
        var run = await ExportAsync((context, after) => StreamOf(after.SkipLast(2), fails: true).ExecuteAsync(context));
        Assert.Equal((ExitCode.Failed, "abc"), (run.Code, IdsOf(run)));
        Assert.Contains(Cause, run.Errors, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", 0, ExitCode.Done, "abcde")]
    [InlineData("{\"id\":", 0, ExitCode.Done, "abcde")]
    [InlineData("", 1, ExitCode.Unreachable, "abcd")]
    public async Task An_answer_that_a_proxy_has_cut_is_not_taken_for_the_end(
        string rest,
        int lost,
        int code,
        string ids
    )
    {
        var run = await ExportAsync(
            (context, after) =>
            {
                if (after.Length == 0)
                {
                    return StreamOf([], fails: false).ExecuteAsync(context);
                }

                var line = after.Length > lost ? $"{{\"id\":\"{after[0]}\"}}\n" : "";
                return Results.Text(line + rest, "application/jsonl").ExecuteAsync(context);
            }
        );
        Assert.Equal((code, ids), (run.Code, IdsOf(run)));
    }

    private static string IdsOf(ToolRun run) =>
        string.Concat(
            run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries)
                .Select(line => JsonNode.Parse(line)!.Text("id"))
        );

    private static ExportStream StreamOf(IEnumerable<string> ids, bool fails)
    {
        return new(States().ToAsyncEnumerable(), TimeProvider.System, CancellationToken.None);

        IEnumerable<StateValueView> States()
        {
            foreach (var id in ids)
            {
                yield return new(new(id, "shop", "till", id, "state"), "", 1, null, JsonElement.Parse("7"), null, null);
            }

            if (fails)
            {
                throw new RaftUnavailableException(Cause);
            }
        }
    }

    // The answer gets the ids after the request's cursor.
    private static async Task<ToolRun> ExportAsync(Func<HttpContext, string[], Task> answer)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddLogging();
        await using var server = builder.Build();
        server.Run(async context =>
        {
            try
            {
                await answer(context, Ids[(Array.IndexOf(Ids, $"{context.Request.Query["after"]}") + 1)..]);
            }
            catch (RaftException exception)
            {
                await AdminProblem.Of(exception, isChange: false).WriteAsync(context.Response);
            }
        });
        await server.StartAsync();
        await using var output = new StringWriter();
        await using var errors = new StringWriter();
        string[] arguments = ["state", "export", "--url", server.Urls.Single(), "--token", AdminScene.Token];
        var code = await CommandLine.RunAsync(arguments, TextReader.Null, output, errors);
        return new(code, $"{output}", $"{errors}");
    }
}
