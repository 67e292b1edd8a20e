using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Benchmarks.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Silos;

/// <summary>Random bytes, which no store can shrink.</summary>
[GenerateSerializer]
internal sealed class SizedState
{
    [Id(0)]
    public byte[] Bytes { get; set; } = [];
}

/// <summary>
/// The calls of a load. States are read and written on <see cref="IGrainStorage"/> itself, because millions of
/// activations would hide the cost of the store.
/// </summary>
internal static class StateCalls
{
    private const string StateName = "state";

    private static readonly byte[] Noise = CreateNoise();

    /// <summary>The grain key of the state with a number.</summary>
    public static string KeyOf(long number) => $"item-{number}";

    /// <summary>The call of an order, given the number of a key.</summary>
    public static Func<long, Task> For(Order order, IServiceProvider silo)
    {
        if (order.Operation is Operation.GrainWrite or Operation.GrainRead)
        {
            var grains = new GrainStore("", "", order.Target, silo.GetRequiredService<IGrainFactory>());
            return order.Operation == Operation.GrainRead
                ? key => grains.ReadAsync((int)key)
                : key => grains.WriteAsync((int)key);
        }

        var storage = silo.GetRequiredKeyedService<IGrainStorage>(order.Target);
        return key => CallAsync(storage, order, key);
    }

    private static async Task CallAsync(IGrainStorage storage, Order order, long key)
    {
        var id = GrainId.Create("item", KeyOf(key));
        var state = new GrainState<SizedState>(new SizedState());
        if (order.Operation != Operation.Insert)
        {
            await storage.ReadStateAsync(StateName, id, state);
            if (order.Operation != Operation.Upsert && state.State?.Bytes.Length != order.Bytes)
            {
                throw new InvalidDataException($"{id} has {state.State?.Bytes.Length} bytes, not {order.Bytes}.");
            }
        }

        if (order.Operation != Operation.Read)
        {
            var from = Random.Shared.Next(Noise.Length - order.Bytes);
            state.State = new SizedState { Bytes = Noise[from..(from + order.Bytes)] };
            await storage.WriteStateAsync(StateName, id, state);
        }
    }

    private static byte[] CreateNoise()
    {
        var noise = new byte[16 << 20];
        Random.Shared.NextBytes(noise);
        return noise;
    }
}
