using System.Diagnostics.Metrics;

namespace Orleans.Raft.Storage.States;

/// <summary>Packs the writes of one provider's grains, and keeps the silo's <see cref="BaseCache"/> up to date.</summary>
internal sealed class StatePacker(string provider, GroupRouter router, BaseCache cache, Meter? meter) : IPayloadEncoder
{
    private readonly Counter<long>? _writes = meter?.CreateCounter<long>(
        "orleans-raft-large-writes",
        "{write}",
        "Writes of states from 4 KiB on, by the form in which they were sent."
    );
    private readonly Counter<long>? _bytes = meter?.CreateCounter<long>(
        "orleans-raft-large-write-size",
        "By",
        "The bytes of those states, as they were serialized and as they were sent."
    );

    /// <inheritdoc/>
    public bool Suits(in GrainCommand plain) => Envelope.Suits(plain);

    /// <inheritdoc/>
    public async Task<GrainAnswer> SendAsync(
        RaftStateId id,
        GrainCommand plain,
        bool mustStayPlain,
        Func<GrainCommand, long, Task<GrainAnswer>> send
    )
    {
        var answer = await SendAsync(mustStayPlain ? new(plain) : Pack(id.GrainId, id.StateName, plain));
        return answer.Result is GrainResult.NoBase ? await SendAsync(PatchPolicy.Pack(plain, history: null)) : answer;

        async Task<GrainAnswer> SendAsync(PackedWrite write)
        {
            // The base counts even if the cache has it, because the cache may drop it while the write waits.
            var plainBytes = write.Command.Payload.Equals(plain.Payload) ? 0L : plain.Payload.Length;
            var decided = await send(write.Command, plainBytes + (write.History?.Base?.Plain.Length ?? 0));
            OnAnswered(id.GrainId, id.StateName, plain.Payload.Length, write, decided);
            return decided;
        }
    }

    /// <inheritdoc/>
    public void OnRead(RaftStateId id, in GrainRecord record, in UnpackedState plain)
    {
        if (record.BaseId == 0 || plain.Base is not { } bytes || !UsesBase(bytes.Length))
        {
            return;
        }

        var history = cache.Find((provider, id.GrainId, id.StateName));
        if (history?.Base?.Id != record.BaseId)
        {
            history = new(new KnownPatchBase(record.BaseId, record.Payload, plain.Spent == 0 ? [.. bytes] : bytes));
        }

        cache.Set((provider, id.GrainId, id.StateName), history with { Spent = plain.Spent, Version = record.Version });
    }

    /// <summary>The form in which a plain write is sent.</summary>
    private PackedWrite Pack(GrainId grain, string state, in GrainCommand plain)
    {
        if (!UsesBase(plain.Payload.Length))
        {
            return new(router.Pack(plain));
        }

        // A record of another version, or that of a lost write, may have another base.
        var history = cache.Find((provider, grain, state));
        var isCurrent = plain.Precondition.Operations.IsEmpty && plain.Precondition.Version == history?.Version;
        return PatchPolicy.Pack(plain, isCurrent ? history : null);
    }

    /// <summary>A group has stored a write, or refused its patch.</summary>
    private void OnAnswered(GrainId grain, string state, int plainBytes, in PackedWrite write, in GrainAnswer answer)
    {
        if (write.History is { } history)
        {
            cache.Set(
                (provider, grain, state),
                answer.Record is { } record ? history with { Version = record.Version } : null
            );
        }

        var form = write.Command switch
        {
            _ when answer.Result is GrainResult.NoBase => "refused",
            { Base.IsNew: true } => "base",
            { Base: not null } => "patch",
            { Operation.Serializer.IsPacked: true } => "compressed",
            _ => "plain",
        };
        _writes?.Add(1, new("provider", provider), new("form", form));
        _bytes?.Add(answer.Record is null ? 0 : plainBytes, new("provider", provider), new("as", "serialized"));
        _bytes?.Add(write.Command.Payload.Length, new("provider", provider), new("as", "sent"));
    }

    private bool UsesBase(int bytes) =>
        bytes >= PatchPolicy.LeastBytes && router.Packing is RaftStatePacking.Patch && cache.Takes(bytes);
}
