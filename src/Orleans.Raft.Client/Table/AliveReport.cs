using Orleans.Raft.Wire;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Clustering;

/// <summary>The time at which a silo was alive, as it reports it.</summary>
/// <param name="Silo">Address in its parsable form.</param>
/// <param name="Time">Ticks of UTC, by the silo's own clock.</param>
internal readonly record struct AliveReport(string Silo, long Time)
{
    internal static AliveReport Of(Schema.Alive read) => new(read.Silo.ToText(), read.Time.ToTicks());

    internal Schema.Alive ToSchema() => new() { Silo = Silo, Time = (ulong)Time };
}
