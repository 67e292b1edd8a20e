using Google.Protobuf;
using Orleans.Raft.Storage.Clustering;
using Schema = Orleans.Raft.Wire.TableSchema;

namespace Orleans.Raft.Storage.Tests.Clustering;

/// <summary>A table with the position to which its log is applied.</summary>
internal sealed class TableLog
{
    private TableState _state = new();

    public long Applied { get; private set; } = 1;

    public TableView View => _state.View;

    public TableOutcome Apply(TableCommand command) => _state.Apply(++Applied, command);

    public byte[] Encode() => _state.ToSchema().ToByteArray();

    /// <summary>As after a restart.</summary>
    public void Reload() => _state = TableState.Of(Schema.State.Parser.ParseFrom(Encode()));
}
