using Xunit.Abstractions;

namespace Orleans.Raft.Cluster.Tests.Advice;

/// <summary>Sets the rig up with the sample that the deployment files run.</summary>
internal static class AdviceRig
{
    public static SiloRig Create(ITestOutputHelper output) =>
        new(output.WriteLine)
        {
            Program = SiloPrograms.Web,
            Settings =
            {
                ["Orleans:Endpoints:GatewayPort"] = "0",
                ["Orleans:GrainStorage:raft:Groups"] = "2",
                ["Orleans:Raft:HoldsReplicas"] = "true",
                ["Orleans:Raft:ReplacementDelay"] = "00:00:01",
            },
        };

    public static Operator OperatorAt(this SiloRig rig, int silo) => new(rig[silo].AdminUrl);
}
