using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Orleans.Raft.Storage.Engine;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Resources;

/// <summary>Sizes that the user leaves open follow the volume and the memory.</summary>
public sealed class EngineSizesTests
{
    private const long MiB = 1 << 20;
    private const long GiB = 1 << 30;

    [Theory]
    [InlineData(4 * GiB, 2 * GiB, "64 64 64 128 16")]
    [InlineData(long.MaxValue, 2 * GiB, "64 64 64 128 16")]
    [InlineData(100 * GiB, 8 * GiB, "64 64 64 256 32")]
    [InlineData(100 * GiB, 256 * GiB, "64 64 64 1024 64")]
    [InlineData(GiB, 2 * GiB, "16 64 64 128 8")]
    [InlineData(256 * MiB, 384 * MiB, "4 12 12 24 2")]
    [InlineData(MiB, MiB, "1 4 2 8 1")]
    public void Defaults_follow_volume_and_memory(long volume, long memory, string mebibytes) =>
        Assert.Equal(mebibytes, Describe(EngineSizes.Fit(new RaftEngineOptions(), volume, memory, isSmall: false)));

    [Theory]
    [InlineData("Max open files            1024                 4096                 files", 512)]
    [InlineData("Max open files            65536                65536                files", 8192)]
    [InlineData("Max open files            1073741816           1073741816           files", 16_384)]
    [InlineData("Max processes             65536                65536                processes", 512)]
    public void Open_table_files_follow_the_limit_of_the_process(string line, int files) =>
        Assert.Equal(
            files,
            OpenFiles.For(["Limit                     Soft Limit           Hard Limit           Units", line])
        );

    [Fact]
    public void The_membership_table_gets_little_and_may_use_the_reserve()
    {
        var fitted = EngineSizes.Fit(new RaftEngineOptions(), 100 * GiB, 16 * GiB, isSmall: true);
        Assert.Equal(("4 4 4 8 2", MiB), (Describe(fitted), fitted.ReserveBytes));
    }

    [Fact]
    public void Values_that_are_set_win_even_if_they_equal_the_defaults()
    {
        var options = new RaftEngineOptions
        {
            SegmentBytes = RaftEngineOptions.DefaultSegmentBytes,
            MaxQueuedBytes = RaftEngineOptions.DefaultMaxQueuedBytes,
            CacheBytes = 0,
            StateWriteBufferBytes = 32 * MiB,
        };
        options.Validate();
        Assert.Equal("64 64 0 128 32", Describe(EngineSizes.Fit(options, 256 * MiB, 384 * MiB, isSmall: false)));
    }

    [Fact]
    public void Binding_a_section_sets_only_the_keys_that_it_has()
    {
        var options = new RaftEngineOptions();
        var section = new ConfigurationBuilder()
            .AddInMemoryCollection([new("CacheBytes", $"{RaftEngineOptions.DefaultCacheBytes}")])
            .Build();
        section.Bind(options);
        section.Bind(options);
        options.SegmentBytes = RaftEngineOptions.DefaultSegmentBytes;
        Assert.Equal("64 12 64 24 2", Describe(EngineSizes.Fit(options, 256 * MiB, 384 * MiB, isSmall: false)));
    }

    private static string Describe(RaftEngineOptions options)
    {
        options.Validate();
        long[] sizes =
        [
            options.SegmentBytes,
            options.MaxQueuedBytes,
            options.CacheBytes,
            options.StateMemoryBytes,
            options.StateWriteBufferBytes,
        ];
        return string.Join(' ', sizes.Select(static size => size / MiB));
    }
}
