using System.Collections.Immutable;
using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Cluster.Tests.Admin;

public interface IBinderGrain : IGrainWithStringKey
{
    Task FillAsync();

    Task<bool> IsAsFilledAsync();
}

[GenerateSerializer]
public sealed class Binder
{
    private static int _readings;

    [Id(0)]
    public string Name { get; set; } = "";

    [Id(1)]
    public Binder? Parent { get; set; }

    [Id(2)]
    public List<Binder> Children { get; set; } = [];

    [Id(3)]
    public HashSet<string> Readers { get; set; } = [];

    [Id(4)]
    public ImmutableHashSet<string> Tags { get; set; } = ["red", "green", "blue", "black"];

    [Id(5)]
    public DateTime Changed { get; set; }

    [Id(6)]
    public ICollection<int> Pages { get; set; } = new List<int>();

    /// <summary>Differs at each reading, as an age does.</summary>
    public int Age => Interlocked.Increment(ref _readings);
}

/// <summary>Stores a value that its key names. JSON can hold only the plain one, and the null.</summary>
public sealed class BinderGrain([PersistentState("binder", "shop")] IPersistentState<Binder> binder)
    : Grain,
        IBinderGrain
{
    public static readonly string[] Kinds = ["plain", "cycle", "shared", "comparer", "local-time", "set", "null"];

    public Task FillAsync()
    {
        binder.State = Create();
        return binder.WriteStateAsync();
    }

    public async Task<bool> IsAsFilledAsync()
    {
        await binder.ReadStateAsync();
        return StateComparison.AreAlike(Create(), binder.State);
    }

    private Binder Create()
    {
        var child = new Binder();
        var root = new Binder { Children = [child] };
        switch (this.GetPrimaryKeyString())
        {
            case "cycle":
                child.Parent = root;
                break;
            case "shared":
                root.Children.Add(child);
                break;
            case "comparer":
                root.Readers = new(StringComparer.OrdinalIgnoreCase);
                break;
            case "local-time":
                root.Changed = new(2026, 3, 1, 0, 0, 0, DateTimeKind.Local);
                break;
            case "set":
                root.Pages = new HashSet<int>();
                break;
            case "null":
                root.Name = null!;
                break;
        }

        return root;
    }
}
