using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.CodeGeneration;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Configuration;
using Orleans.Serialization.Invocation;
using Orleans.Serialization.Serializers;
using Xunit;

namespace Orleans.Raft.Tests.Hosting;

/// <summary>
/// Orleans copies the arguments of a call before it sends them, unless it is told that nobody changes them.
/// </summary>
public sealed class ChannelCopyTests
{
    private static readonly ChannelHeader Header = new(
        ChannelCodec.ProtocolVersion,
        default,
        "s1",
        default,
        1,
        default,
        1,
        1,
        1
    );

    [Fact]
    public async Task A_channels_batch_is_given_to_Orleans_without_a_copy()
    {
        await using var provider = NewServices();
        var calls = new Calls();
        var batch = new BatchBytes(new byte[1000]);

        await Endpoint(provider, calls).DeliverAsync(batch);

        Assert.Same(batch, calls.Request!.GetArgument(0));
    }

    [Theory]
    [InlineData(10)]
    [InlineData(1000)]
    [InlineData(100_000)]
    [InlineData(9 << 20)]
    public async Task A_batch_travels_as_the_array_of_bytes_that_earlier_releases_expect(int payload)
    {
        await using var provider = NewServices();
        var (serializer, calls) = (provider.GetRequiredService<Serializer>(), new Calls());
        var item = ItemOf(payload);
        var encoded = ChannelCodec.Encode(Header, [item]);

        await Endpoint(provider, calls).DeliverAsync(BatchBytes.Of(Header, [item]));
        var sent = serializer.SerializeToArray<object>(calls.Request!);

        // The method is named by its alias alone. Its one field is that of an array, and the end of the object follows.
        byte[] end = [.. "\"Deliver\")"u8, .. serializer.SerializeToArray(encoded), 0xE0];
        Assert.True(sent.AsSpan().EndsWith(end), Convert.ToHexString(sent, 0, 100));
        var received = (IInvokable)serializer.Deserialize<object>(sent)!;
        Assert.True(encoded.AsSpan().SequenceEqual(((BatchBytes)received.GetArgument(0)!).ToArray()));
    }

    [Fact]
    public void A_large_batch_is_written_without_an_array_of_its_own()
    {
        using var provider = NewServices();
        var (serializer, item) = (provider.GetRequiredService<Serializer>(), ItemOf(1 << 20));
        var message = new byte[2 << 20];
        serializer.Serialize(BatchBytes.Of(Header, [item]), message);

        var before = GC.GetAllocatedBytesForCurrentThread();
        Assert.InRange(serializer.Serialize(BatchBytes.Of(Header, [item]), message), 1 << 20, 2 << 20);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 16 << 10);
    }

    private static ServiceProvider NewServices() =>
        new ServiceCollection()
            .AddSerializer(static serializer => serializer.AddAssembly(typeof(IRaftEndpoint).Assembly))
            .BuildServiceProvider();

    private static ChannelItem ItemOf(int payload) =>
        new("orders", 1, 1, default, default, default, default)
        {
            Kind = ChannelItemKind.Propose,
            Body = Enumerable.Range(0, payload).Select(static at => (byte)(at % 251)).ToArray(),
        };

    // What a silo calls another one's endpoint through: the class that Orleans generates for the interface.
    private static IRaftEndpoint Endpoint(IServiceProvider services, IGrainReferenceRuntime runtime)
    {
        var type = services
            .GetRequiredService<IOptions<TypeManifestOptions>>()
            .Value.InterfaceProxies.Single(typeof(IRaftEndpoint).IsAssignableFrom);
        var shared = new GrainReferenceShared(
            GrainType.Create("endpoint"),
            GrainInterfaceType.Create("endpoint"),
            interfaceVersion: 0,
            runtime,
            InvokeMethodOptions.None,
            services.GetRequiredService<CodecProvider>(),
            services.GetRequiredService<CopyContextPool>(),
            services
        );
        return (IRaftEndpoint)Activator.CreateInstance(type, shared, IdSpan.Create("s2"))!;
    }

    /// <summary>Keeps the last call, and answers none.</summary>
    private sealed class Calls : IGrainReferenceRuntime
    {
        public IInvokable? Request { get; private set; }

        public ValueTask<T?> InvokeMethodAsync<T>(
            GrainReference reference,
            IInvokable request,
            InvokeMethodOptions options
        )
        {
            Keep(request);
            return default;
        }

        public ValueTask InvokeMethodAsync(GrainReference reference, IInvokable request, InvokeMethodOptions options)
        {
            Keep(request);
            return default;
        }

        public void InvokeMethod(GrainReference reference, IInvokable request, InvokeMethodOptions options) =>
            Keep(request);

        public object Cast(IAddressable grain, Type interfaceType) => grain;

        private void Keep(IInvokable request) => Request = request;
    }
}
