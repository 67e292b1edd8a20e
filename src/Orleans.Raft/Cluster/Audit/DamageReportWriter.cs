using System.Runtime.CompilerServices;
using System.Text;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>
/// Writes a report to this silo's disk before one of its replicas is deleted for being damaged: the majority may have been
/// wrong, and the cause must be found. Reports contain user data, so logs and events only name them.
/// </summary>
/// <param name="settings">This silo.</param>
/// <param name="groups">Its groups.</param>
/// <param name="states">Its state store.</param>
internal sealed partial class DamageReportWriter(RaftSiloSettings settings, GroupRegistry groups, IStateStore states)
{
    private const int MaxRows = 16;
    private const int MaxValueBytes = 32 << 10;
    private const int MaxKeyBytes = 1 << 10;
    private const int MaxFaultChars = 64 << 10;
    private const int MaxReasonChars = 300;

    private readonly ConditionalWeakTable<Replica, Lazy<Task<string>>> _faults = [];

    /// <summary>The report on an audit's finding, with the first rows that differ between the digests' lists.</summary>
    public static EvidenceRequest Describe(GroupAudit found, ReplicaDigest[] digests)
    {
        var rows = digests.Select(static one => one.Digest.Rows.ToDictionary(static row => row.Key)).ToArray();
        ByteString[] keys =
        [
            .. rows.SelectMany(static one => one.Keys)
                .Distinct()
                .Where(key => digests.All(one => Covers(one.Digest, key)))
                .Where(key => rows.Select(one => one.GetValueOrDefault(key)?.Hash).Distinct().Skip(1).Any())
                .Take(MaxRows),
        ];
        var buckets = RowDigest.FindDifferences([.. digests.Select(static one => one.Digest)]).Count();
        var text = new StringBuilder()
            .AppendLine(
                $"Audit of {found.Group} at {found.Time:u}, at entry {digests[0].Digest.Applied}: {found.Detail}."
            )
            .AppendLine(
                $"The rows are divided into {digests[0].Digest.Sums.Count} parts, and {buckets} of them differ."
            )
            .AppendLine($"The first {keys.Length} rows that differ:");
        foreach (var key in keys)
        {
            text.AppendLine().AppendLine($"Key {Show(key)}");
            foreach (var (digest, row) in digests.Zip(rows.Select(one => one.GetValueOrDefault(key))))
            {
                var value = row is null
                    ? "no row"
                    : $"{row.Length} bytes, hash {row.Hash:x16}, begins {Show(row.Head)}";
                text.AppendLine($"  replica {digest.Id} on {digest.Placed.Silo}: {value}");
            }
        }

        return new EvidenceRequest
        {
            Group = found.Group.ToString(),
            Report = text.ToString(),
            Keys = { keys },
        };
    }

    /// <summary>Saves an audit's report, together with this silo's version of the rows. Returns where it is.</summary>
    public Task<string> SaveAsync(EvidenceRequest request) =>
        Task.Run(() =>
        {
            var text = new StringBuilder(request.Report);
            if (RaftGroupId.TryParse(request.Group, out var group) && groups.ReplicaOf(group) is { } replica)
            {
                foreach (var key in request.Keys.Take(MaxRows))
                {
                    if (states.Get(replica.Generation, key.Span) is { } value)
                    {
                        var kept = Math.Min(value.Length, MaxValueBytes);
                        text.AppendLine()
                            .AppendLine(
                                $"Row {Show(key)} on {settings.Silo} now, {kept} of {value.Length} bytes in Base64:"
                            )
                            .AppendLine(Convert.ToBase64String(value, 0, kept));
                    }
                }
            }

            return Save(request.Group, text.ToString());
        });

    /// <summary>
    /// Adds to a replica's report whether it is damaged. A faulted replica says so only once its evidence is saved, and
    /// the report never waits for the disk.
    /// </summary>
    public void Complete(ReplicaReport report, Replica replica)
    {
        if (replica.Fault is { } fault && (replica.Loss is not null || replica.StoppedAt is not null))
        {
            var saving = _faults.GetValue(replica, one =>
                new(() => Task.Run(() => Save(one.Group.ToString(), Cut(fault, MaxFaultChars))))
            );
            if (saving.Value.IsCompletedSuccessfully)
            {
                report.Evidence = saving.Value.Result;
                report.Damage = replica.Loss is { } loss ? $"can't be read: {Cut(loss, MaxReasonChars)}" : "";
                report.StoppedEntry = replica.StoppedAt?.Entry ?? 0;
            }
        }

        if (replica.IsQuarantined)
        {
            report.Damage = "differs from a majority";
        }
    }

    /// <summary>The beginning of a text that may be too long for the catalog or a file.</summary>
    public static string Cut(string text, int most) => text.Length > most ? $"{text[..most]}..." : text.TrimEnd('.');

    private static bool Covers(Digest digest, ByteString key) =>
        !digest.IsCut || (digest.Rows is [.., var last] && key.Span.SequenceCompareTo(last.Key.Span) <= 0);

    private static string Show(ByteString bytes) => $"\"{string.Concat(bytes.Take(MaxKeyBytes).Select(ShowByte))}\"";

    private static string ShowByte(byte one) =>
        one is >= 0x20 and < 0x7f and not (byte)'\\' and not (byte)'"' ? $"{(char)one}" : $"\\x{one:x2}";

    // A full or broken disk must not prevent the repair.
    private string Save(string group, string report)
    {
        string place;
        try
        {
            place = settings.Files?.SaveEvidence(group, report) ?? "no file (the silo has no data directory)";
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            place = $"no file ({Cut(exception.Message, MaxReasonChars)})";
        }

        LogSaved(settings.Logger, group, settings.Silo, place);
        return place;
    }

    [LoggerMessage(
        EventId = (int)RaftEvent.EvidenceSaved,
        Level = LogLevel.Warning,
        Message = "Replica {Group} on {Silo}: the evidence of what is wrong with it is in {Place}."
    )]
    private static partial void LogSaved(ILogger logger, string group, string silo, string place);
}
