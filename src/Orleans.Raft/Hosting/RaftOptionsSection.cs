using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;

namespace Orleans.Configuration;

/// <summary>
/// Reads <see cref="RaftOptions"/> from <c>Orleans:Raft</c> where a provider is added by configuration; not where the
/// silo binds them itself, since lists would have each name twice.
/// </summary>
internal sealed class RaftOptionsSection(
    IConfiguration configuration,
    IEnumerable<IOptionsChangeTokenSource<RaftOptions>> bound
) : IConfigureOptions<RaftOptions>
{
    /// <inheritdoc/>
    public void Configure(RaftOptions options)
    {
        if (!bound.Any())
        {
            configuration.GetSection(RaftSectionValidator.RaftSection).Bind(options);
        }
    }
}

/// <summary>
/// Reads <see cref="RaftOptions.AllowClientManagement"/> even if nothing else of the section is read. A setting that
/// shuts clients out must not depend on how the providers were added.
/// </summary>
internal sealed class ClientManagementSetting(IServiceProvider services) : IConfigureOptions<RaftOptions>
{
    private const string Key = $"{RaftSectionValidator.RaftSection}:{nameof(RaftOptions.AllowClientManagement)}";

    /// <inheritdoc/>
    public void Configure(RaftOptions options)
    {
        if (bool.TryParse(services.GetService<IConfiguration>()?[Key], out var isAllowed))
        {
            options.AllowClientManagement = isAllowed;
        }
    }
}

/// <summary>Adds it, once.</summary>
internal static class RaftOptionsSectionExtensions
{
    /// <summary>Adds it, once, and before all that is set in code.</summary>
    public static void BindRaftOptions(this IServiceCollection services)
    {
        if (services.All(service => service.ImplementationType != typeof(RaftOptionsSection)))
        {
            services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<RaftOptions>, RaftOptionsSection>());
        }
    }
}
