namespace KeyValueStore;

/// <summary>
/// Finds out whether a node's list of founders is the cluster's. The cluster stores one list, for ever. Until it has one,
/// the nodes compare theirs in a roll call.
/// <para>
/// A question that is asked before the cluster is born waits in a grain, and may outlive the node that asked. So a node
/// offers its list only after the cluster has answered it that there is none, and only if most founders have the same.
/// </para>
/// </summary>
/// <param name="own">This node's list.</param>
/// <param name="askCluster">
/// Gives the stored list, <see cref="NoneNoted"/>, or null if the cluster does not answer. With true, it offers this node's.
/// </param>
/// <param name="callRoll">Reports this node's list, and gives that of most founders, or null.</param>
/// <param name="time">The clock.</param>
internal sealed class ListCheck(
    string own,
    Func<bool, Task<string?>> askCluster,
    Func<Task<string?>> callRoll,
    TimeProvider time
)
{
    /// <summary>The answer of a cluster that is born and has no list yet.</summary>
    public const string NoneNoted = "";

    // About ten seconds. If the list was deleted from a running cluster, the other founders are past their roll call.
    private const int MostAnswersWithoutList = 50;

    private static readonly TimeSpan RetryAfter = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan RollCallAfter = TimeSpan.FromSeconds(10);

    /// <summary>Waits for the verdict: why the list is wrong, or null if nothing speaks against it.</summary>
    public async Task<string?> FindObjectionAsync(CancellationToken cancellationToken)
    {
        // Before the founding each node's question waits behind the others' for long; the roll call goes on.
        var rollCallDue = Task.Delay(RollCallAfter, time, cancellationToken);
        Task<string?>? question = null;
        var answersWithoutList = 0;
        var isConfirmed = false;
        while (answersWithoutList < MostAnswersWithoutList)
        {
            question ??= askCluster(answersWithoutList > 0 && isConfirmed);
            await Task.WhenAny(question, rollCallDue);
            cancellationToken.ThrowIfCancellationRequested();
            if (question.IsCompleted)
            {
                var noted = await question;
                if (noted is not (null or NoneNoted))
                {
                    return noted == own ? null : $"this cluster was founded by {noted}";
                }

                question = null;
                answersWithoutList += noted is NoneNoted ? 1 : 0;
            }

            var most = await callRoll();
            if (most is not null && most != own)
            {
                return $"most of the others were started with {most}";
            }

            isConfirmed |= most == own;
            await Task.Delay(RetryAfter, time, cancellationToken);
        }

        return null;
    }
}
