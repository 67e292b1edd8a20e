using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Orleans.Configuration;

/// <summary>
/// Reads <see cref="RaftOptions"/> from <c>Orleans:Raft</c>, before all that is set in code. The list of initial silos is
/// filled last, and only if code has left it alone: binding adds to a list, so a program that also binds the section would
/// have each name twice.
/// </summary>
internal sealed class RaftOptionsSection(IConfiguration? configuration = null)
    : IConfigureOptions<RaftOptions>,
        IPostConfigureOptions<RaftOptions>
{
    /// <inheritdoc/>
    public void Configure(RaftOptions options)
    {
        if (configuration?.GetSection(RaftSectionValidator.RaftSection).WithoutNulls() is not { } section)
        {
            return;
        }

        // The validator reports such a value. It must not keep a silo with data from starting.
        var management = section.GetSection(nameof(options.AllowClientManagement));
        if (!bool.TryParse(management.Value, out _))
        {
            management.Value = $"{options.AllowClientManagement}";
        }

        section.Bind(options);
        options.InitialSilos = new Postponed(options.InitialSilos);
    }

    /// <inheritdoc/>
    public void PostConfigure(string? name, RaftOptions options)
    {
        if (options.InitialSilos is Postponed { Count: 0 } postponed)
        {
            options.InitialSilos = postponed.Names;
        }
    }

    private sealed class Postponed(IList<string> names) : List<string>
    {
        public IList<string> Names => names;
    }
}

/// <summary>Reads options from the sections of the configuration.</summary>
internal static class RaftOptionsSectionExtensions
{
    /// <summary>Adds the <see cref="RaftOptionsSection"/> and its check, once.</summary>
    public static void BindRaftOptions(this IServiceCollection services)
    {
        if (services.All(service => service.ImplementationType != typeof(RaftOptionsSection)))
        {
            services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<RaftOptions>, RaftOptionsSection>());
            services.Insert(0, ServiceDescriptor.Singleton<IPostConfigureOptions<RaftOptions>, RaftOptionsSection>());
            services.AddTransient<IConfigurationValidator>(RaftSectionValidator.OfRaft);
        }
    }

    /// <summary>Reads options from a section, also after a reload. A null leaves an option at its default.</summary>
    public static void BindSection<TOptions>(this OptionsBuilder<TOptions> options, IConfigurationSection section)
        where TOptions : class =>
        options
            .Configure(values => section.WithoutNulls().Bind(values))
            .Services.AddSingleton<IOptionsChangeTokenSource<TOptions>>(
                new ConfigurationChangeTokenSource<TOptions>(options.Name, section)
            );

    /// <summary>A copy of a section. .NET would bind a null to 0 or false, which turns off what is on by default.</summary>
    public static IConfigurationSection WithoutNulls(this IConfigurationSection section) =>
        new ConfigurationBuilder()
            .AddInMemoryCollection(
                section
                    .AsEnumerable()
                    .Where(static key => key.Value is not null)
                    .DistinctBy(static key => key.Key, StringComparer.OrdinalIgnoreCase)
            )
            .Build()
            .GetSection(section.Path);
}
