using System.Collections.Immutable;
using System.Text;
using Orleans.Raft.Storage.Rows;

namespace Orleans.Raft.Storage.States;

/// <summary>
/// What a write or clear requires of the stored record: the ETag of Orleans' contract, widened after an unknown outcome
/// to "the ETag, or what my lost operation wrote" (docs/safety/states.md#unknown-outcome). It is encoded in the
/// state's ETag text, so it migrates with the state: <c>500.3-…</c>, or <c>none?process:number</c>, or
/// <c>500.3-…+none?process:number!process:number</c>. An exclamation mark precedes a lost operation that deletes the
/// record, or lets it be purged. A cleared state has <c>500.3-…+none</c>.
/// </summary>
/// <param name="AcceptsAbsence">Holds when there is no record at all.</param>
/// <param name="Version">Holds when the record has this version.</param>
/// <param name="Operations">Holds when the record was written by one of these, oldest first.</param>
/// <param name="Deletes">Bit mask of the operations that delete the record; the lowest bit is the first operation. Only
/// the ETag carries it: a command tells the group only that absence is accepted.</param>
internal readonly record struct WritePrecondition(
    bool AcceptsAbsence,
    RecordVersion? Version,
    ImmutableArray<OperationId> Operations,
    byte Deletes = 0
)
{
    /// <summary>
    /// Maximum number of lost operations kept; beyond it the oldest is dropped. That can cause a conflict, which a read
    /// resolves, but never an overwritten value.
    /// </summary>
    public const int MaxOperations = 8;

    /// <summary>An ETag that expects no record, as null does.</summary>
    public const string NoRecord = "none";

    /// <summary>There must be no record.</summary>
    public static WritePrecondition Absent { get; } = new(true, null, []);

    /// <summary>Matches no record: the meaning of an ETag that the provider never issued.</summary>
    public static WritePrecondition Never { get; } = new(false, null, []);

    /// <summary>The record must have exactly this version.</summary>
    public static WritePrecondition Exactly(RecordVersion version) => new(false, version, []);

    /// <summary>The record must be this one. That of a cleared state may also have been purged.</summary>
    public static WritePrecondition Of(in GrainRecord? record) =>
        record is { } present ? new(!present.Exists, present.Version, []) : Absent;

    /// <summary>Reads a state's ETag; null and empty mean that there must be no record.</summary>
    public static WritePrecondition Parse(string? etag)
    {
        if (string.IsNullOrEmpty(etag))
        {
            return Absent;
        }

        if (RecordVersion.TryParse(etag, out var plain))
        {
            return Exactly(plain);
        }

        var parts = etag.Split('?', '!');
        if (!TryParseBase(parts[0], out var expectation) || parts.Length - 1 > MaxOperations)
        {
            return Never;
        }

        var operations = ImmutableArray.CreateBuilder<OperationId>(parts.Length - 1);
        var mark = parts[0].Length;
        var deletes = 0;
        foreach (var part in parts.AsSpan(1))
        {
            if (!OperationId.TryParse(part, out var operation))
            {
                return Never;
            }

            deletes |= etag[mark] == '!' ? 1 << operations.Count : 0;
            mark += 1 + part.Length;
            operations.Add(operation);
        }

        return expectation with
        {
            Operations = operations.MoveToImmutable(),
            Deletes = (byte)deletes,
        };
    }

    /// <summary>Whether <paramref name="record"/> (null: no record) is what is expected.</summary>
    public bool Holds(in GrainRecord? record) =>
        record is { } present
            ? (Version is { } version && present.Version == version) || Operations.Contains(present.Operation)
            : AcceptsAbsence;

    /// <summary>
    /// The expectation to use after <paramref name="operation"/>, sent with this expectation, ended with an unknown
    /// outcome.
    /// </summary>
    public WritePrecondition OrWrittenBy(OperationId operation, bool deletes)
    {
        var kept =
            Operations.Length < MaxOperations
                ? this
                : this with
                {
                    Operations = Operations.RemoveAt(0),
                    Deletes = (byte)(Deletes >> 1),
                };
        return kept with
        {
            AcceptsAbsence = AcceptsAbsence || deletes,
            Operations = kept.Operations.Add(operation),
            Deletes = (byte)(kept.Deletes | (deletes ? 1 << kept.Operations.Length : 0)),
        };
    }

    /// <summary>
    /// The expectation after a read found <paramref name="record"/>. A lost operation may still arrive, and the group
    /// accepts it only if its expectation matches that record. Such operations are kept; the others can no longer
    /// succeed. If a kept operation deletes the record, absence stays accepted too.
    /// </summary>
    public WritePrecondition AfterReading(in GrainRecord? record)
    {
        var found = Of(record);
        if (!Operations.IsDefaultOrEmpty)
        {
            var writer = record is { } written ? Operations.IndexOf(written.Operation) : -1;
            if (writer >= 0)
            {
                return found.OrLostAfter(this, writer + 1);
            }

            if (Holds(record))
            {
                return found.OrLostAfter(this, 0);
            }
        }

        return found;
    }

    /// <summary>The state's ETag; null for "no record".</summary>
    public string? ToETag()
    {
        if (Operations.Length == 0 && !(AcceptsAbsence && Version is not null))
        {
            return Version?.ToString();
        }

        var text = new StringBuilder(Version?.ToString());
        if (AcceptsAbsence)
        {
            text.Append(Version is null ? NoRecord : "+" + NoRecord);
        }

        int deletes = Deletes;
        foreach (var operation in Operations)
        {
            text.Append((deletes & 1) != 0 ? '!' : '?').Append(operation.ToString());
            deletes >>= 1;
        }

        return text.ToString();
    }

    private WritePrecondition OrLostAfter(in WritePrecondition before, int first)
    {
        var deletes = (byte)(before.Deletes >> first);
        return this with
        {
            AcceptsAbsence = AcceptsAbsence || deletes != 0,
            Operations = before.Operations.RemoveRange(0, first),
            Deletes = deletes,
        };
    }

    private static bool TryParseBase(string text, out WritePrecondition expectation)
    {
        expectation = Absent;
        if (text == NoRecord)
        {
            return true;
        }

        var acceptsAbsence = text.EndsWith("+" + NoRecord, StringComparison.Ordinal);
        var versionText = acceptsAbsence ? text.AsSpan(0, text.Length - NoRecord.Length - 1) : text;
        var isVersion = RecordVersion.TryParse(versionText, out var version);
        expectation = new WritePrecondition(acceptsAbsence, version, []);
        return isVersion;
    }
}
