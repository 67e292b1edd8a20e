using System.Text;
using Orleans.EventSourcing;
using Orleans.Providers;
using Orleans.Transactions.Abstractions;
using Xunit;

namespace Orleans.Raft.Testing.Tests;

public sealed class HistoryFileTests
{
    private const string Variable = "ORLEANS_RAFT_UPDATE_SAMPLES";

    [Fact]
    public async Task A_file_of_layouts_is_asked_for_accepted_and_finds_a_change_in_each_kind_of_state()
    {
        var file = Path.Combine(Path.GetTempPath(), $"samples-{Guid.NewGuid():N}.json");
        await using var test = await RaftTestCluster.StartAsync(1, static silo =>
            silo.AddRaftGrainStorage("sampled", static options => options.Groups = 1)
                .AddLogStorageBasedLogConsistencyProvider("sampled-log")
        );
        try
        {
            Assert.Contains($"{Variable}=1", await ErrorAsync());
            Environment.SetEnvironmentVariable(Variable, "1");
            await test.VerifyStateClassesAsync(file);
            Environment.SetEnvironmentVariable(Variable, null);

            // As Git and an editor on Windows leave it.
            var text = await File.ReadAllTextAsync(file);
            await File.WriteAllTextAsync(file, text.ReplaceLineEndings("\r\n"), Encoding.Unicode);
            await test.VerifyStateClassesAsync(file);

            // As if the earlier release had stored each of the two members where the other is now.
            await File.WriteAllTextAsync(
                file,
                text.Replace("\"Left", "\"Other")
                    .Replace("\"Right", "\"Left")
                    .Replace("\"Other", "\"Right")
                    .Replace("\"tag\": 2", "\"tag\": 1")
            );
            var error = await ErrorAsync();
            Assert.All(["'plain'", "'transactional'", typeof(SampledJournalGrain).FullName!], name =>
                Assert.Contains(name, error)
            );

            await File.WriteAllTextAsync(file, text.Replace("\"plain\"", "\"former\""));
            Assert.Contains("[PersistentState(\"former\")]", await ErrorAsync());

            await File.WriteAllTextAsync(file, $"<<<<<<< HEAD\n{text}");
            Assert.Contains("conflict in a merge", await ErrorAsync());
        }
        finally
        {
            Environment.SetEnvironmentVariable(Variable, null);
            File.Delete(file);
        }

        async Task<string> ErrorAsync() =>
            (await Assert.ThrowsAsync<InvalidOperationException>(() => test.VerifyStateClassesAsync(file))).Message;
    }
}

[GenerateSerializer]
public sealed class SampledPair
{
    [Id(0)]
    public int Left { get; set; }

    [Id(1)]
    public int Right { get; set; }
}

[GenerateSerializer]
public abstract record SampledEvent;

[GenerateSerializer]
public sealed record SampledMove(int Left, int Right) : SampledEvent;

public interface ISampledGrain : IGrainWithIntegerKey;

public interface ISampledJournalGrain : IGrainWithIntegerKey;

public sealed class SampledGrain(
    [PersistentState("plain", "sampled")] IPersistentState<SampledPair> plain,
    [TransactionalState("transactional", "sampled")] ITransactionalState<SampledPair> transactional
) : Grain, ISampledGrain
{
    public override string ToString() => $"{plain} {transactional}";
}

[StorageProvider(ProviderName = "sampled")]
[LogConsistencyProvider(ProviderName = "sampled-log")]
public sealed class SampledJournalGrain : JournaledGrain<SampledPair, SampledEvent>, ISampledJournalGrain;
