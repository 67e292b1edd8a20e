using System.Reflection;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Package.Tests;

/// <summary>Generates the schema that editors apply to <c>appsettings.json</c> from the options and their comments.</summary>
public sealed partial class ConfigurationSchemaTests
{
    private const string Schema = "src/Orleans.Raft.Client/ConfigurationSchema.json";
    private const string Duration = @"^(0|-?(\d+\.)?([01]?\d|2[0-3]):[0-5]?\d(:[0-5]?\d(\.\d{1,7})?)?)$";

    private readonly Dictionary<Assembly, XDocument> _comments = [];

    [Fact]
    public void The_schema_has_the_present_options()
    {
        var raft = Section(typeof(RaftOptions));
        var backup = Section(typeof(RaftBackupOptions));
        backup["properties"]!["S3"] = Store("Orleans.Raft.Backup.S3");
        backup["properties"]!["Azure"] = Store("Orleans.Raft.Backup.Azure");
        raft["properties"]!["Admin"] = Section(typeof(RaftAdminOptions));
        raft["properties"]!["Backup"] = backup;
        raft["properties"]!["Engine"] = Section(typeof(RaftEngineOptions));
        raft["properties"]!["Tls"] = Section(typeof(RaftTlsOptions));
        var orleans = new JsonObject
        {
            ["Raft"] = raft,
            ["Clustering"] = Provider(typeof(RaftClusteringOptions)),
            ["Reminders"] = Provider(typeof(RaftReminderOptions)),
            ["GrainStorage"] = Named(Provider(typeof(RaftGrainStorageOptions), "Raft", "SerializerKey")),
            ["Streaming"] = Named(Provider(typeof(RaftStreamOptions))),
            ["Journaling"] = Named(Provider(typeof(RaftJournalOptions))),
            ["GrainDirectory"] = Named(Provider(typeof(RaftSingleActivationOptions), "RaftSingleActivation")),
        };
        var made = ObjectOf(new() { ["Orleans"] = ObjectOf(orleans) })
            .ToJsonString(
                new()
                {
                    WriteIndented = true,
                    NewLine = "\n",
                    Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
                }
            );

        var file = Path.Combine(Workshop.Repository, Schema);
        if (Environment.GetEnvironmentVariable("UPDATE_SCHEMA") is not null)
        {
            File.WriteAllText(file, made + "\n");
        }

        Assert.True(
            JsonNode.DeepEquals(JsonNode.Parse(made), JsonNode.Parse(File.ReadAllText(file))),
            $"{Schema} is outdated. Run: UPDATE_SCHEMA=1 bash test/run ConfigurationSchemaTests"
        );
    }

    private static JsonObject ObjectOf(JsonObject properties) =>
        new() { ["type"] = "object", ["properties"] = properties };

    private static JsonObject Named(JsonObject provider) =>
        new() { ["type"] = "object", ["additionalProperties"] = provider };

    // Null for an option that only code can set.
    private static JsonObject? ShapeOf(Type type) =>
        (Nullable.GetUnderlyingType(type) ?? type) switch
        {
            { IsEnum: true } one => new()
            {
                ["enum"] = new JsonArray([.. Enum.GetNames(one).Select(name => (JsonNode)name)]),
            },
            var one when one == typeof(bool) => new() { ["type"] = "boolean" },
            var one when one == typeof(double) => new() { ["type"] = "number" },
            { IsPrimitive: true } => new() { ["type"] = "integer" },
            var one when one == typeof(TimeSpan) => new() { ["type"] = "string", ["pattern"] = Duration },
            var one when one == typeof(string) || one == typeof(Uri) => new() { ["type"] = "string" },
            var one when one.IsAssignableTo(typeof(IDictionary<string, string>)) => Texts(
                "object",
                "additionalProperties"
            ),
            var one when one.IsAssignableTo(typeof(IEnumerable<string>)) => Texts("array", "items"),
            _ => null,
        };

    private static JsonObject Texts(string type, string members) =>
        new()
        {
            ["type"] = type,
            [members] = new JsonObject { ["type"] = "string" },
        };

    private static string TextOf(XNode node) =>
        node switch
        {
            XText text => text.Value,
            XElement { IsEmpty: true, FirstAttribute.Value: var name } => name.Split('(')[0]
                .Split('.', ':')[^1]
                .Split('`')[0],
            XElement element => string.Concat(element.Nodes().Select(TextOf)),
            _ => "",
        };

    [GeneratedRegex(@"\s+")]
    private static partial Regex Blanks();

    // A store reads each key as a text, and some of them are numbers or switches.
    private JsonObject Store(string assembly)
    {
        var section = Section(
            Assembly.Load(assembly).GetTypes().Single(static type => type.GetInterface("IStoreSettings") is not null)
        );
        foreach (var (_, key) in section["properties"]!.AsObject())
        {
            key!["type"] = new JsonArray("string", "integer", "boolean");
        }

        return section;
    }

    // The section may belong to another provider, whose keys are not ours to check.
    private JsonObject Provider(Type options, string name = "Raft", params string[] more)
    {
        var section = Section(options);
        foreach (var key in more.Concat(["ProviderType", "ServiceKey"]))
        {
            section["properties"]![key] = ShapeOf(typeof(string));
        }

        return new()
        {
            ["properties"] = new JsonObject
            {
                ["ProviderType"] = new JsonObject { ["examples"] = new JsonArray(name) },
            },
            ["if"] = new JsonObject
            {
                ["properties"] = new JsonObject { ["ProviderType"] = new JsonObject { ["const"] = name } },
                ["required"] = new JsonArray("ProviderType"),
            },
            ["then"] = section,
        };
    }

    private JsonObject Section(Type options)
    {
        var properties = new JsonObject();
        foreach (var option in options.GetProperties().OrderBy(static one => one.Name, StringComparer.Ordinal))
        {
            if (
                option.GetCustomAttribute<ConfigurationKeyNameAttribute>() is null
                && ShapeOf(option.PropertyType) is { } shape
            )
            {
                // These two may also be one text, with commas.
                if (option.Name is nameof(RaftOptions.InitialSilos) or nameof(RaftClusteringOptions.Voters))
                {
                    shape["type"] = option.Name is nameof(RaftOptions.InitialSilos)
                        ? new JsonArray("array", "string")
                        : new JsonArray("object", "array", "string");
                }

                if (DescriptionOf(option) is { Length: > 0 } description)
                {
                    shape["description"] = description;
                }

                properties[option.Name] = shape;
            }
        }

        var section = ObjectOf(properties);
        section["additionalProperties"] = false;
        return section;
    }

    private string DescriptionOf(PropertyInfo option)
    {
        var assembly = option.DeclaringType!.Assembly;
        if (!_comments.TryGetValue(assembly, out var comments))
        {
            comments = _comments[assembly] = XDocument.Load(Path.ChangeExtension(assembly.Location, "xml"));
        }

        var member = comments
            .Descendants("member")
            .FirstOrDefault(one => one.Attribute("name")?.Value == $"P:{option.DeclaringType.FullName}.{option.Name}");
        var parts = member?.Elements().Where(static one => one.Name.LocalName is "summary" or "value") ?? [];
        return Blanks().Replace(string.Join(' ', parts.Select(TextOf)), " ").Trim();
    }
}
