using System.Globalization;
using Orleans.Raft.Cluster.Tests.History;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.Indexes;

/// <summary>
/// Writes notes through silo processes, remembers every version, and judges queries by the documented promise. A
/// version may be seen from when its write begins until the write of the next one is acknowledged.
/// </summary>
internal sealed class NoteModel(ProviderSilo[] silos, int notes)
{
    public static readonly string[] Tags = ["red", "green", "blue"];

    private readonly Lock _gate = new();

    // For each note, null or TAG:RANK. The last version may still be under way.
    private readonly List<string?>[] _versions =
    [
        .. Enumerable.Range(0, notes).Select(_ => new List<string?> { null }),
    ];
    private readonly int[] _acknowledged = new int[notes];
    private int _judged;

    /// <summary>How many queries have been read to their end and found right.</summary>
    public int Judged => Volatile.Read(ref _judged);

    /// <summary>Changes or clears a note, and repeats that until it is acknowledged.</summary>
    public async Task ChangeAsync(int note, Random random)
    {
        var (key, text) = (
            $"n{note:000}/tagged",
            random.Next(8) == 0 ? null : $"{Tags[random.Next(3)]}:{random.Next(-9, 9)}"
        );
        lock (_gate)
        {
            _versions[note].Add(text);
        }

        await Until.AsyncTrue(
            async () =>
            {
                var silo = silos[random.Next(silos.Length)];
                var read = await silo.DoAsync("read", key, null, null);
                return read.Outcome == "done"
                    ? await silo.DoAsync(text is null ? "clear" : "write", key, read.ETag, text)
                    : read;
            },
            answer => answer.Outcome == "done"
        );
        lock (_gate)
        {
            _acknowledged[note]++;
        }
    }

    /// <summary>Reads all pages of a query, each through any of the silos that declare the index.</summary>
    public async Task QueryAsync(Func<ProviderSilo[]> declaring, Random random)
    {
        var (tag, results, token) = (Tags[random.Next(3)], new List<(int Note, string Text)>(), (string?)null);
        int[] first;
        lock (_gate)
        {
            first = [.. _acknowledged];
        }

        do
        {
            var page = await Until.AsyncTrue(
                () => random.GetItems(declaring(), 1)[0].DoAsync("query", tag, token, null),
                answer => answer.Outcome is not ("failed" or "lost")
            );
            Safety.Holds(page.Outcome == "done", $"{page.Text}");
            results.AddRange(
                from item in page.Text?.Split(',') ?? []
                select (int.Parse(item[1..4], CultureInfo.InvariantCulture), item[5..])
            );
            token = page.ETag;
        } while (token is not null);

        lock (_gate)
        {
            Safety.Check(() => Judge(tag, results, first));
            _judged++;
        }
    }

    private void Judge(string tag, List<(int Note, string Text)> results, int[] first)
    {
        var places = results.ConvertAll(one =>
            (-int.Parse(one.Text.Split(':')[1], CultureInfo.InvariantCulture), one.Note)
        );
        Assert.Equal(places.Distinct().Order(), places);
        for (var note = 0; note < notes; note++)
        {
            var possible = _versions[note][first[note]..];
            var matching = possible.FindAll(text => text?.Split(':')[0] == tag);
            var returned = results.Where(one => one.Note == note).Select(one => one.Text).ToList();
            var mustBeThere = matching.Count == possible.Count && possible.Distinct().Count() == 1;
            Assert.True(
                returned.TrueForAll(matching.Contains) && (!mustBeThere || returned.Count == 1),
                $"{tag}: note {note} was [{string.Join(", ", possible)}], and is returned as [{string.Join(", ", returned)}]"
            );
        }
    }
}
