namespace Orleans.Configuration;

/// <summary>Whether the cluster moves replicas by itself. Management calls work in every mode.</summary>
public enum RaftAutopilotMode
{
    /// <summary>No move is planned.</summary>
    Off = 0,

    /// <summary><c>IRaftManagementGrain.GetPlanAsync</c> shows the next steps, and none is taken.</summary>
    Advise = 1,

    /// <summary>
    /// Replicas of dead silos are made again, silos are drained, and replicas are spread over zones and holders.
    /// </summary>
    On = 2,
}
