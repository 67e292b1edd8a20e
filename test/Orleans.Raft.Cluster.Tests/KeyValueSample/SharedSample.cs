using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

/// <summary>One process of the sample, for tests that stop no silo and look only at keys of their own.</summary>
public sealed class SharedSample : IAsyncLifetime
{
    private readonly TemporaryDirectory _data = new();
    private Task<SampleProcess>? _start;

    /// <summary>Starts it on first use, because the quick part has a test of the collection that needs none.</summary>
    internal Task<SampleProcess> GetAsync() => _start ??= SampleProcess.StartAsync(_data.Path);

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        if (_start is { IsCompletedSuccessfully: true })
        {
            await (await _start).DisposeAsync();
        }

        _data.Dispose();
    }
}

[CollectionDefinition(nameof(SharedSample))]
public sealed class SharedSampleCollection : ICollectionFixture<SharedSample> { }
