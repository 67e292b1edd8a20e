using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Inspection;

public sealed class MembershipResetTests : IDisposable
{
    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("orleans-raft-");

    public void Dispose() => _root.Delete(recursive: true);

    [Fact]
    public void A_folder_outside_the_data_directory_is_emptied_only_after_a_recovery_and_only_once()
    {
        var (data, folder) = (_root.CreateSubdirectory("data").FullName, _root.CreateSubdirectory("clustering"));
        Assert.Equal(2, CountAfterStart());
        MembershipReset.Ask(data);
        Assert.Equal(0, CountAfterStart());
        Assert.Equal(2, CountAfterStart());

        int CountAfterStart()
        {
            File.WriteAllText(Path.Combine(folder.FullName, "identity"), "");
            File.WriteAllText(Path.Combine(folder.CreateSubdirectory("log").FullName, Segment.NameOf(1)), "");
            MembershipReset.CarryOut(data, folder.FullName);
            return folder.GetFileSystemInfos().Length;
        }
    }
}
