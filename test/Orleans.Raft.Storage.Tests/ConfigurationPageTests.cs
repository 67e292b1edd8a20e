using System.Collections;
using System.ComponentModel;
using System.Globalization;
using System.Reflection;
using Microsoft.Extensions.Configuration;
using Orleans.Configuration;
using Xunit;

namespace Orleans.Raft.Storage.Tests;

/// <summary>docs/configuration.md has every option and its default.</summary>
public sealed class ConfigurationPageTests
{
    private static readonly string[] Page = File.ReadAllLines(
        Path.Combine(Programs.Repository, "docs/configuration.md")
    );

    public static TheoryData<object> Options() =>
        [
            new RaftOptions(),
            new RaftGroupOptions(),
            new RaftGrainStorageOptions(),
            new RaftEngineOptions(),
            new RaftClusteringOptions(),
            new RaftTlsOptions(),
            new RaftReminderOptions(),
            new RaftStreamOptions(),
            new RaftBackupOptions(),
            new RaftSingleActivationOptions(),
        ];

    [Theory]
    [MemberData(nameof(Options))]
    public void The_page_has_every_option_with_its_default_and_no_other(object options)
    {
        var written = RowsOf(options).Select(cells => $"{NameOf(cells)} = {cells[2].Trim('`')}");
        var real = PropertiesOf(options)
            .Select(property => $"{property.Name} = {Text(property.Name, property.GetValue(options))}");
        Assert.Equal(real.Order(StringComparer.Ordinal), written.Order(StringComparer.Ordinal));
    }

    [Theory]
    [MemberData(nameof(Options))]
    public void The_editor_hides_the_expert_options_and_no_other(object options)
    {
        var expert = SharedRowsOf("Expert options", options).Select(NameOf);
        var hidden = PropertiesOf(options)
            .Where(property =>
                property.GetCustomAttribute<EditorBrowsableAttribute>()?.State is EditorBrowsableState.Never
            )
            .Select(property => property.Name);
        Assert.Equal(expert.Order(StringComparer.Ordinal), hidden.Order(StringComparer.Ordinal));
    }

    private static IEnumerable<string> Section(string title) =>
        Page.SkipWhile(line => line != $"## {title}")
            .Skip(1)
            .TakeWhile(line => !line.StartsWith("## ", StringComparison.Ordinal));

    private static IEnumerable<string[]> RowsOf(object options) =>
        Rows(Section(options.GetType().Name))
            .Concat(SharedRowsOf("Tuning options", options))
            .Concat(SharedRowsOf("Expert options", options));

    // The closing sections have options of all classes, so each is written with its class.
    private static IEnumerable<string[]> SharedRowsOf(string title, object options) =>
        Rows(Section(title))
            .Where(cells => cells[1].StartsWith($"`{options.GetType().Name}.", StringComparison.Ordinal));

    private static string NameOf(string[] cells) => cells[1].Trim('`').Split('.')[^1];

    private static IEnumerable<string[]> Rows(IEnumerable<string> lines) =>
        lines
            .Where(line => line.StartsWith("| `", StringComparison.Ordinal))
            .Select(line => line.Split('|', StringSplitOptions.TrimEntries));

    private static IEnumerable<PropertyInfo> PropertiesOf(object options) =>
        options
            .GetType()
            .GetProperties()
            .Where(property => property.GetCustomAttribute<ObsoleteAttribute>() is null)
            // Another spelling of an option, for configurations.
            .Where(property => property.GetCustomAttribute<ConfigurationKeyNameAttribute>() is null);

    private static string Text(string name, object? value) =>
        value switch
        {
            null => "–",
            "" => "empty",
            bool truth => truth ? "true" : "false",
            TimeSpan { TotalSeconds: < 1 } time => $"{time.TotalMilliseconds:0} ms",
            TimeSpan time => $"{time.TotalSeconds:0} s",
            Enum or string => $"{value}",
            IEnumerable items => items.Cast<object>().Any() ? string.Join(", ", items.Cast<object>()) : "empty",
            _ when name.EndsWith("Bytes", StringComparison.Ordinal)
                    || name.EndsWith("Size", StringComparison.Ordinal) =>
                $"{Convert.ToInt64(value, CultureInfo.InvariantCulture) >> 20} MiB",
            _ => string.Create(CultureInfo.InvariantCulture, $"{value:#,0}"),
        };
}
