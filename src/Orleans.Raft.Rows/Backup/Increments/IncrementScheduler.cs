namespace Orleans.Raft.Storage.Backup;

/// <summary>Takes the increments. It has a lease of its own, so that they continue while a full backup is being written.</summary>
internal sealed class IncrementScheduler(
    BackupContext silo,
    BackupPeers peers,
    TimeSpan interval,
    ChainRecordCounter tally
) : LeasedScheduler(silo, peers)
{
    // Whether the lease before this silo's may have left files.
    private bool _followsFailure;

    protected override TimeSpan Interval => interval;

    protected override BackupLease? LeaseOf(BackupMetadata metadata) => metadata.Chain?.Lease;

    protected override DateTimeOffset? LastRestorePointOf(BackupMetadata metadata) => metadata.Chain?.Last?.Time;

    protected override BackupMetadata WithHolderSetting(BackupMetadata metadata, BackupLease own) =>
        metadata with
        {
            Chain = metadata.ChainOrNone with { Lease = own },
        };

    protected override bool IsDue(BackupMetadata metadata, DateTimeOffset now)
    {
        // The silo that wrote the last increment goes first, so this one may not count again for long.
        if (metadata.Chain?.Last is { Number: > 0 } last && last.Silo != Silo.Name)
        {
            tally.Release();
        }

        return IncrementSchedule.IsDue(metadata.ChainOrNone, Silo.Name, now, interval);
    }

    protected override BackupLease After(BackupLease? last, DateTimeOffset now)
    {
        _followsFailure = last is { Ended: null } or { Failure: not null };
        return new(
            IncrementSchedule.PeriodOf(now, interval),
            Silo.Name,
            Platform.Current.NewGuid(),
            Ended: null,
            last?.Failure
        );
    }

    protected override async Task TakeAsync(BackupLease own, CancellationToken stopping)
    {
        var previous = Silo.MetadataStore.Known.Chain?.Last;
        var (change, failure) = previous is null ? (null, own.Failure) : await TryAsync(previous, own, stopping);
        var ended = own with { Ended = Silo.Time.GetUtcNow(), Failure = failure };
        await Silo.MetadataStore.ChangeAsync(
            metadata =>
                metadata.Chain is { } chain && chain.Lease == own
                    ? metadata with
                    {
                        Chain = (change?.Invoke(chain) ?? chain) with { Lease = ended },
                    }
                    : metadata,
            stopping
        );
    }

    private async Task<(Func<ChainState, ChainState>? Change, string? Failure)> TryAsync(
        ChainLink previous,
        BackupLease own,
        CancellationToken stopping
    )
    {
        var timeout = IncrementSchedule.TimeoutOf(Silo.Options);
        using var limit = new CancellationTokenSource(timeout, Silo.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(stopping, limit.Token);
        var name = IncrementName.New(previous.Base, previous.Number + 1, Silo.Time.GetUtcNow());
        try
        {
            var link = await WriteAsync(name, previous, own, either.Token).WaitAsync(limit.Token);
            BackupEvents.LogIncremented(Silo.Logger, name, link.Time);
            return (chain => chain.Extend(previous, link), null);
        }
        catch (ChainEndedException exception)
        {
            BackupEvents.LogChainEnded(Silo.Logger, previous.Base, exception.Message);
            return (
                chain => chain.Last == previous ? chain.Drop() : chain,
                $"Its chain has ended, because {exception.Message}."
            );
        }
        catch (Exception exception) when (!stopping.IsCancellationRequested)
        {
            BackupEvents.LogFailed(Silo.Logger, exception, name);
            return (null, limit.IsCancellationRequested ? $"It took longer than {timeout}." : Shorten(exception));
        }
        finally
        {
            // The limit ends the wait first, and disposing the source would keep the cancellation from the run.
            await either.CancelAsync();
        }
    }

    private async Task<ChainLink> WriteAsync(
        string name,
        ChainLink previous,
        BackupLease own,
        CancellationToken cancellationToken
    )
    {
        var sink = Silo.RequireSink();
        var full = await RequireAsync(sink, previous.Base, previous, cancellationToken);
        var last = previous.Number == 0 ? full : await RequireAsync(sink, previous.Name, previous, cancellationToken);
        RequireReadable(full);
        RequireReadable(last);
        if (last.Id != previous.Id)
        {
            throw new ChainEndedException($"another backup has taken the place of '{previous.Name}'");
        }

        if (_followsFailure)
        {
            await DeleteRemainsAsync(sink, full, own, cancellationToken);
        }

        var step = new ChainStep(Silo, previous, own);
        var run = new BackupRun(Silo, Peers, sink, progress: null, step) { Tally = tally };
        return step.LinkOf(await run.RunAsync(name, isScheduled: true, cancellationToken))!;
    }

    // After a key has been removed, the cluster could not restore the increments that build on it.
    private void RequireReadable(RaftBackup link)
    {
        try
        {
            Silo.Keys.RequireAuthentic(link);
        }
        catch (Exception exception) when (exception is RaftException or InvalidDataException)
        {
            throw new ChainEndedException($"the keys of the silo {Silo.Name} do not authenticate '{link.Name}'");
        }
    }

    // An increment is of use only beside what it builds on.
    private async Task<RaftBackup> RequireAsync(
        IRaftBackupSink sink,
        string name,
        ChainLink previous,
        CancellationToken cancellationToken
    )
    {
        try
        {
            if (await sink.FindAsync(name, cancellationToken) is { Problem: null } found)
            {
                return found;
            }

            if (previous.Silo == Silo.Name || Silo.Peers.IsGone(previous.Silo))
            {
                throw new ChainEndedException($"'{name}' is not in {sink}");
            }

            throw new RaftException(
                $"The silo {Silo.Name} does not find '{name}', which {previous.Silo} has written, in {sink}. Give all "
                    + "silos the same place for backups."
            );
        }
        catch (InvalidDataException)
        {
            throw new ChainEndedException($"the manifest of '{name}' is damaged");
        }
    }

    // A complete increment that the catalog has missed stays: it is a good restore point, though none will build on it.
    private async Task DeleteRemainsAsync(
        IRaftBackupSink sink,
        RaftBackup full,
        BackupLease own,
        CancellationToken cancellationToken
    )
    {
        var listing = await ChainListing.ReadAsync(sink, cancellationToken);

        // If this silo has lost its lease, the listing may have the increment that its successor is writing.
        if (
            (await Silo.MetadataStore.ReadAsync(cancellationToken)).Chain is not { Last: { } last } chain
            || chain.Lease != own
        )
        {
            return;
        }

        foreach (var name in listing.Increments[last.Base].TakeWhile(one => one.Number > last.Number))
        {
            try
            {
                if (!await sink.HasAsync(name.Text, BackupManifest.Complete, cancellationToken))
                {
                    await sink.DeleteIncompleteAsync(full with { Name = name.Text }, cancellationToken);
                }
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                // A store that refuses deletions still takes increments.
                BackupEvents.LogMarkerKept(Silo.Logger, exception, name.Text);
                return;
            }
        }
    }
}
