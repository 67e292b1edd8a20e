using System.Globalization;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Raft;
using Orleans.Runtime;

namespace ClusteringSilo;

/// <summary>An index on the notes in the state <c>tagged</c>, whose texts have the form <c>TAG:RANK</c>.</summary>
internal static class NoteQueries
{
    private const int PageSize = 7;

    public static RaftIndex<Note> ByTag { get; } =
        RaftIndex
            .For<Note>(GrainType.Create("note"), "tagged")
            .On("by-tag", note => note.Text.Split(':')[0])
            .ThenByDescending(note => int.Parse(note.Text.Split(':')[1], CultureInfo.InvariantCulture));

    /// <summary>A page of a tag's notes: <c>done NEXT-TOKEN KEY=TEXT,…</c>, or <c>failed - ERROR</c>.</summary>
    public static async Task<string> ReadPageAsync(IServiceProvider services, string tag, string? token)
    {
        try
        {
            var catalog = services.GetRequiredKeyedService<IRaftStorageCatalog>("raft");
            var page = await catalog.Query(ByTag).Equal(tag).ToPageAsync(PageSize, token);
            var items = page.Items.Select(item => $"{item.GrainId.Key}={item.State.Text}").DefaultIfEmpty("-");
            return $"done {page.NextToken ?? "-"} {string.Join(',', items)}";
        }
        catch (Exception exception)
        {
            // The test accepts only the errors that are documented.
            var outcome = exception is RaftException ? "failed" : "unexpected";
            return $"{outcome} - {exception.GetType().Name}:{exception.Message.Replace(' ', '_').ReplaceLineEndings("_")}";
        }
    }
}
