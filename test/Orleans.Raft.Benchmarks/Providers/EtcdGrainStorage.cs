using System.Globalization;
using dotnet_etcd;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Orleans.Runtime;
using Orleans.Storage;

namespace Orleans.Raft.Benchmarks.Providers;

/// <summary>
/// Grain storage on etcd with the guarantees of Raft's provider: reads are linearizable, and a write is a transaction
/// that compares the key's revision with the ETag. Orleans has no provider for etcd.
/// </summary>
internal sealed class EtcdGrainStorage(string address, IGrainStorageSerializer serializer) : IGrainStorage, IDisposable
{
    private readonly EtcdClient _client = Connect(address);

    public static EtcdClient Connect(string address) =>
        new(address, configureChannelOptions: static options => options.Credentials = ChannelCredentials.Insecure);

    public async Task ReadStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var found = (await _client.GetAsync(new RangeRequest { Key = KeyOf(stateName, grainId) })).Kvs.FirstOrDefault();
        grainState.RecordExists = found is not null;
        grainState.ETag = found?.ModRevision.ToString(CultureInfo.InvariantCulture);
        grainState.State = found is null
            ? Activator.CreateInstance<T>()
            : serializer.Deserialize<T>(new BinaryData(found.Value.Memory));
    }

    public async Task WriteStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var key = KeyOf(stateName, grainId);
        var value = UnsafeByteOperations.UnsafeWrap(serializer.Serialize(grainState.State).ToMemory());
        var put = new RequestOp
        {
            RequestPut = new PutRequest { Key = key, Value = value },
        };
        var revision = await ChangeAsync(key, grainState.ETag, put);
        (grainState.ETag, grainState.RecordExists) = (revision.ToString(CultureInfo.InvariantCulture), true);
    }

    public async Task ClearStateAsync<T>(string stateName, GrainId grainId, IGrainState<T> grainState)
    {
        var key = KeyOf(stateName, grainId);
        await ChangeAsync(
            key,
            grainState.ETag,
            new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } }
        );
        (grainState.ETag, grainState.RecordExists, grainState.State) = (null, false, Activator.CreateInstance<T>());
    }

    public void Dispose() => _client.Dispose();

    private static ByteString KeyOf(string stateName, GrainId grainId) =>
        ByteString.CopyFromUtf8($"{grainId}/{stateName}");

    // A key that does not exist has the revision 0.
    private async Task<long> ChangeAsync(ByteString key, string? etag, RequestOp change)
    {
        var isUnchanged = new Etcdserverpb.Compare
        {
            Key = key,
            Target = Etcdserverpb.Compare.Types.CompareTarget.Mod,
            Result = Etcdserverpb.Compare.Types.CompareResult.Equal,
            ModRevision = long.Parse(etag ?? "0", CultureInfo.InvariantCulture),
        };
        var answer = await _client.TransactionAsync(new TxnRequest { Compare = { isUnchanged }, Success = { change } });
        return answer.Succeeded
            ? answer.Header.Revision
            : throw new InconsistentStateException($"{key.ToStringUtf8()} no longer has the revision {etag}.");
    }
}
