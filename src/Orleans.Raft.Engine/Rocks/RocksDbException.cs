namespace Orleans.Raft.Storage.Engine;

/// <summary>A failure that RocksDB has reported.</summary>
/// <param name="message">RocksDB's text, which begins with the kind of the failure.</param>
internal sealed class RocksDbException(string message) : Exception(message);
