namespace Orleans.Raft.Testing;

// The tests' silo programs compile the other part alone.
internal static partial class LoopbackPorts
{
    static partial void OnTaking() => TestWatch.Current?.NoteRealTime();
}
