namespace Orleans.Raft.Storage.Engine;

/// <summary>The engine: opens the durable log of a silo and the state store beside it.</summary>
internal sealed class StorageEngine : ILogStoreFactory, IStateStoreFactory, IDataDirectories
{
    private readonly RaftEngineOptions _options;
    private readonly TimeProvider _time;

    /// <summary>Creates an engine that works with the given settings.</summary>
    /// <param name="options">Settings, checked here.</param>
    /// <param name="time">Clock for ages of pending writes; the system's by default.</param>
    public StorageEngine(RaftEngineOptions options, TimeProvider? time = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        _options = options;
        _time = time ?? TimeProvider.System;
    }

    /// <summary>
    /// Whether directories get a <see cref="Ballast"/>: those of silos do, those that tools open don't.
    /// </summary>
    internal bool KeepsBallast { get; init; }

    /// <inheritdoc/>
    public ValueTask<ILogStore> OpenAsync(LogStoreSettings settings, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(settings);
        cancellationToken.ThrowIfCancellationRequested();

        RefuseNewTildeFolder(settings.Directory);
        EngineOwnedFiles.RefuseTakenNames(new WalPaths(settings.Directory));

        // Recovery reads files and may take a second, so it must not block the caller's thread.
        return new(Task.Run(Open, cancellationToken));

        ILogStore Open() => WalLogStore.Open(PhysicalFileSystem.Instance, settings, OptionsFor(settings), _time);
    }

    /// <summary>
    /// Opens the state store beside an opened log. Of its generations, those that no group of the log names are deleted
    /// by hosting.
    /// </summary>
    public ValueTask<IStateStore> OpenAsync(
        LogStoreSettings settings,
        ILogStore log,
        CancellationToken cancellationToken
    )
    {
        ArgumentNullException.ThrowIfNull(settings);
        ArgumentNullException.ThrowIfNull(log);
        cancellationToken.ThrowIfCancellationRequested();
        return new(Task.Run(Open, cancellationToken));

        IStateStore Open() =>
            RocksStateStore.Open(
                new WalPaths(settings.Directory).StateDirectory,
                log.Identity.StoreId,
                OptionsFor(settings)
            );
    }

    /// <inheritdoc/>
    IDataDirectory IDataDirectories.At(LogStoreSettings settings) =>
        new EngineDirectory(new WalPaths(settings.Directory), _options.AcceptMissingLocks, _time)
        {
            DeletedDataRetention = _options.DeletedDataRetention,
        };

    private RaftEngineOptions OptionsFor(LogStoreSettings settings)
    {
        // A new directory will be on the volume of its nearest parent.
        var existing = Path.GetFullPath(settings.Directory);
        while (!Directory.Exists(existing) && Path.GetDirectoryName(existing) is { } parent)
        {
            existing = parent;
        }

        return EngineSizes.Fit(
            _options,
            PhysicalFileSystem.Instance.GetRoom(existing).Total,
            GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            settings.IsSmall,
            KeepsBallast
        );
    }

    // '~' is not expanded: an existing folder of that name may hold data, and the silo would then start empty.
    private static void RefuseNewTildeFolder(string directory)
    {
        if (
            directory.Split(Path.DirectorySeparatorChar, Path.AltDirectorySeparatorChar) is ["~", ..]
            && !Directory.Exists("~")
        )
        {
            throw new IOException(
                $"{directory}: only a shell takes '~' for the home directory; here it would be the new folder "
                    + $"{Path.GetFullPath("~")}. Give the full path in {DiskError.DirectoryOption}. If the silo has "
                    + "run with this path before, its data is in a folder '~' of the working directory of that time."
            );
        }
    }
}
