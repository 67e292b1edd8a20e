using Orleans.Raft.Storage.Clustering;
using Xunit;

namespace Orleans.Raft.Storage.Tests.Clustering;

public sealed class TableClientTests
{
    [Fact]
    public async Task A_change_whose_time_ends_while_another_one_opens_the_session_ends_as_any_that_got_no_answer()
    {
        var client = new TableClient(static () => [new Server("s1") { IsSilent = true }], TimeProvider.System);
        var command = new TableCommand { Kind = TableCommandKind.DeleteAll };
        using var later = new CancellationTokenSource();
        var opening = client.ChangeAsync(command, later.Token);
        using var shortly = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        await Assert.ThrowsAsync<TableUnavailableException>(() => client.ChangeAsync(command, shortly.Token));
        await later.CancelAsync();
        await Assert.ThrowsAsync<TableUnavailableException>(() => opening);
    }

    [Fact]
    public async Task An_attempt_without_an_answer_does_not_hide_why_the_one_before_has_failed()
    {
        var refusing = new Server("s1") { Answers = static _ => Answer.NotReady("the secret differs") };
        var client = new TableClient(() => [refusing, new Server("s2") { IsSilent = true }], TimeProvider.System);
        using var limit = new CancellationTokenSource();

        var failure = await Assert.ThrowsAsync<TableUnavailableException>(() =>
            client.AskAsync(FrameKind.Read, default, limit.Token, answer =>
                answer.IsRepeated ? limit.CancelAsync() : Task.CompletedTask
            )
        );

        Assert.Matches("s2: .*no answer within.*s1: .*the secret differs", failure.Message);
    }

    [Fact]
    public async Task Who_led_and_now_knows_no_leader_is_not_the_only_one_asked()
    {
        var (cutOff, other) = (new Server("s1"), new Server("s2"));
        var client = new TableClient(() => [cutOff, other], TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        await client.ChangeAsync(Alive(1), limit.Token);
        Assert.Equal(1, cutOff.Asked);

        cutOff.Answers = static _ => new Answer(AnswerStatus.NotLeader);
        await client.ChangeAsync(Alive(2), limit.Token);
        Assert.Equal(1, other.Asked);
    }

    [Fact]
    public async Task A_silo_turns_to_its_own_voter_once_that_is_ready_and_leaves_it_if_it_fails()
    {
        var (other, own) = (new Server("s1"), new Server("s2"));
        var client = new TableClient(() => [other, own], TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        await client.ChangeAsync(Alive(1), limit.Token);
        own.IsReadyHere = true;
        await client.ChangeAsync(Alive(2), limit.Token);
        Assert.Equal((1, 1), (other.Asked, own.Asked));

        own.Answers = static _ => new Answer(AnswerStatus.NotReady);
        await client.ChangeAsync(Alive(3), limit.Token);
        var asked = own.Asked;
        await client.ChangeAsync(Alive(4), limit.Token);
        Assert.Equal((3, asked), (other.Asked, own.Asked));
    }

    // As one that is cut off from the others, or that the replacement has removed from the group.
    [Fact]
    public async Task A_replacement_is_not_left_to_a_voter_that_stays_busy()
    {
        var (cutOff, other) = (new Server("s1"), new Server("s2"));
        var client = new TableClient(() => [cutOff, other], TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        await client.ChangeAsync(Alive(1), limit.Token);

        cutOff.Answers = static _ => Answer.Busy("the group has no leader");
        await client.AskAsync(FrameKind.Replace, default, limit.Token);
        Assert.Equal(1, other.Asked);
    }

    // A machine without power keeps its connections for seconds, and a silo that stops has less for each operation.
    [Fact]
    public async Task A_leader_that_does_not_answer_one_operation_in_time_is_not_the_first_to_be_asked_in_the_next()
    {
        var (lost, other) = (new Server("s1"), new Server("s2"));
        var client = new TableClient(() => [lost, other], TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        await client.ChangeAsync(Alive(1), limit.Token);
        lost.IsSilent = true;
        using var shortly = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        await Assert.ThrowsAsync<TableUnavailableException>(() => client.ChangeAsync(Alive(2), shortly.Token));
        Assert.Equal(2, lost.Asked);

        await client.ChangeAsync(Alive(3), limit.Token);
        Assert.Equal((2, 1), (lost.Asked, other.Asked));
    }

    // As the lease's questions are: each has no more time than one try takes.
    [Fact]
    public async Task Reads_that_are_given_up_do_not_alternate_between_two_silent_voters_of_five()
    {
        var voters = Enumerable
            .Range(1, 5)
            .Select(static i => new Server($"s{i}") { Answers = AsFollower, IsSilent = i <= 2 })
            .ToList();
        var client = new TableClient(() => voters, TimeProvider.System);
        for (var question = 0; question < 6; question++)
        {
            using var limit = new CancellationTokenSource();
            var reading = client.ReadAsync(isLinearizable: true, limit.Token);
            await limit.CancelAsync();
            await Record.ExceptionAsync(() => reading);
        }

        Assert.Equal([1, 1, 4, 0, 0], voters.Select(static voter => voter.Asked));
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public async Task Who_does_not_reach_the_leader_reads_from_another_voter(int voters)
    {
        var leader = new Server("leader") { Answers = static _ => new Answer(AnswerStatus.NotReady) };
        var followers = Enumerable
            .Range(1, voters - 1)
            .Select(static i => new Server($"s{i}") { Answers = AsFollower });
        ITableServer[] servers = [.. followers, leader];
        var client = new TableClient(() => servers, TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        await client.ReadAsync(isLinearizable: true, limit.Token, writer: "127.0.0.1:1@1");
        Assert.InRange(leader.Asked, 1, 8);
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    [InlineData(5)]
    public async Task Clients_find_the_only_voter_that_is_left(int voters)
    {
        var left = new Server("left") { Answers = AsLeftAlone };
        var gone = Enumerable
            .Range(1, voters - 1)
            .Select(static i => new Server($"s{i}") { Answers = static _ => new Answer(AnswerStatus.NotReady) });
        ITableServer[] servers = [left, .. gone];
        var client = new TableClient(() => servers, TimeProvider.System);
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        await client.ReadAsync(isLinearizable: false, limit.Token);
    }

    private static TableCommand Alive(long time) =>
        new() { Kind = TableCommandKind.Alive, Alive = [new AliveReport("127.0.0.1:1@1", time)] };

    private static Answer AsLeftAlone(ReadOnlyMemory<byte> body) =>
        (ReadMode)body.Span[0] is ReadMode.LocalAlone
            ? new Answer(AnswerStatus.Ok) { Body = TableView.Empty.Encode() }
            : new Answer(AnswerStatus.NotReady);

    private static Answer AsFollower(ReadOnlyMemory<byte> body) =>
        body.Length == 1
            ? new Answer(AnswerStatus.Ok) { Body = TableView.Empty.Encode() }
            : new Answer(AnswerStatus.NotLeader) { Leader = "leader" };

    private sealed class Server(string name) : ITableServer
    {
        public string Name => name;

        public int Asked { get; private set; }

        public bool IsSilent { get; set; }

        public bool IsReadyHere { get; set; }

        public Func<ReadOnlyMemory<byte>, Answer> Answers { get; set; } =
            static _ => new Answer(AnswerStatus.Ok) { Body = new TableOutcome(TableResult.Done).Encode() };

        public Task<Answer> AskAsync(FrameKind kind, ReadOnlyMemory<byte> body, CancellationToken cancellationToken)
        {
            Asked++;
            return IsSilent
                ? new TaskCompletionSource<Answer>().Task.WaitAsync(cancellationToken)
                : Task.FromResult(Answers(body));
        }
    }
}
