namespace Aspire.Hosting.ApplicationModel;

/// <summary>The silos of one cluster in an app host.</summary>
public sealed class RaftSilos
{
    internal RaftSilos(string name, string voters, IReadOnlyList<IResourceBuilder<ProjectResource>> silos)
    {
        Name = name;
        Voters = voters;
        Silos = silos;
    }

    /// <summary>The cluster's name, which is also its <c>ClusterId</c> and <c>ServiceId</c>.</summary>
    public string Name { get; }

    /// <summary>One resource for each silo, which you can configure further. No silo may wait for another.</summary>
    public IReadOnlyList<IResourceBuilder<ProjectResource>> Silos { get; }

    internal string Voters { get; }
}
