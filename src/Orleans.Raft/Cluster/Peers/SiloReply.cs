using Orleans.Raft.Wire;

namespace Orleans.Raft.Cluster;

/// <summary>How a question to one silo has ended.</summary>
internal enum ReplyKind
{
    /// <summary>The silo has answered.</summary>
    Answered,

    /// <summary>The silo runs without Raft, or without the package that answers.</summary>
    NotInstalled,

    /// <summary>The silo was reached and does not know the question, as a rule because it runs an older release.</summary>
    Unsupported,

    /// <summary>The silo was not reached, has not answered in time, or has reported an error.</summary>
    Failed,
}

/// <summary>What has come of a question to one silo.</summary>
/// <param name="Silo">The silo that was asked.</param>
/// <param name="Kind">How the question has ended.</param>
/// <param name="Answer">The answer; null unless the silo has answered.</param>
/// <param name="Failure">Why a silo with Raft gave no answer, for people to read; otherwise empty.</param>
internal readonly record struct SiloReply<T>(string Silo, ReplyKind Kind, T? Answer, string Failure)
{
    /// <summary>Whether the silo may have had something to say, and has not said it.</summary>
    public bool IsMissing => Kind is ReplyKind.Unsupported or ReplyKind.Failed;

    /// <summary>The <see cref="Failure"/> without its period, for use inside a sentence.</summary>
    public string Reason => Failure.TrimEnd('.');
}

/// <summary>
/// Asks several silos the same question at once. Some facts are known only to each silo itself, such as its active
/// grains or the backups on its disk, so a caller that needs them for the whole cluster must ask all silos. Some will
/// not answer: they are down, run an older release, or have no Raft at all. That throws no exception here. Each silo
/// gets a <see cref="SiloReply{T}"/>, and the caller decides what a missing answer means for its work.
/// </summary>
internal static class SiloReplies
{
    /// <summary>Returns when each silo has answered or failed, with the replies in the order of the silos.</summary>
    /// <param name="silos">The silos to ask.</param>
    /// <param name="send">Asks one silo within a time limit, as <see cref="PeerClient.AskAsync"/> does.</param>
    /// <param name="read">Takes the answer out of its envelope; null if that has none.</param>
    public static Task<SiloReply<T>[]> AskAllAsync<T>(
        IEnumerable<string> silos,
        Func<string, Task<PeerAnswer?>> send,
        Func<PeerAnswer, T?> read
    ) => Task.WhenAll(silos.Select(async silo => Of(silo, await send(silo), read)));

    /// <summary>Classifies what one silo has sent back.</summary>
    public static SiloReply<T> Of<T>(string silo, PeerAnswer? envelope, Func<PeerAnswer, T?> read)
    {
        if (envelope is null)
        {
            return new(silo, ReplyKind.NotInstalled, default, "");
        }

        if (read(envelope) is { } answer)
        {
            return new(silo, ReplyKind.Answered, answer, "");
        }

        var isUnsupported = envelope.Failure.EndsWith(WireTexts.Unsupported, StringComparison.Ordinal);
        return new(silo, isUnsupported ? ReplyKind.Unsupported : ReplyKind.Failed, default, envelope.Failure);
    }
}
