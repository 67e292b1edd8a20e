using Xunit;

namespace Orleans.Raft.Tests.Hosting;

public sealed class ProcessorMeterTests
{
    [Theory]
    [InlineData("all processors are busy", 15, 0, null, true)]
    [InlineData("the collector runs", 1, 0.4, null, true)]
    [InlineData("the machine is shared", 0.3, 0, 6.0, true)]
    [InlineData("threads are blocked", 0.1, 0, 0.2, false)]
    [InlineData("half of the processors are busy", 8, 0.05, 2.0, false)]
    public void A_process_is_short_only_if_its_threads_could_run(
        string state,
        double used,
        double collecting,
        double? ready,
        bool isShort
    ) => Assert.True(isShort == ProcessorMeter.IsShort(used, collecting, ready, processors: 16), state);

    [Theory]
    [InlineData("two processors are idle", 14, 0.05, 0.5, true)]
    [InlineData("less than one is idle", 15.5, 0, null, false)]
    [InlineData("the collector runs", 1, 0.4, null, false)]
    [InlineData("the machine may be shared", 0.3, 0, null, false)]
    [InlineData("the machine is shared", 0.6, 0, 0.4, false)]
    public void A_processor_is_spare_only_if_no_thread_waits_for_one(
        string state,
        double used,
        double collecting,
        double? ready,
        bool hasSpare
    ) => Assert.True(hasSpare == ProcessorMeter.HasSpare(used, collecting, ready, processors: 16), state);
}
