using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Raft;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;

namespace Orleans.Configuration;

/// <summary>Checks <see cref="RaftBackupOptions"/> when the silo starts.</summary>
internal sealed class RaftBackupOptionsValidator(IServiceProvider services) : IConfigurationValidator
{
    /// <summary>The configuration section of the options.</summary>
    public const string Section = "Orleans:Raft:Backup";

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <inheritdoc/>
    public void ValidateConfiguration()
    {
        var options = services.GetRequiredService<IOptions<RaftBackupOptions>>().Value;
        var mistake = FindMistake(
            options,
            services.GetService<ConfiguredStore>()?.Sink is not null
                || services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(IRaftBackupSink)),
            services.GetRequiredService<IOptions<RaftOptions>>().Value.DataDirectory
        ) ?? FindUnsaved(options);
        if (mistake is not null)
        {
            throw new OrleansConfigurationException($"{nameof(RaftBackupOptions)}.{mistake}");
        }

        if (options.Directory is { Length: > 0 } directory)
        {
            services
                .GetService<MistypedSettings>()
                ?.Record("RaftBackupOptions.Directory", AmbiguousSettingValues.FindInDirectory(directory));
        }
    }

    /// <summary>What is wrong with the options, beginning with the option's name; null if they are valid.</summary>
    public static string? FindMistake(RaftBackupOptions options, bool hasSink, string? dataDirectory) =>
        FindMistakeInPlace(options, hasSink, dataDirectory)
        ?? FindMistakeInKeys(options)
        ?? Outside(nameof(options.Interval), options.Interval, Second, TimeSpan.FromDays(366))
        ?? FindMistakeInIncrements(options)
        ?? Outside(
            nameof(options.VerifyInterval),
            options.VerifyInterval == TimeSpan.Zero ? null : options.VerifyInterval,
            Second,
            TimeSpan.FromDays(366)
        )
        ?? Outside(nameof(options.MaxHold), options.MaxHold, TimeSpan.FromMilliseconds(1), Second)
        ?? Outside(nameof(options.RetryTimeout), options.RetryTimeout, Second, TimeSpan.FromDays(1))
        ?? Outside(nameof(options.Timeout), options.Timeout, Second, TimeSpan.FromDays(30))
        ?? FindMistakeInRetention(options);

    private static string? FindMistakeInRetention(RaftBackupOptions options)
    {
        if (options.Keep < 1)
        {
            return $"Keep is {options.Keep}, and must be at least 1.";
        }

        if (options.MaxAge <= TimeSpan.Zero)
        {
            return $"MaxAge is {options.MaxAge}, and must be positive.";
        }

        if (options.Offset < TimeSpan.Zero || options.Offset >= options.Interval)
        {
            return $"Offset is {options.Offset}, and must be at least zero and less than Interval.";
        }

        return null;
    }

    private string? FindUnsaved(RaftBackupOptions options) =>
        options.Interval is not null
        && services
            .GetServices<RaftGroupFamily>()
            .FirstOrDefault(static one => one is { IsCustom: true, Options.AcceptNoBackup: false })
            is { } family
            ? $"Interval is set, but no backup can contain the custom state machine '{family.Name}'. Save its state in "
                + $"another way, and set {nameof(RaftGroupOptions)}.{nameof(RaftGroupOptions.AcceptNoBackup)} for it."
            : null;

    private static string? FindMistakeInPlace(RaftBackupOptions options, bool hasSink, string? dataDirectory) =>
        options.Directory switch
        {
            null or "" => options.Interval is null || hasSink
                ? null
                : $"Interval is set, but the backups have nowhere to go. Set {Section}:Directory, :S3 or :Azure, or "
                    + $"register an {nameof(IRaftBackupSink)}.",
            _ when hasSink => $"Directory is set, and an {nameof(IRaftBackupSink)} is registered or an object store "
                + "is configured. Remove one of them.",
            ['~', ..] => $"Directory is '{options.Directory}', but only a shell expands '~'. Give the full path.",
            var url when LocalFiles.IsUrl(url) => $"Directory: {LocalFiles.DescribeUrl(url)} For an object store, set "
                + $"{Section}:S3 or :Azure instead. Mount other storage as a volume, or register an {nameof(IRaftBackupSink)}.",
            var directory when !string.IsNullOrWhiteSpace(dataDirectory) && IsWithin(directory, dataDirectory) =>
                $"Directory is '{directory}', which is inside the data directory, and would be lost with it. Choose "
                    + "another directory.",
            _ => null,
        };

    private static string? FindMistakeInIncrements(RaftBackupOptions options) =>
        options.IncrementInterval switch
        {
            null => options.KeepIncrements is null ? null : "KeepIncrements is set, but IncrementInterval is not.",
            _ when options.Interval is null =>
                "IncrementInterval is set, but Interval is not. Increments build on scheduled full backups.",
            { } interval when interval < Second || interval >= options.Interval =>
                $"IncrementInterval is {interval}, and must be at least {Second} and less than Interval.",
            { } interval => Outside(
                nameof(options.KeepIncrements),
                options.KeepIncrements,
                interval,
                TimeSpan.FromDays(3660)
            ),
        };

    private static string? FindMistakeInKeys(RaftBackupOptions options)
    {
        var mistakes = options.Keys.Select(static key => BackupKeys.FindMistake(key.Key, key.Value));
        if (mistakes.OfType<string>().FirstOrDefault() is { } mistake)
        {
            return $"Keys: {mistake}";
        }

        if (options.EncryptWith is not { Length: > 0 } name)
        {
            return options.Keys.Count == 0
                ? null
                : $"Keys is set, but EncryptWith is not, so new backups would not be encrypted. Set {Section}:EncryptWith to a key's name.";
        }

        if (options.Keys.ContainsKey(name))
        {
            return null;
        }

        return BackupKeys.IsName(name)
            ? $"EncryptWith is '{name}', and there is no such key. Set {Section}:Keys:{name}."
            : $"EncryptWith must be the name of a key. The key itself belongs in {Section}:Keys:NAME.";
    }

    private static bool IsWithin(string inner, string outer)
    {
        var path = Path.GetRelativePath(outer, inner);
        return !Path.IsPathRooted(path) && path.Split(Path.DirectorySeparatorChar)[0] != "..";
    }

    private static string? Outside(string name, TimeSpan? value, TimeSpan least, TimeSpan most) =>
        value < least || value > most ? $"{name} is {value}, and must be from {least} to {most}." : null;
}
