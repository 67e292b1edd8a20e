using Orleans.Raft.Storage.States;

namespace Orleans.Raft.Storage.Migration;

/// <summary>Serializes states that come from another grain storage.</summary>
internal interface ICheckedSerializer
{
    /// <summary>A state's payload, which is checked to have all of it.</summary>
    ReadOnlyMemory<byte> Serialize<T>(T state, StateSerializer writer, string id);
}
