using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Faults;

/// <summary>Only a shell expands <c>~</c>; from JSON or an environment variable it arrives as a name.</summary>
public sealed class TildeDirectoryTests
{
    [Fact]
    public async Task A_folder_named_tilde_is_never_made_and_one_that_exists_is_used()
    {
        var folder = Path.Combine(Directory.GetCurrentDirectory(), "~");
        try
        {
            var refusal = await Assert.ThrowsAsync<IOException>(() => OpenAsync("~/silo"));
            Assert.Contains("RaftOptions.DataDirectory", refusal.Message, StringComparison.Ordinal);
            Assert.Contains(folder, refusal.Message, StringComparison.Ordinal);
            Assert.False(Directory.Exists(folder));

            Assert.Equal(await OpenAsync(Path.Combine(folder, "silo")), await OpenAsync("~/silo"));
        }
        finally
        {
            if (Directory.Exists(folder))
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    }

    private static async Task<Guid> OpenAsync(string directory)
    {
        var settings = new LogStoreSettings(directory, "service", "silo");
        await using var log = await new StorageEngine(new RaftEngineOptions()).OpenAsync(settings, default);
        return log.Identity.StoreId;
    }
}
