using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Indexes;

namespace Orleans.Raft.Admin;

/// <summary>The version of an index that a request names, and the query that its arguments describe.</summary>
internal sealed record IndexQueryArguments(string Provider, IRaftIndexManagement Management, RaftIndexStatus Status)
{
    /// <summary>The indexes of the provider that the request names, or of all providers.</summary>
    /// <param name="call">The request.</param>
    /// <param name="name">If providers declare an index of this name, the others are not asked: they may be down.</param>
    public static async Task<List<IndexQueryArguments>> ListAsync(AdminCall call, string? name = null)
    {
        var services = call.Silo.Services;
        var all = new List<IndexQueryArguments>();
        var stores = StateStore.Select(services, call.Optional("provider")).ToList();
        var declaring = stores.FindAll(store =>
            services.GetKeyedService<LocalIndexes>(store.Provider)?.All.Any(one => one.Stored.Name == name) is true
        );
        foreach (var store in declaring.Count > 0 ? declaring : stores)
        {
            var management = services.GetRequiredKeyedService<IRaftIndexManagement>(store.Provider);
            var indexes = await management.ListAsync(call.Aborted);
            all.AddRange(indexes.Select(index => new IndexQueryArguments(store.Provider, management, index)));
        }

        return all;
    }

    /// <summary>
    /// If its columns were changed and its version was not, an index exists twice. The request then means the one that
    /// is declared, unless it <paramref name="isDrop"/>.
    /// </summary>
    /// <exception cref="AdminException">No index matches the arguments, or several do.</exception>
    public static async Task<IndexQueryArguments> FindAsync(AdminCall call, bool isDrop = false)
    {
        var name = call.Required("index");
        var version = call.Number("version", 1, int.MaxValue, fallback: 0);
        var all = await ListAsync(call, name);
        var found = all.Where(one => one.Status.Name == name && (version == 0 || one.Status.Version == version))
            .OrderBy(one => one.Status.IsDeclared == isDrop)
            .DistinctBy(one => (one.Provider, one.Status.Version));
        return found.ToList() switch
        {
            [var only] => only,
            [] => throw new AdminException(
                404,
                $"There is no index '{name}'{(version == 0 ? "" : $" of version {version}")}. "
                    + (
                        all.Count == 0
                            ? "No index is declared."
                            : $"There are: {MessageText.List(all.Select(one => $"{one}"))}."
                    )
            ),
            var several => throw new AdminException(
                400,
                $"Several indexes have this name. Give the version or the provider of one: {string.Join(", ", several)}."
            ),
        };
    }

    /// <summary>The query that the request's conditions describe.</summary>
    /// <exception cref="ArgumentException">A value does not fit its column, or there are too many.</exception>
    public IndexQuery QueryOf(AdminCall call)
    {
        // Null has an argument of its own, because any word for it would also be a text that a column can hold.
        var arguments = call.Context.Request.Query;
        var values = arguments["equal"].Select(string? (text) => text ?? "").ToList();
        foreach (var position in arguments["null"].Select(PositionOf).Distinct().Order())
        {
            if (position > values.Count + 1)
            {
                throw new AdminException(400, $"Column {position} can be null only if those before it have values.");
            }

            values.Insert(position - 1, null);
        }

        var filter = new IndexKeyFilter(Status.Name, Status.Columns);
        foreach (var text in values)
        {
            filter = filter.Equal(text is null ? null : ColumnText.Parse(filter.Next, text));
        }

        if (Given("from") is { } from)
        {
            filter = filter.Above(ColumnText.Parse(filter.Next, from), true);
        }

        if (Given("to") is { } to)
        {
            filter = filter.Below(ColumnText.Parse(filter.Next, to), false);
        }

        if (Given("prefix") is { } prefix)
        {
            filter = filter.StartsWith(prefix);
        }

        return new IndexQuery(
            Status.Name,
            Status.Version,
            IndexKeyRange.All,
            call.Optional("skipFailed") == "true"
        ).With(filter);

        // An empty text is a value, and not a missing condition.
        string? Given(string name) => arguments.TryGetValue(name, out var given) ? given[^1] ?? "" : null;
    }

    public override string ToString() => $"'{Status.Name}' (version {Status.Version}) of {Provider}";

    private int PositionOf(string? text) =>
        int.TryParse(text, provider: System.Globalization.CultureInfo.InvariantCulture, out var position)
        && position >= 1
        && position <= Status.Columns.Count
            ? position
            : throw new AdminException(
                400,
                $"The argument 'null' must be the number of a column, from 1 to {Status.Columns.Count}."
            );
}
