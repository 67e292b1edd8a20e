using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Tests.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Provider;

public sealed class AmbiguousSettingValuesTests
{
    [Theory]
    [InlineData("quotes", "\"/data\"", "'/data'", "/app/\"/data\"", "\u201C/data\u201D")]
    [InlineData("stray blank", " /data", "/data ", "/data /s1", "/data\r", "/data # the volume", "\uFEFF/data")]
    [InlineData(
        "variable",
        "${STATE}/raft",
        "/data/raft-$HOSTNAME",
        "/data/$(POD)",
        "%APPDATA%",
        "{{ dir }}",
        "~/raft"
    )]
    [InlineData("is empty", "")]
    public void A_directory_with_what_a_shell_would_have_removed_is_a_mistake(string flaw, params string[] paths) =>
        Assert.All(paths, path =>
            Assert.Contains(flaw, AmbiguousSettingValues.FindInDirectory(path), StringComparison.Ordinal)
        );

    [Fact]
    public void Unusual_names_of_directories_are_no_mistakes()
    {
        string[] paths =
        [
            "data",
            "../my data/",
            "/home/o'brien",
            @"\\host\c$\raft",
            "/C#/100%",
            "/%C3%A4",
            "/RUNNER~1/ä",
        ];
        Assert.All(paths, static path => Assert.Null(AmbiguousSettingValues.FindInDirectory(path)));
    }

    [Theory]
    [InlineData("24:00:00", "1.00:00:00")]
    [InlineData(" 168:00:00 ", "7.00:00:00")]
    [InlineData("36:15:10", "1.12:15:10")]
    [InlineData("2", "02:00:00")]
    [InlineData("23:59:59", null)]
    [InlineData("24.00:00:00", null)]
    [InlineData("1:00:00:00", null)]
    [InlineData("0", null)]
    public void Hours_that_would_be_days_are_a_mistake(string text, string? advice) =>
        Assert.Equal(advice, AmbiguousSettingValues.FindInDuration(text)?.Split("Write ")[1].Split(' ')[0]);

    [Fact]
    public void A_mistake_is_logged_once_and_ends_when_a_reload_corrects_it()
    {
        var (configuration, lines) = (new ConfigurationBuilder().AddInMemoryCollection().Build(), new LogLines());
        var section = configuration.GetSection("Orleans:Raft");
        section["AuditInterval"] = "48:00:00";
        var services = new ServiceCollection().AddSingleton<IConfiguration>(configuration).AddLogging().AddRaft();
        services.AddSingleton<ILoggerFactory>(lines);
        services.Configure<RaftOptions>(section);
        using var provider = services.BuildServiceProvider();
        var placement = provider.GetRequiredService<PlacementSource>();
        RaftSectionValidator.OfRaft(provider).ValidateConfiguration();

        configuration.Reload();
        Assert.Equal(TimeSpan.FromDays(48), placement.Read().AuditInterval);
        Assert.StartsWith(
            "Orleans:Raft:AuditInterval is '48:00:00'",
            Assert.Single(lines.Warnings),
            StringComparison.Ordinal
        );

        section["AuditInterval"] = "2.00:00:00";
        configuration.Reload();
        Assert.Equal(TimeSpan.FromDays(2), placement.Read().AuditInterval);
        Assert.Empty(provider.GetRequiredService<MistypedSettings>().Find());
    }
}
