using Orleans.Storage;

namespace Orleans.Raft.Storage.States;

/// <summary>Derives data from a state that its write carries to the group.</summary>
internal interface IWriteAnnotator
{
    /// <summary>Looks at a state, before the write's first await. Null if the write needs no annotation.</summary>
    /// <exception cref="RaftException">The state must not be written.</exception>
    IWriteAnnotation? Annotate<T>(RaftStateId id, IGrainState<T> state);
}

/// <summary>What an <see cref="IWriteAnnotator"/> has derived from one state.</summary>
internal interface IWriteAnnotation
{
    /// <summary>The command with the annotation, as far as all silos can read that.</summary>
    /// <exception cref="RaftException">The state must not be written.</exception>
    ValueTask<GrainCommand> AddToAsync(GrainCommand command, CancellationToken cancellationToken);
}
