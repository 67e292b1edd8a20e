using System.Runtime.Versioning;
using System.Text.RegularExpressions;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Security;

/// <summary>What other users of a machine can read, and can put in a silo's way.</summary>
[Trait("Pace", "Light")]
[UnsupportedOSPlatform("windows")]
public sealed partial class LocalFileTests
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    // The loader of glibc then names each file that it is asked for.
    private static readonly KeyValuePair<string, string>[] ShowLoads = [new("LD_DEBUG", "files")];

    [Fact]
    public async Task A_silo_and_the_tool_ignore_a_RocksDB_in_their_current_directory_and_keep_that_directory()
    {
        using var current = new TemporaryDirectory();
        await File.WriteAllTextAsync(Path.Join(current.Path, "librocksdb.so"), "not a library");

        await RunSiloAsync(current.Path);
        var inspect = Programs.Command(Programs.Tool, "inspect status raft-data/silo", ShowLoads, current.Path);
        AssertOwnLibrary(Programs.Tool, await Child.RunAsync(inspect));
    }

    // Kubernetes gives the root of a volume such a mode for fsGroup.
    [Fact]
    public async Task In_an_empty_volume_that_is_open_to_all_the_data_is_in_folders_of_the_owner()
    {
        using var current = new TemporaryDirectory();
        var volume = Directory.CreateDirectory(Path.Join(current.Path, "raft-data", "silo"));
        var mode = volume.UnixFileMode = (UnixFileMode)Convert.ToInt32("2775", 8);

        Assert.DoesNotContain("Every user", await RunSiloAsync(current.Path), StringComparison.Ordinal);
        Assert.Equal(mode, File.GetUnixFileMode(volume.FullName));
        Assert.Equal(
            ["ballast", "identity", "lock", "ports"],
            volume.GetFiles().Select(static one => one.Name).Order(StringComparer.Ordinal)
        );
        Assert.NotEmpty(volume.GetDirectories());
        Assert.All(volume.GetDirectories(), static folder =>
            Assert.Equal(OwnerOnly, folder.UnixFileMode & ~UnixFileMode.SetGroup)
        );
    }

    private static async Task<string> RunSiloAsync(string folder)
    {
        var ports = LoopbackPorts.Take(2);
        await using var silo = new Child(
            Programs.Command(SiloPrograms.Clustering, $"lone {ports[0]} {ports[1]}", ShowLoads, folder)
        );
        Assert.Equal("silo 1", await silo.WaitForAsync(static _ => true));
        await silo.StopAsync();
        AssertOwnLibrary(SiloPrograms.Clustering, silo.Output);
        return silo.Output;
    }

    private static void AssertOwnLibrary(string program, string printed)
    {
        var asked = Library().Matches(printed).Select(static match => match.Groups[1].Value).ToArray();
        Assert.NotEmpty(asked);
        Assert.All(asked, path => Assert.StartsWith(Path.GetDirectoryName(program)!, path, StringComparison.Ordinal));
    }

    [GeneratedRegex(@"file=(\S*librocksdb\S*)")]
    private static partial Regex Library();
}
