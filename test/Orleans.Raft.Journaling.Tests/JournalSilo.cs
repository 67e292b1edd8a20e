using System.Buffers;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Raft.Cluster;
using Orleans.Raft.Hosting;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>One silo in this process, whose journals are in memory.</summary>
public sealed class JournalSilo : IAsyncLifetime
{
    private readonly LocalSilos _silos = new(1) { HasGateways = true };

    public int Groups { get; init; } = 4;

    public Action<ISiloBuilder>? More { get; init; }

    public IServiceProvider Services => _silos[0];

    internal RowFamily Rows => Services.GetRequiredKeyedService<RowFamily>(FamilySettings.Journals);

    public static ReadOnlySequence<byte> Bytes(string text) => new(Encoding.UTF8.GetBytes(text));

    public static async Task<JournalContent> ReadAsync(IJournalStorage journal)
    {
        var content = new JournalContent();
        await journal.ReadAsync(content, CancellationToken.None);
        Assert.True(content.IsComplete);
        return content;
    }

    public IJournalStorage Open(string id) =>
        Services.GetRequiredService<IJournalStorageProvider>().CreateStorage(new JournalId(id));

    public async Task<string> TextOfAsync(string id) => (await ReadAsync(Open(id))).Text;

    /// <summary>How many parts a journal has in the store, including those that are no longer in use.</summary>
    public async Task<int> CountPartsAsync(string id)
    {
        var key = JournalKeys.HeadOf(id);
        return (await Rows.ReadAsync(RowKey.HashOf(key), [JournalKeys.PartsOf(key)], CancellationToken.None)).Count;
    }

    /// <summary>Does the leaders' work that will be due after a time.</summary>
    public async Task SweepAsync(TimeSpan after)
    {
        var host = Services.GetRequiredService<IFeatureHost>();
        var work = Services.GetRequiredKeyedService<RowWork>(FamilySettings.Journals);
        foreach (var group in host.Leaders.Where(static one => one.Name == FamilySettings.Journals))
        {
            while (await work.TryWorkAsync(new(host, group), TimeProvider.System.GetUtcNow() + after, default)) { }
        }
    }

    public Task InitializeAsync() => _silos.StartAsync([0], (silo, _) =>
        {
            silo.AddRaft(raft => raft.InMemory = true).AddRaftJournalStorage(journals => journals.Groups = Groups);
            More?.Invoke(silo);
        });

    public Task DisposeAsync() => _silos.StopAsync(0);
}

/// <summary>A reader that takes nothing until it is told that the journal is complete.</summary>
public sealed class JournalContent : IJournalStorageConsumer
{
    public ReadOnlyMemory<byte> Bytes { get; private set; }

    public string Text => Encoding.UTF8.GetString(Bytes.Span);

    public IJournalMetadata? Metadata { get; private set; }

    public bool IsComplete { get; private set; }

    public void Read(JournalBufferReader buffer, IJournalMetadata? metadata)
    {
        if (buffer.IsCompleted)
        {
            var bytes = new byte[buffer.Length];
            buffer.Read(bytes);
            (Bytes, Metadata, IsComplete) = (bytes, metadata, true);
        }
    }
}
