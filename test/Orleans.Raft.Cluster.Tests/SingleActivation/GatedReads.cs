using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Raft.Storage.Clustering;
using Orleans.Raft.Storage.SingleActivation;

namespace Orleans.Raft.Cluster.Tests.SingleActivation;

/// <summary>The voters' answers, and the clock of the lease, which stands until the test moves it.</summary>
internal sealed class GatedReads : TimeProvider, IMembershipReads
{
    private volatile bool _isShut;
    private long _skipped;
    private TaskCompletionSource? _lost;

    public IMembershipReads? Reads { get; set; }

    public bool IsShut
    {
        get => _isShut;
        set => _isShut = value;
    }

    /// <summary>Whether each question at the shut gate takes a minute, so that held calls fail.</summary>
    public bool IsLongOutage { get; set; } = true;

    public void AddTo(ISiloBuilder silo) => AddToDefault(silo.UseRaftSingleActivation());

    public void AddToDefault(ISiloBuilder silo)
    {
        silo.Services.AddKeyedSingleton<TimeProvider>(typeof(SiloLease), this);
        silo.Services.AddHealthChecks().AddRaftSingleActivation();
        silo.Services.AddSingleton<IMembershipReads>(services =>
        {
            Reads = new MembershipQuorumReads(services.GetRequiredService<ClusteringNode>());
            return this;
        });
    }

    /// <summary>As if the silo had been frozen for a minute, and got no answer since.</summary>
    public void EndLease()
    {
        IsShut = true;
        Skip();
    }

    /// <summary>Completes when a question was asked that gets no answer.</summary>
    public Task LoseNextAsync()
    {
        var lost = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _lost, lost);
        return lost.Task;
    }

    public override long GetTimestamp() => Interlocked.Read(ref _skipped);

    public Task<IReadOnlyList<MembershipLeaseRow>> ReadAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _lost, null) is { } lost)
        {
            lost.SetResult();
            return new TaskCompletionSource<IReadOnlyList<MembershipLeaseRow>>().Task.WaitAsync(cancellationToken);
        }

        if (IsShut && IsLongOutage)
        {
            Skip();
        }

        return IsShut
            ? Task.FromException<IReadOnlyList<MembershipLeaseRow>>(new TimeoutException("the gate is shut"))
            : Reads!.ReadAsync(cancellationToken);
    }

    private void Skip() => Interlocked.Add(ref _skipped, 60 * TimestampFrequency);
}
