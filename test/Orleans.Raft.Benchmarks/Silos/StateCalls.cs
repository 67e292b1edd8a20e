using System.Collections.Concurrent;
using System.Text;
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

    private static readonly Lazy<byte[]> Noise = new(CreateNoise);
    private static readonly Lazy<byte[]> Json = new(CreateJson);

    // What the activations of the states that were rewritten would remember.
    private static readonly ConcurrentDictionary<long, string?> ETags = [];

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
        if (order.Operation is Operation.Rewrite && ETags.TryRemove(key, out var etag))
        {
            state.ETag = etag;
        }
        else if (order.Operation != Operation.Insert)
        {
            await storage.ReadStateAsync(StateName, id, state);
            if (order.Operation != Operation.Upsert && state.State?.Bytes.Length != order.Bytes)
            {
                throw new InvalidDataException($"{id} has {state.State?.Bytes.Length} bytes, not {order.Bytes}.");
            }
        }

        if (order.Operation != Operation.Read)
        {
            var bytes = (order.IsJson ? Json : Noise).Value;
            var from = Random.Shared.Next(bytes.Length - order.Bytes);
            state.State = new SizedState { Bytes = bytes[from..(from + order.Bytes)] };
            await storage.WriteStateAsync(StateName, id, state);
        }

        if (order.Operation is Operation.Rewrite)
        {
            ETags[key] = state.ETag;
        }
    }

    // Lines of an order. The names repeat, and the values are random.
    private static byte[] CreateJson()
    {
        var (text, random) = (new StringBuilder(), new Random(1));
        while (text.Length < 16 << 20)
        {
            text.Append(
                $$"""{"productId":"{{random.GetHexString(12)}}","quantity":{{random.Next(1, 20)}},"""
                    + $$""" "priceInCents":{{random.Next(100_000)}},"currency":"EUR","status":"Shipped","""
                    + $$""" "updatedAt":"{{DateTime.UnixEpoch.AddYears(56).AddSeconds(random.Next(30_000_000)):s}}"},"""
            );
        }

        return Encoding.UTF8.GetBytes(text.ToString());
    }

    private static byte[] CreateNoise()
    {
        var noise = new byte[16 << 20];
        Random.Shared.NextBytes(noise);
        return noise;
    }
}
