using Orleans.Raft.Cluster;

namespace Orleans.Raft.Storage.Rows;

/// <summary>
/// A feature's stored items that each belong to a grain, such as reminders. An item is an <b>orphan</b> if no silo has
/// the class of its grain.
/// </summary>
internal interface IOrphanSource
{
    /// <summary>What the items are.</summary>
    OrphanKind Kind { get; }

    /// <summary>All items, whether they are orphans or not. This reads all of them from their groups.</summary>
    IAsyncEnumerable<GrainItem> ReadAsync(CancellationToken cancellationToken);
}

/// <summary>Something that is stored for a grain.</summary>
/// <param name="Grain">The grain.</param>
/// <param name="DeleteAsync">Deletes it. Returns false if it has changed or disappeared since it was read.</param>
internal sealed record GrainItem(GrainId Grain, Func<CancellationToken, Task<bool>> DeleteAsync)
{
    public GrainType Type => Grain.Type;

    /// <summary>
    /// Finds the grain whose id a text is, although a type may contain slashes. The default if there is none.
    /// </summary>
    public static Func<string, GrainId> ParserOf(IServiceProvider services)
    {
        var keys = new Hosting.GrainKeys(services);
        return text =>
        {
            if (keys.Parse(text) is var (type, key))
            {
                return GrainId.Create(type, key);
            }

            return GrainId.TryParse(text, out var grain) ? grain : default;
        };
    }
}

/// <summary>A kind of items that make Orleans call their grains, so that orphans among them fail.</summary>
/// <param name="Name">Its name in the HTTP API.</param>
/// <param name="Noun">What one item is called in messages.</param>
/// <param name="RemedyOf">The advice for a grain type, which is given as an argument of a command.</param>
internal sealed record OrphanKind(string Name, string Noun, Func<string, Remedy> RemedyOf)
{
    public static OrphanKind Reminders { get; } = new("reminders", "reminder", Remedies.RemindersOrphaned);

    public static OrphanKind Jobs { get; } = new("jobs", "durable job", Remedies.JobsOrphaned);

    public static OrphanKind Subscriptions { get; } =
        new("subscriptions", "stream subscription", Remedies.SubscriptionsOrphaned);
}
