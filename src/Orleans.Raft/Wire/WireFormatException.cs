namespace Orleans.Raft.Wire;

/// <summary>
/// Bytes do not match the schema. The only exception that reading untrusted bytes throws; the message names the
/// value that was read, the offset within it, what was expected and what was found.
/// </summary>
internal sealed class WireFormatException(string message) : Exception(message);
