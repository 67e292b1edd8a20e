using System.Globalization;
using Microsoft.Extensions.Configuration;
using Orleans.Configuration;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>Reads <see cref="RaftClusteringOptions"/> from the configuration of a silo or client.</summary>
internal static class RaftClusteringSection
{
    /// <summary>
    /// Sets the options that the section names. .NET's binder does not fit: TLS options cannot come from text, and the
    /// error about a misspelled time must name its key.
    /// </summary>
    /// <exception cref="OrleansConfigurationException">A time or a number can't be parsed, or a voter is an object
    /// instead of a string.</exception>
    public static void Bind(IConfigurationSection section, RaftClusteringOptions options)
    {
        options.SiloName = section[nameof(options.SiloName)] ?? options.SiloName;
        options.DataDirectory = section[nameof(options.DataDirectory)] ?? options.DataDirectory;
        options.BindAddress = section[nameof(options.BindAddress)] ?? options.BindAddress;
        options.Secret = section[nameof(options.Secret)] ?? options.Secret;
        options.AlternateSecret = section[nameof(options.AlternateSecret)] ?? options.AlternateSecret;
        options.HeartbeatInterval = Time(section, nameof(options.HeartbeatInterval), options.HeartbeatInterval);
        options.ElectionTimeout = Time(section, nameof(options.ElectionTimeout), options.ElectionTimeout);
        options.OperationTimeout = Time(section, nameof(options.OperationTimeout), options.OperationTimeout);
        if (section[nameof(options.EvictAfter)] is { Length: > 0 })
        {
            options.EvictAfter = Time(section, nameof(options.EvictAfter), default);
        }

        options.VoterCount = Number(section, nameof(options.VoterCount)) ?? options.VoterCount;
        var voters = section.GetSection(nameof(options.Voters));
        var listed = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        foreach (var voter in voters.GetChildren())
        {
            if (voter.GetChildren().Any())
            {
                throw new OrleansConfigurationException(
                    $"{voter.Path} is an object; expected a text: name=host:port in a list, such as "
                        + "[\"s1=10.0.0.1:11311\"], or host:port under the voter's name."
                );
            }

            // The keys of an array are its indexes. An item without a name gets its index as its name.
            if (voter.Key.All(char.IsAsciiDigit) && voter.Value is { } item && item.Contains('='))
            {
                var name = item[..item.IndexOf('=')].Trim();
                if (!listed.Add(name))
                {
                    throw new OrleansConfigurationException(
                        $"{voter.Path} names the voter {name} again; give each voter the name of its own silo."
                    );
                }

                AddVoters(item, options);
            }
            else
            {
                options.Voters[voter.Key] = voter.Value ?? "";
            }
        }

        // A single value, as from an environment variable, may hold all voters: n1=host:port,n2=host:port.
        AddVoters(voters.Value ?? "", options);
    }

    /// <summary>Adds the voters of a text such as <c>n1=host:port,n2=host:port</c>.</summary>
    public static void AddVoters(string text, RaftClusteringOptions options)
    {
        foreach (var voter in text.Split([.. ",; \t\r\n\"'"], StringSplitOptions.RemoveEmptyEntries))
        {
            var sign = voter.IndexOf('=');
            options.Voters[voter[..Math.Max(sign, 0)]] = voter[(sign + 1)..];
        }
    }

    private static int? Number(IConfigurationSection section, string key)
    {
        if (section[key] is not { Length: > 0 } text)
        {
            return null;
        }

        if (int.TryParse(text, CultureInfo.InvariantCulture, out var number))
        {
            return number;
        }

        throw new OrleansConfigurationException($"{section.Path}:{key} is '{text}'; expected a whole number.");
    }

    private static TimeSpan Time(IConfigurationSection section, string key, TimeSpan otherwise)
    {
        if (section[key] is not { } text)
        {
            return otherwise;
        }

        // .NET takes a plain number for days.
        var isUnambiguous = text.Trim() == "0" || text.Contains(':');
        if (isUnambiguous && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time))
        {
            return time;
        }

        throw new OrleansConfigurationException(
            $"{section.Path}:{key} is '{text}'; expected hours, minutes and seconds, such as 00:00:10 for ten seconds."
        );
    }
}
