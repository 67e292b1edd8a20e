using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Raft.Admin;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Storage;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Admin;

/// <summary>Which JSON becomes a state, and how keys are read. There is no silo.</summary>
[Trait("Suite", "Quick")]
[Trait("Pace", "Light")]
public sealed class StateFromJsonTests : IDisposable
{
    private const string Clean = "{\n  \"Name\": \"Zoë 😀\",\n  \"Stock\": { \"tea\": 1 }\n}\n";

    private readonly ServiceProvider _services = new ServiceCollection().AddSerializer().BuildServiceProvider();

    private OrleansGrainStorageSerializer Binary => new(_services.GetRequiredService<Serializer>());

    private IGrainStorageSerializer[] Serializers =>
        [
            Binary,
            new JsonGrainStorageSerializer(
                new OrleansJsonSerializer(
                    Options.Create(new OrleansJsonSerializerOptions { JsonSerializerSettings = new() })
                )
            ),
        ];

    public void Dispose() => _services.Dispose();

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    public void A_file_gives_the_same_state_however_an_editor_saved_it(string name)
    {
        var encoding = Encoding.GetEncoding(name);
        var bytes = encoding.GetBytes(Clean.ReplaceLineEndings("\r\n"));
        var expected = Put<Shelf>(Clean).ToArray();
        Assert.Equal(expected, Put<Shelf>([.. encoding.Preamble, .. bytes], Binary).ToArray());
    }

    [Fact]
    public void Hidden_members_records_and_comparers_survive()
    {
        var stored = new Shelf
        {
            Name = "a",
            Stock = { ["Tea"] = 1 },
            Places = [new(1, "x"), new(2, "x")],
        };
        stored.Open(new DateTime(2026, 1, 2, 3, 4, 5, DateTimeKind.Utc));
        var json = JsonSerializer
            .Serialize(stored, StateJson.Options)
            .Replace("\"a\"", "\"b\"", StringComparison.Ordinal);
        var edited = Binary.Deserialize<Shelf>(Put(json, stored))!;
        Assert.Equal(("b", 1), (edited.Name, edited.Stock["TEA"]));
        edited.Name = "a";
        Assert.Empty(StateComparison.FindChanged(stored, edited, transient: []));
    }

    [Theory]
    [InlineData("", "empty")]
    [InlineData("null", "empty or null")]
    [InlineData("{\n\"Name\": 'a'}", "in line 2")]
    [InlineData("{\"Name\": \"a\", \"Name\": \"b\"}", "Name")]
    [InlineData("{\"Nmae\": \"a\"}", "Nmae")]
    [InlineData("{\"Stock\": {\"tea\": 1.5}}", "$.Stock.tea")]
    [InlineData("{\"Stock\": {\"tea\": 1, \"TEA\": 2}}", "not a state")]
    [InlineData("{\"IsOpen\": true}", "$.IsOpen would not be stored")]
    [InlineData("{\"Cache\": 5}", "$.Cache is 5, and would be stored as 0")]
    public void Json_that_would_not_be_stored_as_it_is_written_is_rejected(string json, string reason) =>
        Rejects(() => Put<Shelf>(json), reason);

    [Theory]
    [InlineData("latin1")]
    [InlineData("utf-16")]
    [InlineData("utf-32")]
    public void Text_in_another_encoding_without_a_byte_order_mark_is_rejected(string name) =>
        Rejects(
            () => Put<Shelf>(Encoding.GetEncoding(name).GetBytes("{\"Name\": \"Zoë\"}"), Binary),
            "Save the file as UTF-8"
        );

    [Fact]
    public void A_type_or_a_stored_state_that_json_cannot_hold_is_rejected()
    {
        Rejects(() => Put<Dictionary<string, object>>("{}"), "$[] is declared as System.Object");
        Rejects(() => Put<List<Crate>>("[]"), "which class it has");
        Rejects(() => Put<SealedCrate>("{}"), "$.Code is stored, and JSON leaves it out");
        Rejects(() => Put<int[,]>("[]"), "round trip");
        Rejects(() => Put("[]", new Stack<int>([1, 2])), "changed at $[0]");
        Rejects(() => Put("[]", new HashSet<string>(StringComparer.OrdinalIgnoreCase)), "its comparer");
        List<int> shared = [1];
        Rejects(() => Put<List<List<int>>>("[]", [shared, shared]), "shares with another member");
    }

    [Fact]
    public void A_state_that_is_stored_as_json_is_read_by_its_own_serializer()
    {
        var options = new OrleansJsonSerializerOptions { JsonSerializerSettings = new() };
        options.JsonSerializerSettings.PreserveReferencesHandling = Newtonsoft.Json.PreserveReferencesHandling.All;
        var json = new JsonGrainStorageSerializer(new OrleansJsonSerializer(Options.Create(options)));
        var shown = json.Serialize(new Shelf { Name = "a", Places = [new(1, "x")] }).ToArray();
        Assert.Equal(shown, Put<Shelf>(shown, json).ToArray());
        Assert.Equal("Zoë 😀", json.Deserialize<Shelf>(Put<Shelf>(Encoding.UTF8.GetBytes(Clean), json))!.Name);
        Rejects(() => Put<Shelf>([.. "{\"Nmae\": \"a\"}"u8], json), "$.Nmae would not be stored");
    }

    [Theory]
    [InlineData("{\"Cache\": 0, \"Name\": null, \"Places\": [{\"Row\": 0, \"Label\": null}]}", null)]
    [InlineData("{\"Cahce\": 0}", "$.Cahce")]
    [InlineData("{\"IsOpne\": false}", "$.IsOpne")]
    [InlineData("{\"Nmae\": null}", "$.Nmae")]
    [InlineData("{\"name\": null}", "$.name")]
    [InlineData("{\"Places\": [{\"Row\": 0}, {\"Rwo\": 0.0}]}", "$.Places[1].Rwo")]
    [InlineData("{\"Places\": {\"$values\": [{\"Row\": 0, \"Lable\": null}]}}", "$.Places[0].Lable")]
    public void A_default_value_may_be_left_out_only_if_its_member_exists(string text, string? misspelled)
    {
        var options = new OrleansJsonSerializerOptions { JsonSerializerSettings = new() };
        options.JsonSerializerSettings.PreserveReferencesHandling = Newtonsoft.Json.PreserveReferencesHandling.All;
        options.JsonSerializerSettings.DefaultValueHandling = Newtonsoft.Json.DefaultValueHandling.Ignore;
        var json = new JsonGrainStorageSerializer(new OrleansJsonSerializer(Options.Create(options)));
        var error = Record.Exception(() => Put<Shelf>(Encoding.UTF8.GetBytes(text), json))?.Message;
        Assert.Equal(misspelled, error?.Split(": ")[1].Split(" would not be stored")[0]);
    }

    [Theory]
    [InlineData("2026-01-02 03:04:05Z")]
    [InlineData("2026-01-02 03:04:05")]
    [InlineData("2026-01-02 05:04:05 +02:00")]
    public void A_date_may_have_a_space_for_its_T_and_a_text_keeps_it(string date)
    {
        var time = new DateTimeOffset(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);
        var both = Put<Dictionary<string, Tuple<string, DateTimeOffset[]>>>(
            $$$"""{"a b": {"Item1": "{{{date}}}", "Item2": ["2026-01-02 03:04:05Z", "2026-01-02 04:04:05+01:00"]}}"""
        );
        var (text, times) = Binary.Deserialize<Dictionary<string, Tuple<string, DateTimeOffset[]>>>(both)!["a b"];
        Assert.Equal(date, text);
        Assert.Equal([time, time], times);
        Assert.True(Binary.Deserialize<Shelf>(Put<Shelf>($$"""{"_opened": "{{date}}"}"""))!.IsOpen);
        Rejects(() => Put<Shelf>("""{"_opened": "2026-13-02 03:04:05"}"""), "$._opened");
    }

    [Theory]
    [InlineData("2026-03-01T23:30:00Z", DateTimeKind.Utc)]
    [InlineData("2026-03-01T23:30:00+00:00", DateTimeKind.Utc)]
    [InlineData("2026-03-01 23:30:00+00", DateTimeKind.Utc)]
    [InlineData("2026-03-02T01:30:00+02:00", DateTimeKind.Utc)]
    [InlineData("2026-03-01 23:30:00", DateTimeKind.Unspecified)]
    public void A_time_with_an_offset_is_stored_as_UTC(string text, DateTimeKind kind)
    {
        foreach (var serializer in Serializers)
        {
            var json = $$$"""{"Holder":"a","Fee":1,"Since":"{{{text}}}","Seen":"{{{text}}}","Paid":{"{{{text}}}":1}}""";
            var lease = serializer.Deserialize<Rental>(Put<Rental>(Encoding.UTF8.GetBytes(json), serializer))!;
            var expected = (new DateTime(2026, 3, 1, 23, 30, 0), kind);
            Assert.Equal(expected, (lease.Since, lease.Since.Kind));
            Assert.Equal(expected, (lease.Paid.Keys.Single(), lease.Paid.Keys.Single().Kind));
            Assert.Equal(expected.Item1, lease.Seen.UtcDateTime);
        }
    }

    [Theory]
    [InlineData("""{"Holder":"a","Fee":1,"Day":5}""", null)]
    [InlineData("""{"Holder":"a","Fee":1,"Tags":["c","a","b"],"Yearly":7}""", null)]
    [InlineData("""{"Holder":null,"Fee":1}""", "$.Holder is null")]
    [InlineData("""{"Holder":"a","Fee":null}""", "$.Fee is null")]
    [InlineData("""{"Holder":"a","Fee":1,"Tags":null}""", "$.Tags is null")]
    [InlineData("""{"Fee":1}""", "$.Holder is missing")]
    [InlineData("""{"Holder":"a","Fee":1,"Tags":["a","a"]}""", "$.Tags is")]
    public void Only_what_would_be_dropped_or_become_null_is_refused(string json, string? reason)
    {
        foreach (var serializer in Serializers)
        {
            var error = Record.Exception(() => Put<Rental>(Encoding.UTF8.GetBytes(json), serializer));
            Assert.Equal(reason is null, error is null);
            Assert.Contains(reason ?? "", error?.Message ?? "", StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("[\n{\"type\":\"a\"},\n{\"type\":\"b\"}\n]", "a JSON array")]
    [InlineData("\uFEFF{\r\n  \"type\": \"a\"\r\n}", "indented JSON")]
    [InlineData("type,key,value\ncart,a,1", "CSV")]
    [InlineData("{\"type\":\"a\",\n{\"type\":\"b\"}", null)]
    [InlineData("a header, by mistake\n{\"type\":\"b\"}", null)]
    public void A_file_in_another_form_is_named(string text, string? form) =>
        Assert.Equal(
            form is null ? null : $"The text is {form}",
            Record.Exception(() => LineFormat.RequireLines(Encoding.UTF8.GetBytes(text)))?.Message.Split('.')[0]
        );

    [Fact]
    public void A_value_for_the_view_of_a_private_field_is_not_dropped()
    {
        Rejects(() => Put<Coffer>("""{"Cents":500}"""), "$.Cents is 500");
        Rejects(() => Put<Coffer>("""{"_cents":1,"Cents":500}"""), "$.Cents is 500");
        Assert.Equal(500, Binary.Deserialize<Coffer>(Put<Coffer>("""{"_cents":500,"Euros":0}"""))!.Cents);
    }

    [Fact]
    public void Both_forms_of_a_key_are_those_of_Orleans()
    {
        var guid = Guid.Parse("0f8fad5b-d9cb-469f-a165-70867728950e");
        (KeyKind Kind, IdSpan Stored, string Written)[] keys =
        [
            (KeyKind.Integer, GrainIdKeyExtensions.CreateIntegerKey(0), "0"),
            (KeyKind.Integer, GrainIdKeyExtensions.CreateIntegerKey(long.MinValue), $"{long.MinValue}"),
            (KeyKind.Integer, GrainIdKeyExtensions.CreateIntegerKey(42, "eu+west"), "42+eu+west"),
            (KeyKind.Guid, GrainIdKeyExtensions.CreateGuidKey(guid), $"{guid}"),
            (KeyKind.Guid, GrainIdKeyExtensions.CreateGuidKey(guid, "eu"), $"{guid}+eu"),
            (KeyKind.String, IdSpan.Create("42"), "42"),
        ];
        Assert.All(keys, key =>
        {
            Assert.Equal(key.Written, GrainKeys.ToProgram(key.Kind, $"{key.Stored}"));
            Assert.Equal([$"{key.Stored}"], GrainKeys.ToStored(key.Kind, key.Written));
        });
        Assert.Equal(["42", "2A"], GrainKeys.ToStored(KeyKind.Unknown, "42"));
    }

    private static void Rejects(Func<BinaryData> put, string reason) =>
        Assert.Contains(reason, Assert.Throws<AdminException>(put).Message, StringComparison.Ordinal);

    private BinaryData Put<T>(string json, T? stored = default) => Put(Encoding.UTF8.GetBytes(json), Binary, stored);

    private BinaryData Put<T>(byte[] json, IGrainStorageSerializer serializer, T? stored = default) =>
        StateFromJson
            .For(typeof(T), new StateSerializer(serializer), _services)
            .Convert(
                JsonInput.Parse(json),
                stored is null ? default(ReadOnlyMemory<byte>?) : serializer.Serialize(stored).ToMemory()
            )
            .Payload;
}

[GenerateSerializer]
public sealed record ShelfPlace(int Row, string? Label);

[GenerateSerializer]
public sealed class Shelf
{
    [Id(0)]
    private DateTime _opened;

    [Id(1)]
    public string? Name { get; set; }

    [Id(2)]
    public Dictionary<string, int> Stock { get; } = new(StringComparer.OrdinalIgnoreCase);

    [Id(3)]
    public List<ShelfPlace> Places { get; init; } = [];

    [field: NonSerialized]
    public int Cache { get; set; }

    public bool IsOpen => _opened != default;

    public void Open(DateTime time) => _opened = time;
}

[GenerateSerializer]
public class Crate;

[GenerateSerializer]
public sealed class SealedCrate : Crate
{
    [Id(0)]
    [JsonIgnore]
    public int Code { get; set; }
}

[GenerateSerializer]
public sealed record Rental(string Holder, decimal Fee)
{
    [Id(0)]
    public DateTime Since { get; set; }

    [Id(1)]
    public DateTimeOffset Seen { get; set; }

    [Id(2)]
    public Dictionary<DateTime, int> Paid { get; set; } = [];

    [Id(3)]
    public SortedSet<string> Tags { get; set; } = [];

    [Id(4)]
    public DayOfWeek Day { get; set; }

    public decimal Yearly => 12 * Fee;
}

[GenerateSerializer]
public sealed class Coffer
{
    [Id(0)]
    private long _cents;

    public long Cents => _cents;

    public long Euros => _cents / 100;

    public void Add(long cents) => _cents += cents;
}
