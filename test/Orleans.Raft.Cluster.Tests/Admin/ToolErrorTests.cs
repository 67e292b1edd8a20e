using System.IO.Compression;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>What the tool says before it reaches a cluster. The address is that of a closed port of this machine.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class ToolErrorTests
{
    [Theory]
    [InlineData("backup create --to ftp://user:secret@bucket/shop")]
    [InlineData("backup download b --to gs://bucket")]
    [InlineData("backup list --from file:///backups")]
    [InlineData("backup verify gs://bucket/b")]
    [InlineData("restore b --from nas:/backups")]
    [InlineData("state get till 1 --from gs://bucket/b")]
    [InlineData("state put till 1 --etag none --file s3://bucket/b")]
    [InlineData("state export --to s3://bucket/all.jsonl")]
    [InlineData("debug zip s3://bucket/report.zip")]
    [InlineData("debug zip --directory s3://bucket/s1")]
    [InlineData("inspect status s3://user:secret@bucket/s1")]
    [InlineData("inspect dump s3://bucket/s1 shop/0 --json")]
    [InlineData("recover --from-survivor s1 --from-survivor s3://user:secret@bucket/s2")]
    public async Task A_url_is_rejected_wherever_a_path_is_taken(string line)
    {
        var run = await RunAsync(line);
        Assert.True(
            run.Code == ExitCode.Misused && run.Errors.Contains("is a URL", StringComparison.Ordinal),
            $"{run}"
        );
        Assert.DoesNotContain("secret", run.Errors, StringComparison.Ordinal);
    }

    // Each is rejected before a client is made, so no variable of this process matters.
    [Theory]
    [InlineData("backup create --to s3://user:secret@bucket/shop", "The bucket needs a name")]
    [InlineData("backup create --to AccountName=a;AccountKey=secret", "belongs in the variable")]
    [InlineData("restore AccountName=a;AccountKey=a/secret", "belongs in the variable")]
    [InlineData("backup delete http://127.0.0.1:1/account/backups/b?sig=secret", "the name is a URL")]
    [InlineData("backup download http://127.0.0.1:1/account/backups/b?sig=secret --to .", "the name is a URL")]
    [InlineData(
        "backup verify b --from . --key-file 2027=secretAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
        "takes the path"
    )]
    [InlineData("backup list --from s3://", "The bucket needs a name")]
    [InlineData("backup verify s3://bucket", "does not end with a backup's name")]
    [InlineData("backup list --from http://127.0.0.1:1/account?sig=secret", "The container needs a name")]
    [InlineData("backup list --from http://user:secret@127.0.0.1:1/account/backups", "is not an address")]
    [InlineData("backup list --from http://127.0.0.1:1/account/backups/a//b?sig=secret", "The prefix is not")]
    [InlineData("restore http://127.0.0.1:1/account/backups/b?sig=secret --from .", "give either")]
    public async Task A_mistake_in_the_address_of_a_store_is_reported_without_its_secret(string line, string text)
    {
        var run = await RunAsync(line);
        Assert.True(run.Code == ExitCode.Misused && run.Errors.Contains(text, StringComparison.Ordinal), $"{run}");
        Assert.DoesNotContain("secret", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public void A_url_is_no_backup_directory() =>
        Assert.Throws<ArgumentException>(() => new RaftBackupDirectory("s3://bucket/shop"));

    [Theory]
    [InlineData("stauts", 64, "there is no command")]
    [InlineData("state", 64, "say what to do")]
    [InlineData("state list --limit many", 64, "many")]
    [InlineData("state get till", 64, "give a grain type and a key")]
    [InlineData("inspect status", 64, "Required argument 'DIR' missing")]
    [InlineData("inspect dump no-such-directory shop/0", 3, "no-such-directory")]
    [InlineData("recover --no-such-option", 64, "recover")]
    [InlineData("backup verify ./no-such/backup", 1, "There is no backup")]
    [InlineData("status", 3, "does not answer")]
    public async Task Under_json_every_error_is_json(string line, int code, string text)
    {
        var run = await RunAsync($"{line} --json");
        Assert.Equal((code, code, "failed"), (run.Code, run.Json.Number("exitCode"), run.Json.Text("outcome")));
        Assert.Contains(text, run.Json.Text("error"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(
        "in https://me:pw@files.example/b?sv=1&sig=abc today",
        "in https://(hidden)@files.example/b?(hidden) today"
    )]
    [InlineData("AccountName=a;AccountKey=ab/c==;x", "AccountName=a;AccountKey=(hidden);x")]
    [InlineData("the-token-itself", "(hidden)")]
    public void A_report_hides_credentials(string text, string expected) =>
        Assert.Equal(expected, DebugCommand.Scrub(text, "the-token-itself"));

    [Fact]
    public async Task Without_a_running_silo_a_report_is_made_from_the_directories()
    {
        using var directory = new TemporaryDirectory();
        var file = Path.Combine(directory.Path, "report.zip");
        var refused = await RunAsync($"debug zip {file}");
        Assert.Contains("add --directory", refused.Errors, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(directory.Path));

        var data = Directory.CreateDirectory(Path.Combine(directory.Path, "s1")).FullName;
        Assert.Equal(0, (await RunAsync($"debug zip {file} --directory {data}")).Code);
        await using var zip = await ZipFile.OpenReadAsync(file);
        Assert.NotNull(zip.GetEntry("directory-1/inspect.txt"));
        Assert.NotNull(zip.GetEntry("console-1/status.failed.txt"));
    }

    private static async Task<ToolRun> RunAsync(string line)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        var words = line.Split(' ');
        string[] arguments = words is ["inspect" or "recover", ..]
            ? words
            : [.. words, "--url", $"http://127.0.0.1:{SiloSet.FreePorts(1)[0]}"];
        return new(await CommandLine.RunAsync(arguments, TextReader.Null, output, errors), $"{output}", $"{errors}");
    }
}
