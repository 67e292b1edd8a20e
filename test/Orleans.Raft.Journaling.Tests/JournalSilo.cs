using System.Buffers;
using System.Net;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Journaling;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Rows;
using Xunit;

namespace Orleans.Raft.Journaling.Tests;

/// <summary>One silo in this process, whose journals are in memory.</summary>
public sealed class JournalSilo : IAsyncLifetime
{
    private IHost? _host;

    public int Groups { get; init; } = 4;

    public Action<ISiloBuilder>? More { get; init; }

    public IServiceProvider Services => _host!.Services;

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
    public Task SweepAsync(TimeSpan after) =>
        Services
            .GetRequiredKeyedService<LeaderWork>(FamilySettings.Journals)
            .RunAsync(TimeProvider.System.GetUtcNow() + after, CancellationToken.None);

    public async Task InitializeAsync()
    {
        var ports = LoopbackPorts.Take(2);
        var builder = Host.CreateEmptyApplicationBuilder(new HostApplicationBuilderSettings());
        builder.UseOrleans(silo =>
        {
            silo.UseLocalhostClustering(ports[0], ports[1], new IPEndPoint(IPAddress.Loopback, ports[0]))
                .Configure<SiloOptions>(options => options.SiloName = "s1")
                .AddRaft(raft => raft.InMemory = true)
                .AddRaftJournalStorage(journals => journals.Groups = Groups);
            More?.Invoke(silo);
        });
        _host = builder.Build();
        await _host.StartAsync();
    }

    public async Task DisposeAsync()
    {
        await _host!.StopAsync();
        _host.Dispose();
    }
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
