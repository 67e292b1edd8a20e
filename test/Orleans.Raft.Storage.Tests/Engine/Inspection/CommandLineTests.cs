using System.Reflection;
using Orleans.Raft.Tool;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Inspection;

/// <summary>
/// The command line of <c>orleans-raft</c>: help, mistakes, and the samples that had its commands before.
/// </summary>
public sealed class CommandLineTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("--help", "orleans-raft recover ...")]
    [InlineData("inspect --help", "orleans-raft inspect dump DIR [GROUP]")]
    [InlineData("help inspect", "orleans-raft inspect dump DIR [GROUP]")]
    [InlineData("recover --from-survivor -h", "--service SERVICE_ID")]
    [InlineData("silo remove --help", "--successor")]
    [InlineData("help group", "transfer")]
    [InlineData("--version", "0.8.0")]
    public async Task Help_and_version_go_to_the_output_and_are_no_error(string line, string expected)
    {
        var (code, output, errors) = await RunAsync(line.Split(' '));
        Assert.Equal((0, ""), (code, errors));
        Assert.Contains(expected, output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "orleans-raft inspect --help")]
    [InlineData("repair raft-data/s1", "orleans-raft: there is no command 'repair', only ")]
    [InlineData("status", "Give the console's address with --url")]
    [InlineData("status --url localhost:8080", "is not an address such as")]
    [InlineData("silo", "orleans-raft silo: say what to do: list, add")]
    [InlineData("silo add", "orleans-raft silo add: Required argument 'silo' missing")]
    [InlineData("group show orders", "'orders' is not a group")]
    [InlineData("group move orders/1 --from s1", "'--to' is required")]
    [InlineData("state list --limit many", "'many'")]
    [InlineData("inspect", "orleans-raft inspect: say what to do")]
    [InlineData("inspect repair raft-data/s1", "there is no command 'repair', only status, check or dump.")]
    [InlineData("inspect check", "inspect check: Required argument 'DIR' missing")]
    [InlineData("inspect status raft-data s1", "argument 's1'")]
    [InlineData("inspect dump raft-data/s1 orders", "'orders' is not a group")]
    [InlineData("recover", "--from-survivor must be given.")]
    [InlineData("recover --silo s1 --service x", "orleans-raft recover: --from-survivor must be given.")]
    [InlineData("recover --silo --service x", "--silo has no value.")]
    [InlineData("recover --silo s1 --silo s2", "--silo is given twice.")]
    [InlineData("recover --from s1", "there is no option '--from'.")]
    public async Task A_wrong_command_line_is_code_64_and_says_what_is_wrong_and_where_help_is(
        string line,
        string expected
    )
    {
        var (code, output, errors) = await RunAsync(line.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.Equal((64, ""), (code, output));
        Assert.Contains(expected, errors, StringComparison.Ordinal);
        Assert.Contains("--help", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recovering_from_what_is_no_data_directory_is_refused_and_makes_none_of_it()
    {
        var (code, _, errors) = await RecoverAsync(_directory.Path, "silo-1");
        Assert.Equal(1, code);
        Assert.Contains($"{_directory.Path}: not a data directory", errors, StringComparison.Ordinal);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_directory.Path));

        (code, _, errors) = await RecoverAsync(Path.Combine(_directory.Path, "s9"), "silo-1");
        Assert.Equal(1, code);
        Assert.Contains("s9: no such directory", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recovering_from_a_voters_folder_is_refused()
    {
        var folder = Path.Combine(_directory.Path, "clustering");
        var engine = new Storage.Engine.StorageEngine(EngineDirectory.Options);
        await (await engine.OpenAsync(EngineDirectory.Settings(folder), default)).DisposeAsync();
        var (code, _, errors) = await RecoverAsync(folder + Path.DirectorySeparatorChar, "silo-1");
        Assert.Equal(1, code);
        Assert.Contains("holds the membership table", errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Recovering_under_another_silos_name_is_refused_and_says_whose_directory_it_is()
    {
        await EngineDirectory.MakeAsync(_directory.Path);
        var (code, _, errors) = await RecoverAsync(_directory.Path, "silo-2");
        Assert.Equal(1, code);
        Assert.Contains("belongs to silo 'silo-1' of service 'service'", errors, StringComparison.Ordinal);
    }

    private static Task<(int Code, string Output, string Errors)> RecoverAsync(string directory, string silo) =>
        RunAsync("recover", "--from-survivor", directory, "--service", "service", "--silo", silo);

    private static async Task<(int Code, string Output, string Errors)> RunAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var errors = new StringWriter();
        var code = await CommandLine.RunAsync(arguments, TextReader.Null, output, errors);
        return (code, output.ToString(), errors.ToString());
    }
}
