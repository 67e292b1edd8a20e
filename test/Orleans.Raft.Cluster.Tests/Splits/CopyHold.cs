using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Hosting;
using Orleans.Raft.Replication;
using Orleans.Raft.Storage.Rows;
using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster.Tests.Splits;

/// <summary>Keeps splits from copying their first page until the test is ready: reading a page fails until then.</summary>
internal sealed class CopyHold
{
    private volatile bool _isReleased;

    public void Release() => _isReleased = true;

    /// <summary>Applies to the families that a silo has registered so far.</summary>
    public void AddTo(ISiloBuilder orleans)
    {
        var services = orleans.Services;
        foreach (var (index, service) in services.Index().ToArray())
        {
            if (service.ServiceType == typeof(RaftGroupFamily) && service.ImplementationFactory is { } create)
            {
                services[index] = ServiceDescriptor.Singleton(provider => Wrap((RaftGroupFamily)create(provider)));
            }
        }
    }

    private RaftGroupFamily Wrap(RaftGroupFamily family) =>
        family with
        {
            Create = (services, origin) => new Held(this, (SplitMachine)family.Create(services, origin)),
        };

    private sealed class Held(CopyHold hold, SplitMachine machine) : IScanningStateMachine, IPagedViewStateMachine
    {
        public ReadOnlyMemory<byte> Apply(IScannedRows rows, CommandPosition position, ReadOnlyMemory<byte> command) =>
            machine.Apply(rows, position, command);

        public ReadOnlyMemory<byte> Query(GenerationRows rows, ReadOnlyMemory<byte> query) =>
            hold._isReleased || SplitCodec.TryRead(SplitQuery.Parser, query) is not { PageBytes: > 0 }
                ? machine.Query(rows, query)
                : throw new InvalidOperationException("The test holds the split up.");
    }
}
