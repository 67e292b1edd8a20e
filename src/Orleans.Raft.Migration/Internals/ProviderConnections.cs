using System.Data.Common;
using System.Reflection;
using Orleans.Configuration;

namespace Orleans.Raft.Migration;

/// <summary>Connects as Orleans' providers do. Their options keep some of the ways to do that internal.</summary>
internal static class ProviderConnections
{
    public static RaftException Unsupported(string cause) =>
        new($"The states cannot be listed, because {cause}. Pass a function that lists them to MoveFrom or MoveTo.");

    public static DbConnection Create(AdoNetGrainStorageOptions options) =>
        options.DataSource?.CreateConnection()
        ?? typeof(AdoNetGrainStorageOptions)
            .Assembly.GetType("Orleans.Persistence.AdoNet.Storage.DbConnectionFactory")
            ?.GetMethod("CreateConnection", [typeof(string), typeof(string)])
            ?.Invoke(null, [options.Invariant, options.ConnectionString]) as DbConnection
        ?? throw Hidden(nameof(options.DataSource));

    public static Task<TClient> CreateAsync<TClient>(object options) =>
        options.GetType().GetProperty("CreateClient", BindingFlags.Instance | BindingFlags.NonPublic)?.GetValue(options)
            is Func<Task<TClient>> create
            ? create()
            : throw Hidden(typeof(TClient).Name);

    private static RaftException Hidden(string option) =>
        new($"This release of Orleans does not show how the provider connects. Set {option} in its options.");
}
