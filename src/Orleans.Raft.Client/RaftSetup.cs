using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>What <c>UseRaft</c> does alike in silos and clients.</summary>
internal static class RaftSetup
{
    /// <summary>The voter's port of a silo that is alone and has Orleans' default silo port.</summary>
    public const int VoterPort = 11311;

    /// <summary>Sets the options that silos and clients share. Returns what the application has set.</summary>
    public static RaftSetupOptions Apply(IServiceCollection services, Action<RaftSetupOptions>? configure)
    {
        var setup = new RaftSetupOptions();
        configure?.Invoke(setup);
        services.Configure<ClusterOptions>(cluster => cluster.ServiceId = setup.ServiceId ?? cluster.ServiceId);
        services.Configure<RaftClusteringOptions>(clustering =>
        {
            clustering.Secret = setup.Secret ?? clustering.Secret;
            if (setup.Voters is { } voters)
            {
                clustering.Voters.Clear();
                RaftClusteringSection.AddVoters(voters, clustering);
            }
        });
        return setup;
    }

    public static bool IsDevelopment(IServiceProvider services) =>
        services.GetService<IHostEnvironment>()?.IsDevelopment() is true;

    /// <summary>Whether a secret, certificates or a trusted network keep strangers out.</summary>
    public static bool IsProtected(IServiceProvider services) =>
        services.GetRequiredService<PortKeys>()
            is { Best: > Protection.Plain }
                or { TrustsNetwork: true }
                or { IsClusteringTlsCoded: true };

    /// <summary>The error for a program that has voters, and whose later call has chosen another clustering.</summary>
    public static OrleansConfigurationException TwoClusterings() =>
        new(
            "Orleans:Clustering:Voters is set, and the program also adds another clustering provider. Remove one of "
                + "them. With another clustering, name the silos that hold the first replicas in "
                + "Orleans:Raft:InitialSilos."
        );

    /// <summary>The line of an error that asks for a setting.</summary>
    public static string Ask(string key, string what) =>
        $"{Environment.NewLine}  {key} (environment variable {key.Replace(":", "__")}): {what}";

    public static string AskForVoters() =>
        Ask(
            "Orleans:Clustering:Voters",
            "the silos that keep the data, such as s1=10.0.0.1:11311,s2=10.0.0.2:11311,s3=10.0.0.3:11311. A single "
                + "silo is listed too."
        );
}
