using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans.Raft.Replication;
using Orleans.Raft.Wire;
using Orleans.Runtime;

namespace Orleans.Raft.Hosting;

/// <inheritdoc cref="IRaftEndpoint"/>
internal sealed class RaftEndpoint(
    GrainId id,
    Silo silo,
    ILoggerFactory loggers,
    LocalRaft raft,
    ClientGuard guard,
    CallRejections rejections
) : GrainService(id, silo, loggers), IRaftEndpoint, IIncomingGrainCallFilter
{
    private readonly LocalRaft _raft = raft;

    /// <inheritdoc/>
    public override async Task Init(IServiceProvider serviceProvider)
    {
        await base.Init(serviceProvider);
        _raft.StartOn(new GrainScheduler(Scheduler));
    }

    /// <inheritdoc/>
    public Task Invoke(IIncomingGrainCallContext context) => guard.AdmitSilosAsync(context);

    /// <inheritdoc/>
    public Task DeliverAsync(BatchBytes batch)
    {
        _raft.Receive(batch.ToArray());
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task IsThereAsync() =>
        rejections.OfBatches is { } rejection ? Task.FromException(new RaftException(rejection)) : Task.CompletedTask;

    /// <inheritdoc/>
    public async Task<EndpointAnswer> AskAsync(EndpointQuestion question)
    {
        if (question.ForExtension is { } text)
        {
            var reply = await _raft.Answers.TryAnswerAsync(new PeerRequest { Admin = text });
            return new EndpointAnswer(_raft.Silo) { FromExtension = reply?.HasAdmin is true ? reply.Admin : null };
        }

        var request = question.Request ?? throw new RaftException(ProtocolVersions.Describe(question.Silo, version: 1));
        var answer = await _raft.AnswerAsync(PeerRequest.Parser.ParseFrom(request));
        return new EndpointAnswer(_raft.Silo) { Answer = answer.ToByteArray() };
    }
}

/// <summary>The scheduler of a grain or of the endpoint.</summary>
internal sealed class GrainScheduler(IWorkItemScheduler scheduler) : IReplicaScheduler
{
    private readonly IWorkItemScheduler _scheduler = scheduler;

    /// <inheritdoc/>
    public void Post(Action<object?> action, object? state) => _scheduler.QueueAction(action!, state!);

    /// <inheritdoc/>
    public void PostFlush(Action<object?> flush, object? state) => FlushQueue.Shared.Post(this, flush, state);
}
