using System.Text.Json;

namespace Orleans.Raft;

/// <summary>
/// What streams and journals tell and ask the guard on releases, so that a later release does not misread the
/// application's classes in them (docs/safety/states.md#unlisted-kinds). An external client lacks it.
/// </summary>
internal interface IStoredClasses
{
    /// <summary>Notes the classes that serialized events name. It does not wait.</summary>
    void RecordEvents(ReadOnlyMemory<byte> events);

    /// <summary>Completes when this silo's release has been compared with the earlier ones.</summary>
    /// <exception cref="RaftException">It is refused, or that is not known in time.</exception>
    ValueTask PassAsync(CancellationToken cancellationToken);
}

/// <summary>How grains' journals store values.</summary>
/// <param name="Json">The settings of System.Text.Json; null for Orleans' binary serializer.</param>
internal sealed record JournalFormat(JsonSerializerOptions? Json);
