using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.CodeGeneration;
using Orleans.Raft.Hosting;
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
    [Fact]
    public async Task A_channels_batch_is_given_to_Orleans_without_a_copy()
    {
        var services = new ServiceCollection();
        services.AddSerializer(serializer => serializer.AddAssembly(typeof(IRaftEndpoint).Assembly));
        await using var provider = services.BuildServiceProvider();
        var calls = new Calls();
        var batch = new byte[1000];

        await Endpoint(provider, calls).DeliverAsync(batch);

        Assert.Same(batch, Assert.Single(calls.Arguments));
    }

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

    /// <summary>Keeps the arguments of calls, and answers none.</summary>
    private sealed class Calls : IGrainReferenceRuntime
    {
        public List<object?> Arguments { get; } = [];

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

        private void Keep(IInvokable request) =>
            Arguments.AddRange(Enumerable.Range(0, request.GetArgumentCount()).Select(request.GetArgument));
    }
}
