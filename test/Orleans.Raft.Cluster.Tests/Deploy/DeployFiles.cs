using System.Text.Json.Nodes;
using YamlDotNet.RepresentationModel;

namespace Orleans.Raft.Cluster.Tests.Deploy;

/// <summary>Reads the files of the folder <c>deploy</c>.</summary>
internal static class DeployFiles
{
    private const string Merge = "<<";

    public static string Read(string path) => File.ReadAllText(Path.Combine(Programs.Repository, "deploy", path));

    /// <summary>The documents of a YAML file, with all scalars as strings, and with merge keys resolved.</summary>
    public static JsonNode[] ReadYaml(string path) => ParseYaml(Read(path));

    public static JsonNode[] ParseYaml(string text)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(text));
        return [.. stream.Documents.Select(document => ToJson(document.RootNode))];
    }

    private static JsonNode ToJson(YamlNode node) =>
        node switch
        {
            YamlMappingNode mapping => ToObject(mapping),
            YamlSequenceNode sequence => new JsonArray([.. sequence.Children.Select(ToJson)]),
            _ => JsonValue.Create(((YamlScalarNode)node).Value ?? ""),
        };

    private static JsonObject ToObject(YamlMappingNode mapping)
    {
        var children = mapping.Children.ToDictionary(pair => ((YamlScalarNode)pair.Key).Value!, pair => pair.Value);
        var result = children.Remove(Merge, out var merged) ? ToObject((YamlMappingNode)merged) : new JsonObject();
        foreach (var (key, value) in children)
        {
            result[key] = ToJson(value);
        }

        return result;
    }
}
