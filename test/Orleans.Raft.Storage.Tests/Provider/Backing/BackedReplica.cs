using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Raft.Core;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Indexes;
using Orleans.Raft.Storage.Provider;
using Orleans.Raft.Storage.Records;
using Orleans.Raft.Storage.States;
using Orleans.Runtime;

namespace Orleans.Raft.Storage.Tests.Provider;

/// <summary>
/// One replica's state with its payloads in a fake grain storage, through the code that a replica uses.
/// </summary>
internal sealed class BackedReplica
{
    private static readonly RaftGroupId Group = new("raft", 0);
    private static readonly ConfState Alone = ConfState.Of([new ReplicaId(1)]);
    private readonly ReplicaState _state;
    private readonly IStateStore _store;
    private long _index;

    /// <summary>Starts on what is in a store.</summary>
    /// <param name="backing">Where the payloads go.</param>
    /// <param name="store">Where the facts go.</param>
    /// <param name="keepsPayloads">The engine keeps the payloads, too.</param>
    /// <param name="others">Where lost payloads come from; nowhere by default.</param>
    /// <param name="home">Number of the silo's store.</param>
    /// <param name="time">The clock; the system's by default.</param>
    /// <param name="largest">Larger payloads stay in the engine.</param>
    /// <param name="callTime">The clock by which calls of the storage are given up; the system's by default.</param>
    public BackedReplica(
        FakeBacking backing,
        IStateStore store,
        bool keepsPayloads = false,
        IPayloadSource? others = null,
        int home = 1,
        TimeProvider? time = null,
        int largest = int.MaxValue,
        TimeProvider? callTime = null
    )
    {
        _store = store;
        var gate = new BackingStorageStartGate();
        gate.Open();
        var metrics = new BackingMetrics(new Meter(RaftMetrics.Name));
        var rows = new BackingRows(
            "fake",
            backing,
            gate,
            metrics,
            callTime ?? TimeProvider.System,
            NullLogger.Instance
        );
        var machine = new BackedStateMachine(
            LocalGroup.Single,
            rows,
            metrics,
            others ?? new Nobody(),
            time ?? TimeProvider.System,
            NullLogger.Instance,
            keepsPayloads,
            largest
        );
        _state = ReplicaState.Of(machine, store, 1, new ReplicaStoreId(new Guid(home, 0, 0, new byte[8]), 1));
        _index = _state.Load(1).Position.Index;

        // If the search of a new replica ran late, it would put back rows that the test has taken away.
        if (_index == 0 && !SpinWait.SpinUntil(() => machine.Rebuilding.IsCompleted, Until.Limit))
        {
            throw new TimeoutException("The search of an empty replica has not ended.");
        }
    }

    /// <summary>What the storage does not take.</summary>
    public string? Refusal => _state.Refusal;

    public bool IsFetching => _state.IsFetching;

    /// <summary>What it has noted: that all payloads are in the storage.</summary>
    public bool IsWhole =>
        _state.Place is { } place
        && place.Rows.GetMetadata(CompletenessRow.Key) is { } note
        && CompletenessRow.IsWhole(note, place.Home, place.Generation);

    /// <summary>Operations that were sent; set, to send the same ones again.</summary>
    public ulong Operations { get; set; }

    public Task<GrainAnswer> WriteAsync(int key, WritePrecondition expectation, string text) =>
        SendAsync(GrainCommandKind.Write, key, expectation, System.Text.Encoding.UTF8.GetBytes(text));

    public async Task<GrainAnswer> SendAsync(
        GrainCommandKind kind,
        int key,
        WritePrecondition expectation,
        byte[]? payload = null
    )
    {
        payload ??= [];
        var command = new GrainCommand(
            kind,
            0,
            1,
            new OperationId(7, ++Operations),
            expectation,
            Key(key),
            kind is GrainCommandKind.Write ? GrainCommand.ChecksumOf(payload) : 0,
            payload
        );
        return await SendAsync(command);
    }

    public async Task<GrainAnswer> SendAsync(GrainCommand command)
    {
        var answer = GrainAnswer.Decode(Group, _state.Apply(new CommandPosition(1, ++_index, 0), command.Encode()));
        await _state.CommitAsync(new EntryId(1, _index), Alone);
        return answer;
    }

    public async Task SendAsync(IndexCommand command)
    {
        _state.Apply(new CommandPosition(1, ++_index, 0), command.Encode());
        await _state.CommitAsync(new EntryId(1, _index), Alone);
    }

    public async Task DeleteTombstonesAsync()
    {
        while (await _state.QueryAsync(Tombstones.Encode(new Wire.PurgeQuery())) is { IsEmpty: false } step)
        {
            _state.Apply(new CommandPosition(1, ++_index, 0), step);
            await _state.CommitAsync(new EntryId(1, _index), Alone);
        }
    }

    public async Task<IndexPage> ReadAsync(IndexRead read) =>
        IndexPage.Decode(Group, await _state.QueryAsync(read.Encode()));

    public async Task<string?> ReadAsync(int key)
    {
        var answer = GrainAnswer.Decode(Group, await _state.QueryAsync(GrainQuery.Get(0, 1, Key(key)).Encode()));
        return answer.Record is { } record ? Text(record) : null;
    }

    public async Task<GrainPage> ListAsync(int pageBytes) =>
        GrainPage.Decode(Group, await _state.QueryAsync(GrainQuery.List(default, pageBytes).Encode()));

    /// <summary>
    /// Installs another replica's state under a generation, as a snapshot brings it: facts without payloads.
    /// </summary>
    public async Task InstallAsync(BackedReplica other, long generation)
    {
        var batch = new StateBatch(_store, generation) { Applied = other._store.GetApplied(1) };
        foreach (var row in other._store.OpenView(1).Scan(default, default))
        {
            batch.Put(row.Key, row.Value);
        }

        await _store.WriteAsync(batch);
        _index = _state.Load(generation).Position.Index;
    }

    public Task<byte[]?> HashAsync() => _state.HashAsync();

    public void Stop() => _state.Stop();

    public Task ForgetAsync(long generation) => _state.ForgetAsync(generation, CancellationToken.None);

    public async Task<ExportPage> ExportAsync(ExportPage? before, int pageBytes) =>
        ExportPage.Decode(
            Group,
            await _state.QueryAsync(
                GrainQuery.Export(before?.View ?? default, before?.Next ?? default, pageBytes).Encode()
            )
        );

    public static string Text(GrainRecord record) =>
        System.Text.Encoding.UTF8.GetString((record.Open(out var plain) is null ? plain.Bytes : record.Payload).Span);

    public static byte[] Key(int number) => RecordKey.Create(GrainId.Create("cart", $"{number}"), "s");

    private sealed class Nobody : IPayloadSource
    {
        public Task<GrainRecord?> FetchAsync(ReadOnlyMemory<byte> recordKey, CancellationToken cancellationToken) =>
            Task.FromResult<GrainRecord?>(null);
    }
}
