namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>A grain that hands out its own list, or fails, at once or in a later turn.</summary>
public interface IListGrain : IGrainWithStringKey
{
    Task<List<int>> Get(bool yields);

    Task Fail(bool yields);
}

/// <summary>A grain that is its own call filter.</summary>
public interface ISelfFilteringGrain : IGrainWithStringKey
{
    Task<int> One();
}

public sealed class ListGrain : Grain, IListGrain
{
    private readonly List<int> _list = [1];

    public async Task<List<int>> Get(bool yields)
    {
        if (yields)
        {
            await Task.Yield();
        }

        // Runs in the next turn, when the result must have been copied.
        _ = ClearLaterAsync();
        return _list;
    }

    public async Task Fail(bool yields)
    {
        await Get(yields);
        throw new InvalidOperationException("as asked");
    }

    private async Task ClearLaterAsync()
    {
        await Task.Yield();
        _list.Clear();
    }
}

public sealed class SelfFilteringGrain : Grain, ISelfFilteringGrain, IIncomingGrainCallFilter
{
    public Task<int> One() => Task.FromResult(1);

    public async Task Invoke(IIncomingGrainCallContext context)
    {
        await context.Invoke();
        context.Result = (int)context.Result! + 1;
    }
}
