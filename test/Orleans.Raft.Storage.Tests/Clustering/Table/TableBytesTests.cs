using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>The bytes in <c>golden.txt</c> were written by the 0.1.0 preview, from <see cref="TableValues"/>.</summary>
public sealed class TableBytesTests
{
    private static readonly Dictionary<string, byte[]> Golden = File.ReadLines(
            Path.Combine(AppContext.BaseDirectory, "Clustering/Table/golden.txt")
        )
        .Select(line => line.Split(' '))
        .ToDictionary(parts => parts[0], parts => Convert.FromHexString(parts[1]));

    public static TheoryData<string> Names => [.. TableValues.All.Keys];

    [Theory]
    [MemberData(nameof(Names))]
    public void What_the_first_release_stored_is_read_as_what_it_was(string name)
    {
        var (bytes, again) = TableValues.All[name];
        Assert.Equal(Convert.ToHexString(bytes), Convert.ToHexString(again(Golden[name])));
    }

    // Rows are compared by their bytes.
    [Theory]
    [InlineData("row")]
    [InlineData("voter")]
    public void What_is_compared_by_its_bytes_is_written_as_the_first_release_did(string name) =>
        Assert.Equal(Convert.ToHexString(Golden[name]), Convert.ToHexString(TableValues.All[name].Bytes));
}
