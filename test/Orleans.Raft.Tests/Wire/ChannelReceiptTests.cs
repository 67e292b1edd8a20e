using CsCheck;
using Orleans.Raft.Wire;
using Xunit;

namespace Orleans.Raft.Tests.Wire;

public sealed class ChannelReceiptTests
{
    [Fact]
    public void A_receipt_covers_what_has_arrived_and_nothing_else_however_late_it_came() =>
        Gen.Int[1, 80]
            .Array[1, 60]
            .Sample(numbers =>
            {
                var receipt = default(ChannelReceipt);
                foreach (var number in numbers)
                {
                    receipt = receipt.With(3, number, 0);
                }

                var highest = numbers.Max();
                for (var number = 1; number <= 100; number++)
                {
                    // One that was within reach when it came may have fallen out of it; none is named that did not
                    // come.
                    Assert.Equal(
                        numbers.Contains(number) && highest - number <= ChannelReceipt.Reach,
                        receipt.Covers(number)
                    );
                }
            });

    [Fact]
    public void A_later_session_begins_with_nothing_and_parts_go_on()
    {
        var receipt = default(ChannelReceipt).With(1, 5, 0).With(1, 0, 9).With(2, 1, 0);
        Assert.Equal(new ChannelReceipt(2, 1, 0, 9), receipt);
        Assert.False(receipt.Covers(5));
    }
}
