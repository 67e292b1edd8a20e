namespace PointInTime;

public interface IPrice : IGrainWithStringKey
{
    Task SetAsync(int cents);

    Task<int> GetAsync();
}

/// <summary>An ordinary grain. Backups and increments need nothing from it.</summary>
public sealed class Price([PersistentState("cents")] IPersistentState<int> price) : Grain, IPrice
{
    public Task SetAsync(int cents)
    {
        price.State = cents;
        return price.WriteStateAsync();
    }

    public Task<int> GetAsync() => Task.FromResult(price.State);
}
