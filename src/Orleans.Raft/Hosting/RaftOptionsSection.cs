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
