using KeyValueStore;
using Microsoft.Extensions.Time.Testing;
using Xunit;

namespace Orleans.Raft.Cluster.Tests.KeyValueSample;

[Trait("Suite", "Quick")]
public sealed class ListCheckTests
{
    private const string Three = "n1,n2,n3";
    private const string Four = "n1,n2,n3,n4";

    private readonly FakeTimeProvider _time = new();
    private readonly TaskCompletionSource _birth = new();
    private readonly List<Task<string?>> _questions = [];
    private volatile string? _most;
    private volatile string _noted = ListCheck.NoneNoted;
    private int _rollCalls;

    [Fact]
    public async Task The_question_of_a_refused_node_does_not_store_its_list_when_the_cluster_is_born()
    {
        _most = Three;
        Assert.Equal($"most of the others were started with {Three}", await FinishAsync(Start(Four)));

        _birth.SetResult();
        Assert.Equal([ListCheck.NoneNoted], (await Task.WhenAll(_questions)).ToList());
        Assert.Null(await FinishAsync(Start(Three)));
        Assert.Equal(Three, _noted);
    }

    [Fact]
    public async Task A_list_that_most_had_before_the_birth_is_not_stored_by_a_node_that_has_ended()
    {
        _most = Four;
        using var ending = new CancellationTokenSource();
        var check = Start(Four, isFirstQuestionLost: true, ending.Token);
        await AwaitRollCallsAsync(3);
        await ending.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => check);

        _birth.SetResult();
        Assert.Equal([null, ListCheck.NoneNoted], (await Task.WhenAll(_questions)).ToList());
    }

    [Fact]
    public async Task A_node_that_no_majority_confirms_starts_without_storing_its_list()
    {
        _birth.SetResult();
        Assert.Null(await FinishAsync(Start(Four)));
        Assert.Equal(ListCheck.NoneNoted, _noted);
    }

    [Fact]
    public async Task A_stored_list_decides_without_a_roll_call()
    {
        _birth.SetResult();
        _noted = Three;
        Assert.Null(await FinishAsync(Start(Three)));
        Assert.Equal($"this cluster was founded by {Three}", await FinishAsync(Start(Four)));
        Assert.Equal(0, _rollCalls);
    }

    private Task<string?> Start(string own, bool isFirstQuestionLost = false, CancellationToken ending = default)
    {
        return new ListCheck(own, Ask, CallRoll, _time).FindObjectionAsync(ending);

        Task<string?> Ask(bool mayNote)
        {
            _questions.Add(
                isFirstQuestionLost && _questions.Count == 0 ? Task.FromResult<string?>(null) : AnswerAsync(mayNote)
            );
            return _questions[^1];
        }

        async Task<string?> AnswerAsync(bool mayNote)
        {
            await _birth.Task;
            return _noted = mayNote && _noted == ListCheck.NoneNoted ? own : _noted;
        }

        Task<string?> CallRoll()
        {
            Interlocked.Increment(ref _rollCalls);
            return Task.FromResult(_most);
        }
    }

    private async Task<string?> FinishAsync(Task<string?> check)
    {
        await AdvanceUntilAsync(() => check.IsCompleted);
        return await check;
    }

    private Task AwaitRollCallsAsync(int count) => AdvanceUntilAsync(() => Volatile.Read(ref _rollCalls) >= count);

    private Task AdvanceUntilAsync(Func<bool> condition) =>
        Until.SpinAsync(() =>
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            return condition();
        });
}
