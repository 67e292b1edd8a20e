using Orleans.Raft.Storage.SingleActivation;
using Orleans.Runtime;
using Xunit;

namespace Orleans.Raft.Storage.Tests.SingleActivation;

/// <summary>Releases of Orleans that differ are played by types that stand in for one of its own.</summary>
public sealed class OrleansInternalsTests
{
    private interface IChanged
    {
        ValueTask<bool> DeregisterAsync(GrainAddress address, MembershipVersion version);

        ValueTask TakeRangeAsync();
    }

    [Fact]
    public void The_release_of_Orleans_that_is_referenced_has_all_that_single_activation_relies_on() =>
        Assert.Null(Record.Exception(() => OrleansInternals.Check()));

    [Theory]
    [InlineData("IGrainDirectoryClient", null, "RecoverRegisteredActivations(MembershipVersion, ")]
    [InlineData("IGrainDirectoryPartition", null, "GetSnapshotAsync(MembershipVersion, ")]
    [InlineData("IGrainDirectoryPartition", typeof(IChanged), "DeregisterAsync(MembershipVersion, GrainAddress")]
    [InlineData("IGrainDirectoryPartition", typeof(IChanged), "has the unknown method ValueTask TakeRangeAsync()")]
    [InlineData("ActivationDirectory", typeof(IChanged), "FindTarget(GrainId)")]
    [InlineData("GrainTimer", typeof(IChanged), "are not calls of IGrainTimerInvoker")]
    public void A_release_that_differs_is_refused_with_the_difference_and_the_remedy(
        string name,
        Type? instead,
        string told
    )
    {
        var refusal = Assert.Throws<OrleansConfigurationException>(() =>
            OrleansInternals.Check(type =>
                type.EndsWith($".{name}", StringComparison.Ordinal) ? instead : typeof(Silo).Assembly.GetType(type)
            )
        );
        Assert.Contains(told, refusal.Message, StringComparison.Ordinal);
        Assert.Contains(
            $"Use Orleans {typeof(Silo).Assembly.GetName().Version!.Major}.",
            refusal.Message,
            StringComparison.Ordinal
        );
    }
}
