using System.Text;
using System.Text.Json;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Storage.Tests.Provider.Contract;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>Which serializer writes a state, and that it is read by the one that wrote it.</summary>
public sealed class StateSerializersTests
{
    private const string Text = "4111-1111";

    private readonly FakeRaftGroups _groups = new();
    private ulong _unmarked;

    [Fact]
    public async Task A_new_provider_takes_the_serializer_that_the_silo_has_for_all()
    {
        await using (var silo = _groups.Services(configureServices: Silo<Sealed>))
        {
            await WriteAsync(silo, 1);
            Assert.StartsWith("sealed:", await StoredAsync(silo, 1), StringComparison.Ordinal);
        }

        // The next process asks what was chosen, and no listing shows where that is kept.
        await using var next = _groups.Services(configureServices: Silo<Sealed>);
        await WriteAsync(next, 2);
        Assert.StartsWith("sealed:", await StoredAsync(next, 2), StringComparison.Ordinal);
        Assert.Equal((Text, Text), (await ReadAsync(next, 1), await ReadAsync(next, 2)));
        Assert.Equal(2, await Catalog(next).ReadAllAsync(default, CancellationToken.None).CountAsync());
        Assert.Equal(2, await Catalog(next).ExportAsync(null, CancellationToken.None).CountAsync());
    }

    [Fact]
    public async Task The_json_serializer_that_every_silo_has_unasked_is_no_choice()
    {
        await using var silo = _groups.Services(configureServices: services =>
            services.AddSingleton<IGrainStorageSerializer>(new JsonGrainStorageSerializer(null!))
        );
        await WriteAsync(silo, 1);
        Assert.Equal(Text, await ReadAsync(silo, 1));
    }

    [Fact]
    public async Task A_provider_with_states_stays_binary_until_its_own_option_asks_for_another_and_reads_both()
    {
        await WriteUnmarkedAsync(1, Binary);
        await using (var silo = _groups.Services(configureServices: Silo<Sealed>))
        {
            Assert.Equal(Text, await ReadAsync(silo, 1));
            await WriteAsync(silo, 2);
            Assert.DoesNotContain("sealed:", await StoredAsync(silo, 2), StringComparison.Ordinal);
        }

        await using var asked = _groups.Services(options => options.GrainStorageSerializer = new Sealed());
        await WriteAsync(asked, 3);
        Assert.StartsWith("sealed:", await StoredAsync(asked, 3), StringComparison.Ordinal);
        Assert.Equal(
            (Text, Text, Text),
            (await ReadAsync(asked, 1), await ReadAsync(asked, 2), await ReadAsync(asked, 3))
        );
    }

    // An encrypting one that moves from the provider's option to the silo must not end in plain text.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_provider_whose_own_serializer_becomes_the_silos_goes_on_with_it(bool isMarked)
    {
        if (isMarked)
        {
            await using var own = _groups.Services(options => options.GrainStorageSerializer = new Sealed());
            await WriteAsync(own, 1);
        }
        else
        {
            await WriteUnmarkedAsync(1, new Sealed());
        }

        await using var silo = _groups.Services(configureServices: Silo<Sealed>);
        await WriteAsync(silo, 2);
        Assert.StartsWith("sealed:", await StoredAsync(silo, 2), StringComparison.Ordinal);
        Assert.Equal(Text, await ReadAsync(silo, 1));
    }

    [Fact]
    public async Task An_upgrade_may_change_the_option_in_the_same_step()
    {
        await WriteUnmarkedAsync(1, Binary);
        await WriteUnmarkedAsync(2, Binary);
        await using var silo = _groups.Services(options => options.GrainStorageSerializer = new Sealed());
        var exported = await Catalog(silo).ExportAsync(null, CancellationToken.None).ToListAsync();
        Assert.Equal([Text, Text], exported.Select(record => record.GetState<Cart>()!.Text));
        Assert.Equal((Text, Text), (await ReadAsync(silo, 1), await ReadAsync(silo, 2)));
        await WriteAsync(silo, 3);
        Assert.StartsWith("sealed:", await StoredAsync(silo, 3), StringComparison.Ordinal);
    }

    [Fact]
    public async Task What_an_option_has_written_without_a_serializer_id_is_read_after_the_option_has_changed()
    {
        await WriteUnmarkedAsync(1, new Sealed());
        await using (var silo = _groups.Services(options => options.GrainStorageSerializer = new Sealed()))
        {
            Assert.Equal(Text, await ReadAsync(silo, 1));
        }

        await using var changed = _groups.Services(configureServices: services =>
            services.AddKeyedSingleton<IGrainStorageSerializer, Sealed>("former")
        );
        Assert.Equal(Text, await ReadAsync(changed, 1));
        await WriteAsync(changed, 2);
        Assert.DoesNotContain("sealed:", await StoredAsync(changed, 2), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_serializer_that_is_missing_is_named_with_the_remedy_and_backups_do_without_it()
    {
        using var backup = new MemoryStream();
        await using (var silo = _groups.Services(configureServices: Silo<Sealed>))
        {
            await WriteAsync(silo, 1);
        }

        await using var without = _groups.Services();
        var error = await Assert.ThrowsAsync<RaftException>(() => ReadAsync(without, 1));
        Assert.Contains("Register it", error.Message, StringComparison.Ordinal);
        await Catalog(without).BackupAsync(backup, null, CancellationToken.None);
        backup.Position = 0;
        await using var other = new FakeRaftGroups().Services(configureServices: Silo<Sealed>);
        await Catalog(other).RestoreAsync(backup, RaftImportMode.RestoreCleared, null, CancellationToken.None);
        Assert.Equal(Text, await ReadAsync(other, 1));
    }

    // Kept by users as they saw fit: what a record had, without what wrote it.
    [Fact]
    public async Task Backups_of_a_users_own_making_are_read_also_from_before_the_serializer_was_chosen()
    {
        await using var silo = _groups.Services(configureServices: Silo<Sealed>);
        RaftStateRecord[] kept =
        [
            new(Grain(1), "s", Binary.Serialize(new Cart(Text)).ToMemory()),
            new(Grain(2), "s", new Sealed().Serialize(new Cart(Text)).ToMemory()),
        ];
        await Catalog(silo).ImportAsync(kept.ToAsyncEnumerable(), default);
        Assert.Equal((Text, Text), (await ReadAsync(silo, 1), await ReadAsync(silo, 2)));
    }

    [Fact]
    public void The_serializer_id_costs_no_byte_and_stays_with_the_operation()
    {
        var mark = SerializerId.Of(new Sealed());
        var operation = new OperationId(7, 12, mark);
        var bytes = new byte[OperationId.Size];
        var writer = new ByteWriter(bytes);
        writer.Operation(operation);
        Assert.Equal(16, OperationId.Size);
        var reader = new ByteReader(bytes);
        Assert.Equal(mark, reader.Operation().Serializer);
        Assert.True(OperationId.TryParse(operation.ToString(), out var parsed));
        Assert.Equal(operation, parsed);
        Assert.True(new OperationId(7, 12).Serializer.IsNone);

        // On disk: these never change.
        Assert.Equal(0xae56du, SerializerId.Of(new Sealed()).Value);
        Assert.Equal(1u, SerializerId.Binary.Value);
    }

    private static OrleansGrainStorageSerializer Binary { get; } =
        new(new ServiceCollection().AddSerializer().BuildServiceProvider().GetRequiredService<Serializer>());

    private static void Silo<T>(IServiceCollection services)
        where T : class, IGrainStorageSerializer => services.AddSingleton<IGrainStorageSerializer, T>();

    private static GrainId Grain(int number) => GrainId.Create("cart", $"{number}");

    private static IRaftStorageCatalog Catalog(IServiceProvider services) =>
        services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");

    private static Task WriteAsync(IServiceProvider services, int number) =>
        services
            .GetRequiredKeyedService<IGrainStorage>("raft")
            .WriteStateAsync("s", Grain(number), new GrainState<Cart>(new Cart(Text)));

    private static async Task<string?> ReadAsync(IServiceProvider services, int number)
    {
        var state = new GrainState<Cart>();
        await services.GetRequiredKeyedService<IGrainStorage>("raft").ReadStateAsync("s", Grain(number), state);
        return state.State?.Text;
    }

    private static async Task<string> StoredAsync(IServiceProvider services, int number)
    {
        var record = await Catalog(services).ReadAsync(Grain(number), "s", default, CancellationToken.None);
        Assert.Equal(Text, record!.GetState<Cart>()!.Text);
        return Encoding.UTF8.GetString(record.Payload.Span);
    }

    // As the first release left them.
    private async Task WriteUnmarkedAsync(int number, IGrainStorageSerializer serializer)
    {
        var payload = serializer.Serialize(new Cart(Text)).ToMemory();
        var slot = GrainSlot.Of(SlotRule.State, "tests", "raft", Grain(number), "s");
        var command = new GrainCommand(
            GrainCommandKind.Write,
            slot,
            (ushort)_groups.Count,
            new OperationId(7, ++_unmarked),
            WritePrecondition.Absent,
            RecordKey.Create(Grain(number), "s"),
            GrainCommand.ChecksumOf(payload.Span),
            payload
        );
        await _groups.GetGroup("raft", SlotMap.GroupOf(slot, _groups.Count)).ProposeAsync(command.Encode(), default);
    }

    [Alias("sealed")]
    public sealed class Sealed : IGrainStorageSerializer
    {
        private const string Mark = "sealed:";

        public BinaryData Serialize<T>(T? input) =>
            new(Mark + Convert.ToBase64String(JsonSerializer.SerializeToUtf8Bytes(input)));

        public T? Deserialize<T>(BinaryData input) =>
            JsonSerializer.Deserialize<T>(Convert.FromBase64String(input.ToString()[Mark.Length..]));
    }
}
