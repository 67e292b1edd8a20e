using System.Text.Json;
using Google.Protobuf;
using Orleans.Raft.Cluster;
using Orleans.Raft.Storage.Metadata;
using Orleans.Raft.Wire;
using Kind = Orleans.Raft.Wire.BackupRequest.Types.Kind;

namespace Orleans.Raft.Storage.Backup;

/// <summary>The backups in one silo's sink.</summary>
/// <param name="Silo">The silo.</param>
/// <param name="Place">Its directory, or the name of its sink; null if it did not answer.</param>
/// <param name="Backups">The backups.</param>
/// <param name="Failure">Why they could not be listed.</param>
internal sealed record SiloBackups(
    string Silo,
    string? Place,
    IReadOnlyList<RaftBackup> Backups,
    string? Failure = null
);

/// <summary>
/// The requests between the silos' backup services, both ends. Silos need not share their backup directory, so each
/// serves its files to the others, and any silo can list, verify and restore a backup that another one has.
/// </summary>
internal sealed class BackupPeers(BackupContext silo)
{
    private const int ChunkBytes = 512 * 1024;

    // In a request for a time, say how far to search.
    private const string WithTraces = "traces";
    private const string WithThoroughTraces = "thorough-traces";

    private static readonly TimeSpan ListTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan WorkTimeout = TimeSpan.FromSeconds(25);
    private static readonly TimeSpan ApplyLimit = TimeSpan.FromSeconds(5);

    /// <summary>Asks all running silos.</summary>
    public Task<SiloReply<BackupAnswer>[]> AskAllAsync(BackupRequest request, TimeSpan? timeout = null) =>
        AskAllAsync(silo.Peers.Running, request, timeout);

    /// <summary>Whether a silo is still at a backup or restore; null if it does not answer and may be alive.</summary>
    public async Task<bool?> IsRunningAsync(string other, Guid run) =>
        await AskAsync(other, new BackupRequest { Kind = Kind.Describe }) switch
        {
            { Kind: ReplyKind.NotInstalled } => false,
            { Answer: { } answer } => answer.Runs.Contains(run.ToBytes()),
            _ => silo.Peers.IsGone(other) ? false : null,
        };

    /// <summary>Makes all running silos act on a version of the catalog. Returns null, or which silo has not.</summary>
    public async Task<string?> FollowAsync(long version) =>
        (await AskAllAsync(new BackupRequest { Kind = Kind.Follow, Number = version }, WorkTimeout))
            .Where(static one => one.IsMissing)
            .Select(static one => $"the silo {one.Silo} has not confirmed the restore: {one.Reason}")
            .FirstOrDefault();

    /// <summary>The backups of each running silo that has a sink or does not answer, beginning with this silo.</summary>
    public async Task<SiloBackups[]> ListAsync() =>
        [
            .. (await AskAllAsync(new BackupRequest { Kind = Kind.List }, ListTimeout))
                .Where(static one => one is { IsMissing: true } or { Answer.HasData: true })
                .Select(static one =>
                    one.Answer is { } listed
                        ? JsonSerializer.Deserialize<SiloBackups>(listed.Data.Span, JsonSerializerOptions.Web)!
                        : new SiloBackups(one.Silo, null, [], one.Failure)
                ),
        ];

    /// <summary>A silo that is writing or restoring a backup; null if none says so.</summary>
    public async Task<string?> FindUserAsync(Guid backup) =>
        (await AskAllAsync(new BackupRequest { Kind = Kind.Describe }))
            .Where(one => one.Answer?.Runs.Contains(backup.ToBytes()) is true)
            .Select(static one => one.Silo)
            .FirstOrDefault();

    /// <summary>The sink that has a backup: this silo's own if possible.</summary>
    /// <inheritdoc cref="LocateAsync"/>
    public async Task<IRaftBackupSink> FindAsync(string name, Guid? id, CancellationToken cancellationToken)
    {
        var (holder, _) = (await LocateAsync(name, id, cancellationToken))[0];
        return holder == silo.Name ? silo.RequireSink() : new PeerSink(this, holder, IncrementName.BaseOf(name));
    }

    /// <summary>The restore point for a time, among those of all running silos.</summary>
    /// <param name="query">What is asked for.</param>
    /// <param name="isForRestore">Whether the restore point is to fill this cluster, whose own restore points and
    /// service then have no precedence.</param>
    /// <param name="cancellationToken">Ends the search.</param>
    /// <exception cref="RaftException">The choice is not clear, the newest restore point is lost, or a silo could not
    /// look.</exception>
    public async Task<RestorePointChoice> FindAtAsync(
        RaftBackupQuery query,
        bool isForRestore,
        CancellationToken cancellationToken
    )
    {
        var choice = await RestorePointChoice.FindAsync(
            query with
            {
                ServiceId = isForRestore ? null : silo.ServiceId,
            },
            isForRestore ? null : silo.Cluster,
            time => ReadTracesAsync(time, query.AcceptOlder, cancellationToken)
        );
        return isForRestore ? choice.RequireData() : choice;
    }

    /// <summary>The copies of one backup, usable ones first. For an increment, those of its full backup.</summary>
    /// <exception cref="RaftException">No running silo has it, or there is no id and several have the name.</exception>
    public async Task<(string Silo, RaftBackup Backup)[]> LocateAsync(
        string name,
        Guid? id,
        CancellationToken cancellationToken
    )
    {
        if (IncrementName.Parse(BackupNames.Require(name)) is { } increment)
        {
            name = increment.Base;
            id = null;
        }

        // The own sink is asked for this one name, because a listing of a slow sink may time out.
        var own = silo.Sink is { } sink ? await sink.DescribeAsync(name, cancellationToken) : null;
        var places = await ListAsync();

        // Only a listing shows a backup of which nothing but increments is left.
        own ??= places
            .FirstOrDefault(place => place.Silo == silo.Name)
            ?.Backups.FirstOrDefault(one => one.Name == name);
        (string Silo, RaftBackup Backup)[] copies =
        [
            .. places
                .Where(place => place.Silo != silo.Name)
                .Prepend(new SiloBackups(silo.Name, null, own is null ? [] : [own]))
                .SelectMany(place => place.Backups.Select(backup => (place.Silo, Backup: backup)))
                .Where(copy => copy.Backup.Name == name && (id is null || copy.Backup.Id == id))
                .OrderBy(static copy => copy.Backup.Problem is not null),
        ];
        string[] different =
        [
            .. copies
                .Where(static copy => copy.Backup.Id != default)
                .DistinctBy(static copy => copy.Backup.Id)
                .Select(static copy => $"{copy.Backup.Id} on {copy.Silo}, as of {copy.Backup.Time:u}"),
        ];
        if (copies.Length == 0)
        {
            throw NotFound(id is null ? $"'{name}'" : $"'{name}' with the id {id}", places);
        }

        if (different.Length > 1)
        {
            throw new RaftException(
                $"Several backups have the name '{name}': {string.Join("; ", different)}. Choose one with --id, "
                    + "or with --backup-id in a command for a state."
            );
        }

        return copies;
    }

    /// <summary>Deletes a backup from a silo's sink.</summary>
    public Task DeleteAsync(string other, string name) =>
        RequireAsync(other, new BackupRequest { Kind = Kind.Delete, Backup = name }, CancellationToken.None);

    /// <summary>Answers another silo, or this one.</summary>
    public async Task<BackupAnswer> AnswerAsync(BackupRequest request)
    {
        using var limit = new CancellationTokenSource(WorkTimeout, silo.Time);
        return request.Kind switch
        {
            Kind.Describe => new BackupAnswer
            {
                Families = { silo.Families.Select(static family => family.Name) },
                MoveCalls = { silo.Families.Select(static family => family.MoveCall).OfType<string>() },
                Runs = { silo.Runs.Keys.Union(silo.Runs.Values).Select(static run => run.ToBytes()) },
            },
            Kind.Follow => await FollowHereAsync(request.Number, limit.Token),
            Kind.List => await ListHereAsync(limit.Token),
            Kind.Read => await ReadHereAsync(request, limit.Token),
            Kind.Delete => await DeleteHereAsync(request.Backup, limit.Token),
            Kind.Names => AnswerOf(
                (await silo.RequireSink().ListAsync(limit.Token)).Where(name =>
                    IncrementName.BaseOf(name) == request.Backup || ErasureFolder.IsName(name)
                )
            ),
            Kind.At => await FindHereAsync(request, limit.Token),
        };
    }

    private static BackupAnswer AnswerOf<T>(T value) =>
        new()
        {
            Data = UnsafeByteOperations.UnsafeWrap(
                JsonSerializer.SerializeToUtf8Bytes(value, JsonSerializerOptions.Web)
            ),
        };

    private static RaftException NotFound(string backup, SiloBackups[] places) =>
        new(
            $"No running silo has a backup {backup}. "
                + string.Concat(
                    places.Select(static place =>
                        place.Failure is null
                            ? $"{place.Silo} has looked in {place.Place}. "
                            : $"{place.Silo} could not look: {place.Failure.TrimEnd('.')}. "
                    )
                )
                + (places.Length == 0 ? "No silo has the setting Orleans:Raft:Backup:Directory, :S3 or :Azure. " : "")
                + "If the backup is on your own machine, give the path of its folder, such as ./backups/NAME."
        );

    private async Task<List<RestorePointSearchResult>> ReadTracesAsync(
        DateTimeOffset time,
        bool isThorough,
        CancellationToken cancellationToken
    )
    {
        // The metadata first, so that the places have had all that it names. The own sink is asked directly, so that its
        // failure is reported.
        var metadata = silo.MetadataStore.Known;
        var traces = silo.Sink is { } sink
            ? await RestorePointSearchResult.ReadAllAsync(sink, time, isThorough, cancellationToken)
            : [];
        var others = silo.Peers.Running.Where(other => other != silo.Name);
        var request = new BackupRequest
        {
            Kind = Kind.At,
            Number = time.UtcTicks,
            File = isThorough ? WithThoroughTraces : WithTraces,
        };
        foreach (var reply in await AskAllAsync(others, request, WorkTimeout))
        {
            if (reply.Answer is { HasData: true } found)
            {
                traces.AddRange(
                    JsonSerializer.Deserialize<SearchAnswer>(found.Data.Span, JsonSerializerOptions.Web)!.Traces
                );
            }
            else if (reply.IsMissing && !silo.Peers.IsGone(reply.Silo))
            {
                throw new RaftUnavailableException(
                    $"The silo {reply.Silo} may have a newer backup, and could not look: {reply.Reason}. Try again, "
                        + "or name the backups' place with --from."
                );
            }
        }

        // A folder that is gone leaves no trace in its place if it was the last one of its chain.
        var missing = metadata.RestorePoints.Where(restorePoint =>
            restorePoint.Time <= time
            && !traces.Exists(one =>
                one.Name == IncrementName.BaseOf(restorePoint.Name)
                && (one.Lost is not null || one.RestorePoint?.Time >= restorePoint.Time)
            )
        );
        return
        [
            .. traces,
            .. missing.Select(restorePoint => new RestorePointSearchResult(silo.Cluster, restorePoint.Time)
            {
                ServiceId = silo.ServiceId,
                Lost = new(
                    restorePoint.Time,
                    $"The cluster has taken '{restorePoint.Name}', and no running silo has it."
                ),
            }),
        ];
    }

    private async Task<BackupAnswer> FindHereAsync(BackupRequest request, CancellationToken cancellationToken)
    {
        if (silo.Sink is not { } sink)
        {
            return new BackupAnswer();
        }

        var time = new DateTimeOffset(request.Number, TimeSpan.Zero);
        var traces = await RestorePointSearchResult.ReadAllAsync(
            sink,
            time,
            request.File == WithThoroughTraces,
            cancellationToken
        );
        return AnswerOf(new SearchAnswer(traces));
    }

    private async Task<BackupAnswer> FollowHereAsync(long version, CancellationToken cancellationToken)
    {
        // A silo without a catalog serves no grain, and gets a newer one first.
        if (!silo.Host.HasJoined)
        {
            return new BackupAnswer();
        }

        // With the commit index on disk, the silo knows of the restore after a restart even before an election.
        await silo.Host.StoreCatalogAsync(version, ApplyLimit, cancellationToken);
        if (!(silo.Catalog?.Version >= version))
        {
            await silo.MetadataStore.ReadAsync(cancellationToken);
        }

        // The earlier run's silo may have been declared dead and still run. This silo refuses its commands once it knows.
        if (silo.MetadataStore.Known.Restore is { Stage: RestoreStage.Writing })
        {
            await silo.Peers.ReadMembersAsync(cancellationToken);
        }

        if (silo.MetadataStore.WhyClosed is null)
        {
            silo.Families.ToList().ForEach(static family => family.OnRestored());
        }
        else if (!await silo.WaitAsync(HasNoWrites, 2 * ApplyLimit, cancellationToken))
        {
            throw new RaftUnavailableException("it still has writes under way");
        }

        return new BackupAnswer();
    }

    private bool HasNoWrites() =>
        !silo.Host.AwaitedGroups.Any(group => silo.Families.Any(family => family.Name == group.Name));

    private async Task<BackupAnswer> ListHereAsync(CancellationToken cancellationToken)
    {
        if (silo.Sink is not { } sink)
        {
            return new BackupAnswer();
        }

        return AnswerOf(new SiloBackups(silo.Name, sink.ToString(), await sink.ListBackupsAsync(cancellationToken)));
    }

    private async Task<BackupAnswer> ReadHereAsync(BackupRequest request, CancellationToken cancellationToken)
    {
        var backup = BackupNames.Require(request.Backup);
        var file = BackupNames.Require(request.File);
        await using var stream = await silo.RequireSink().OpenReadAsync(backup, file, cancellationToken);
        if (stream is null)
        {
            return new BackupAnswer();
        }

        if (request.Number > 0)
        {
            stream.Position = stream.CanSeek
                ? request.Number
                : throw new RaftException("its sink can't seek. Send the request to that silo itself");
        }

        var chunk = new byte[ChunkBytes];
        var length = await stream.ReadAtLeastAsync(chunk, chunk.Length, throwOnEndOfStream: false, cancellationToken);
        return new BackupAnswer { Data = UnsafeByteOperations.UnsafeWrap(chunk.AsMemory(0, length)) };
    }

    private async Task<BackupAnswer> DeleteHereAsync(string name, CancellationToken cancellationToken)
    {
        await silo.RequireSink().DeleteBackupAsync(name, cancellationToken);
        return new BackupAnswer();
    }

    private Task<SiloReply<BackupAnswer>> AskAsync(string other, BackupRequest request, TimeSpan? timeout = null) =>
        silo.Peers.AskAsync(other, new PeerRequest { Backup = request }, static answer => answer.Backup, timeout);

    private Task<SiloReply<BackupAnswer>[]> AskAllAsync(
        IEnumerable<string> asked,
        BackupRequest request,
        TimeSpan? timeout
    ) => silo.Peers.AskAllAsync(asked, new PeerRequest { Backup = request }, static answer => answer.Backup, timeout);

    private async Task<BackupAnswer> RequireAsync(
        string other,
        BackupRequest request,
        CancellationToken cancellationToken
    )
    {
        // The request reports a failure as its answer, so it leaves no exception behind if the wait is cancelled.
        var reply = await AskAsync(other, request, WorkTimeout).WaitAsync(cancellationToken);
        return reply.Answer
            ?? throw new RaftUnavailableException(
                $"The silo {other}, which has the backup '{request.Backup}', failed: {reply.Reason}."
            );
    }

    private sealed record SearchAnswer(List<RestorePointSearchResult> Traces);

    /// <summary>Another silo's sink, for reading one full backup, its increments, and the list of erasures.</summary>
    internal sealed class PeerSink(BackupPeers peers, string other, string full) : IRaftBackupSink
    {
        public async Task<Stream?> OpenReadAsync(string backup, string file, CancellationToken cancellationToken)
        {
            var first = await ReadAsync(0, cancellationToken);
            return first.HasData ? new PeerStream(first.Data.Memory, ReadAsync) : null;

            Task<BackupAnswer> ReadAsync(long offset, CancellationToken token) =>
                peers.RequireAsync(
                    other,
                    new()
                    {
                        Kind = Kind.Read,
                        Backup = backup,
                        File = file,
                        Number = offset,
                    },
                    token
                );
        }

        public Task WriteAsync(string backup, string file, Stream content, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public async Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
        {
            var answer = await peers.RequireAsync(other, new() { Kind = Kind.Names, Backup = full }, cancellationToken);
            return JsonSerializer.Deserialize<string[]>(answer.Data.Span)!;
        }

        public Task DeleteAsync(string backup, string file, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public override string ToString() => $"the backups of the silo {other}";
    }

    private sealed class PeerStream(ReadOnlyMemory<byte> first, Func<long, CancellationToken, Task<BackupAnswer>> read)
        : ForwardStream
    {
        private ReadOnlyMemory<byte> _rest = first;
        private bool _isLast = first.Length < ChunkBytes;
        private long _offset;

        public override async ValueTask<int> ReadAsync(
            Memory<byte> buffer,
            CancellationToken cancellationToken = default
        )
        {
            if (_rest.IsEmpty && !_isLast)
            {
                _rest = (await read(_offset, cancellationToken)).Data.Memory;
                _isLast = _rest.Length < ChunkBytes;
            }

            var length = Math.Min(buffer.Length, _rest.Length);
            _rest[..length].CopyTo(buffer);
            _rest = _rest[length..];
            _offset += length;
            return length;
        }
    }
}
