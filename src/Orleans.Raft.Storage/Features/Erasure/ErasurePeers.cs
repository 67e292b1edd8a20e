using System.Text.Json;
using Google.Protobuf;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Backup;
using Orleans.Raft.Storage.States;
using Orleans.Raft.Wire;
using Step = Orleans.Raft.Wire.ErasureRequest.Types.Step;

namespace Orleans.Raft.Storage.Erasure;

/// <summary>
/// The steps of an erasure that each silo takes itself, both ends. A step may take hours, so a silo runs it in the
/// background, and the same request is sent until the answer says that it is done.
/// </summary>
internal sealed class ErasurePeers(
    IFeatureHost raft,
    LocalActivations activations,
    BackupContext backups,
    GrainKeys keys
)
{
    private const int MaxSteps = 256;

    // Shorter than the timeout of a request.
    private static readonly TimeSpan AnswerLimit = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ListingLimit = TimeSpan.FromMinutes(1);

    private readonly Dictionary<ByteString, Task> _steps = [];

    /// <summary>Returns when some silos have each taken a step after the call.</summary>
    /// <exception cref="RaftUnavailableException">One did not answer, or its step has failed.</exception>
    public Task RunAsync(IEnumerable<string> silos, ErasureRequest step, CancellationToken cancellationToken)
    {
        step.Id = Platform.Current.NewGuid().ToBytes();
        return Task.WhenAll(silos.Select(RunOnAsync));

        async Task RunOnAsync(string silo)
        {
            for (var isDone = false; !isDone; )
            {
                cancellationToken.ThrowIfCancellationRequested();
                var reply = await raft.Peers.AskAsync(silo, new() { Erasure = step.Clone() }, static one =>
                    one.Erasure
                );
                isDone = reply switch
                {
                    { Answer: { Failure: "" } answer } => answer.IsDone,
                    { Answer: { } answer } => throw new RaftUnavailableException($"The silo {silo}: {answer.Failure}"),

                    // A silo without Raft has neither files nor grains with such states.
                    { IsMissing: false } => true,
                    _ when !raft.Peers.IsGone(silo) => throw new RaftUnavailableException(
                        $"The silo {silo} does not answer: {reply.Reason}. It is asked again."
                    ),
                    _ => throw new RaftUnavailableException(
                        $"The silo {silo} does not answer: {reply.Reason}. Start it, or remove it from the cluster and "
                            + "destroy its disk."
                    ),
                };
            }
        }
    }

    /// <summary>Answers another silo, or this one.</summary>
    public async Task<ErasureAnswer> AnswerAsync(ErasureRequest request, CancellationToken stopping)
    {
        Task? running;
        lock (_steps)
        {
            // Those that were not asked for again are of a silo that has crashed.
            if (_steps.Count >= MaxSteps)
            {
                foreach (var ended in _steps.Where(static one => one.Value.IsCompleted).ToList())
                {
                    _steps.Remove(ended.Key);
                }
            }

            if (!_steps.TryGetValue(request.Id, out running))
            {
                _steps[request.Id] = running = Task.Run(() => TakeAsync(request, stopping), stopping);
                running.Ignore();
            }
        }

        if (!await running.CompletesWithinAsync(AnswerLimit, raft.Time, stopping))
        {
            return new();
        }

        lock (_steps)
        {
            _steps.Remove(request.Id);
        }

        return running.IsCompletedSuccessfully
            ? new() { IsDone = true }
            : new() { Failure = running.Exception?.InnerException?.Message ?? "It is stopping." };
    }

    private async Task TakeAsync(ErasureRequest request, CancellationToken stopping)
    {
        if (request.Step is Step.Deactivate)
        {
            var target = new ErasureTarget(
                request.HasType ? request.Type.ToByteArray() : null,
                request.Key.ToByteArray(),
                []
            )
            {
                Types = request.GrainTypes.Count > 0 ? new([.. request.GrainTypes], request.KeepsTypes) : null,
            };
            await DeactivateAsync(target, stopping);
            return;
        }

        if (request.Step is Step.List)
        {
            await ListAsync(JsonSerializer.Deserialize<ListedErasure>(request.Listed.Span)!, stopping);
            return;
        }

        // Each step catches up, because the silo may have got a new replica since the last one.
        await raft.Files.CatchUpAsync(request.Families, stopping);
        await (
            request.Step switch
            {
                Step.CutLogs => raft.Files.CutLogsAsync(stopping),
                Step.Rewrite => raft.Files.RewriteAsync(stopping),
                _ => Task.CompletedTask,
            }
        );
    }

    private async Task ListAsync(ListedErasure erasure, CancellationToken stopping)
    {
        if (backups.Sink is not { } sink)
        {
            return;
        }

        try
        {
            await ErasureList.AddAsync(sink, erasure, stopping).WaitAsync(ListingLimit, raft.Time, stopping);
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            // An application's sink may throw anything.
            throw new RaftUnavailableException($"The list of erasures in {sink} can't be written: {exception.Message}");
        }
    }

    // A prefix may also match the keys of Orleans' grains, and those of the replicas.
    private async Task DeactivateAsync(ErasureTarget target, CancellationToken stopping)
    {
        var active = activations
            .All.Where(one => target.Covers(one.GrainId))
            .Where(one => keys.ClassOf($"{one.GrainId.Type}") is { } grain && StateComparison.IsOfApplication(grain))
            .ToList();
        active.ForEach(static one => one.Deactivate(new(DeactivationReasonCode.ApplicationRequested, "It is erased.")));
        var ended = Task.WhenAll(active.Select(static one => one.Deactivated));
        if (!await ended.CompletesWithinAsync(TimeSpan.FromSeconds(30), raft.Time, stopping))
        {
            throw new RaftUnavailableException("A call keeps one of the grains active.");
        }
    }
}
