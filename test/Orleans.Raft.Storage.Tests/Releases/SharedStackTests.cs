using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Serialization;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Releases;

public sealed class SharedStackTests
{
    private static readonly Serializer Plain = SerializerOf(new ServiceCollection().AddSerializer());

    private static readonly Serializer OfSilo = SerializerOf(
        new ServiceCollection().AddSerializer().AddRaftGrainStorage("raft")
    );

    [Theory]
    [InlineData(0)]
    [InlineData(3)]
    public void A_silo_reads_the_shared_stacks_that_Orleans_has_written(int count)
    {
        var inner = new Editor();
        var stack = new Stack<Editor>(Enumerable.Range(0, count).Select(static at => new Editor { Line = at }));
        var editor = new Editor
        {
            Undo = stack,
            Open = stack,
            First = inner,
            Last = inner,
        };
        stack.ToList().ForEach(one => one.Undo = stack);
        var bytes = Plain.SerializeToArray(editor);

        var read = OfSilo.Deserialize<Editor>(bytes)!;

        Assert.Equal(Enumerable.Range(0, count).Reverse(), read.Undo!.Select(static one => one.Line));
        Assert.Same(read.Undo, read.Open);
        Assert.All(read.Undo!, one => Assert.Same(read.Undo, one.Undo));
        Assert.Same(read.First, read.Last);
        Assert.Equal(bytes, OfSilo.SerializeToArray(read));
    }

    private static Serializer SerializerOf(IServiceCollection services) =>
        services.BuildServiceProvider().GetRequiredService<Serializer>();

    [GenerateSerializer]
    internal sealed class Editor
    {
        [Id(0)]
        public Stack<Editor>? Undo { get; set; }

        [Id(1)]
        public Editor? First { get; set; }

        [Id(2)]
        public Stack<Editor>? Open { get; set; }

        [Id(3)]
        public Editor? Last { get; set; }

        [Id(4)]
        public int Line { get; set; }
    }
}
