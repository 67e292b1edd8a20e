namespace Orleans.Raft.Replication;

/// <summary>
/// Views of one replica's rows that stay open from one query to the next, so that a state larger than an answer can be
/// read as of one index. One that was not used for a while is closed: its reader may be gone.
/// </summary>
internal sealed class OpenViews(IStateStore store, TimeProvider time)
{
    /// <summary>
    /// Views of a replica at once; each keeps the store from giving back what is overwritten meanwhile.
    /// </summary>
    public const int MaxViews = 8;

    /// <summary>Views of backups at once. They are opened whatever the number of other views is.</summary>
    public const int MaxBarrierViews = 4;

    /// <summary>A view that was not used for so long is closed.</summary>
    public static readonly TimeSpan IdleLimit = TimeSpan.FromMinutes(1);

    /// <summary>
    /// A view that was not used for so long may be evicted, unless its reader may pause. Such views are orphans: a
    /// first page that is slow or finds no room in its channel is requested again, and the reader learns the view of
    /// only one answer.
    /// </summary>
    private static readonly TimeSpan BetweenPages = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<Guid, QueryView> _views = [];
    private int _reserved;
    private bool _isStopped;
    private ITimer? _timer;

    /// <summary>Raised when the last view is closed, with the number of the period that has ended.</summary>
    public event Action<long>? Emptied;

    /// <summary>
    /// Number of the current period, which lasts from the opening of a first view until no view is open.
    /// </summary>
    public long Period { get; private set; }

    /// <summary>Whether a view that is open, or about to be, may show what was written at an index.</summary>
    public bool Show(long index)
    {
        lock (_gate)
        {
            return _reserved > 0 || _views.Values.Any(view => index <= view.Index);
        }
    }

    /// <summary>Announces a view; end it with <see cref="Release"/>, whether the view was opened or not.</summary>
    public void Reserve()
    {
        lock (_gate)
        {
            if (_reserved + _views.Count == 0)
            {
                Period++;
            }

            _reserved++;
        }
    }

    /// <summary>Ends an announcement.</summary>
    public void Release()
    {
        lock (_gate)
        {
            _reserved--;
        }

        NotifyIfEmpty();
    }

    /// <summary>Opens a view of a generation as it is now.</summary>
    /// <exception cref="StateElsewhereException">There are too many, or the replica stops.</exception>
    public QueryView Open(long generation)
    {
        lock (_gate)
        {
            if (_views.Count >= MaxViews && _views.Values.FirstOrDefault(IsAbandoned) is { } abandoned)
            {
                _views.Remove(abandoned.Id);
                abandoned.Dispose();
            }

            if (_isStopped || _views.Count >= MaxViews)
            {
                throw new StateElsewhereException(
                    _isStopped ? "the replica stops" : $"{_views.Count} views are open; the limit is {MaxViews}"
                );
            }

            return Add_Locked(Platform.Current.NewGuid(), generation);
        }
    }

    /// <summary>Opens the view of a backup, whose id is that of the barrier entry that the rows stand at.</summary>
    public void OpenAtBarrier(Guid barrierId, long generation)
    {
        lock (_gate)
        {
            if (_isStopped || _views.ContainsKey(barrierId))
            {
                return;
            }

            var marked = _views.Values.Where(static view => view.IsAtBarrier).ToArray();
            var added = Add_Locked(barrierId, generation);
            added.IsAtBarrier = true;
            added.MayPause = true;
            if (marked.Length >= MaxBarrierViews)
            {
                // Views of failed attempts and of replayed barrier entries have no reader.
                var oldest = marked.MinBy(static view => (view.HasReader, view.Index))!;
                _views.Remove(oldest.Id);
                oldest.Dispose();
            }
        }
    }

    /// <summary>Counts as a use of a view; false if it is not open.</summary>
    public bool TryRenew(Guid id)
    {
        lock (_gate)
        {
            if (!_views.TryGetValue(id, out var view))
            {
                return false;
            }

            view.Touch();
            view.HasReader = true;
            return true;
        }
    }

    /// <summary>Whether a view is open.</summary>
    public bool Contains(Guid id)
    {
        lock (_gate)
        {
            return _views.ContainsKey(id);
        }
    }

    /// <summary>An open view, for a page after the first.</summary>
    /// <param name="id">Its id.</param>
    /// <param name="mayPause">Whether its reader may pause for up to <see cref="IdleLimit"/> from now on.</param>
    /// <exception cref="StateElsewhereException">There is none of that id; no other replica has it either.</exception>
    public QueryView Find(Guid id, bool mayPause = true)
    {
        lock (_gate)
        {
            var view = _views.GetValueOrDefault(id)
                ?? throw new StateElsewhereException($"view {id} is not open any more");
            view.MayPause = mayPause;
            return view;
        }
    }

    /// <summary>Begins to read a page. A view whose first page fails is closed: no reader learns its id.</summary>
    public PageScope BeginPage(QueryView view) => new(this, view);

    /// <summary>Closes a view, if it is open.</summary>
    public void Close(Guid id) => Close(view => view.Id == id);

    /// <summary>Closes all views.</summary>
    public void CloseAll() => Close(static _ => true);

    /// <summary>Closes all views, and opens none any more.</summary>
    public void Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
        }

        Emptied = null;
        CloseAll();
    }

    private QueryView Add_Locked(Guid id, long generation)
    {
        if (_reserved + _views.Count == 0)
        {
            Period++;
        }

        var view = new QueryView(id, store.OpenView(generation), time);
        _views.Add(id, view);
        _timer ??= time.CreateTimer(static views => ((OpenViews)views!).CloseIdle(), this, IdleLimit, IdleLimit / 4);
        return view;
    }

    private static bool IsAbandoned(QueryView view) => view.HasReader && !view.MayPause && view.IdleFor >= BetweenPages;

    private void CloseIdle() => Close(static view => view.IdleFor >= IdleLimit);

    private void Close(Func<QueryView, bool> which)
    {
        lock (_gate)
        {
            foreach (var view in _views.Values.Where(which).ToArray())
            {
                _views.Remove(view.Id);
                view.Dispose();
            }

            if (_views.Count == 0)
            {
                _timer?.Dispose();
                _timer = null;
            }
        }

        NotifyIfEmpty();
    }

    private void NotifyIfEmpty()
    {
        long period;
        lock (_gate)
        {
            if (_reserved + _views.Count > 0)
            {
                return;
            }

            period = Period;
        }

        Emptied?.Invoke(period);
    }

    /// <summary>The reading of one page, which has failed if it is disposed before <see cref="Complete"/>.</summary>
    public readonly struct PageScope(OpenViews views, QueryView view) : IDisposable
    {
        public T Complete<T>(T page)
        {
            view.Touch();
            view.HasReader = true;
            return page;
        }

        public void Dispose()
        {
            if (!view.HasReader)
            {
                views.Close(view.Id);
            }
        }
    }
}

/// <summary>One held view; used by one query at a time.</summary>
internal sealed class QueryView(Guid id, IStateView view, TimeProvider time) : IDisposable
{
    private readonly Lock _gate = new();
    private long _usedAt = time.GetTimestamp();
    private bool _isClosed;

    /// <summary>Names it.</summary>
    public Guid Id { get; } = id;

    /// <summary>Up to which entry it shows everything, and nothing beyond.</summary>
    public long Index { get; } = view.Applied.Position.Index;

    /// <summary>True for the view of a backup, which all replicas have under the same id.</summary>
    public bool IsAtBarrier { get; set; }

    /// <summary>True once a page was read, which tells a reader the id.</summary>
    public bool HasReader { get; set; }

    /// <summary>True once the reader of an export has come back for a second page.</summary>
    public bool MayPause { get; set; }

    /// <summary>Since its last use.</summary>
    public TimeSpan IdleFor => time.GetElapsedTime(Volatile.Read(ref _usedAt));

    /// <summary>Records a use.</summary>
    public void Touch() => Volatile.Write(ref _usedAt, time.GetTimestamp());

    /// <summary>The value of a user row, or null.</summary>
    /// <exception cref="StateElsewhereException">It was closed meanwhile.</exception>
    public byte[]? Get(ReadOnlySpan<byte> key)
    {
        lock (_gate)
        {
            return _isClosed
                ? throw new StateElsewhereException($"view {Id} is not open any more")
                : view.Get(StateKeys.OfUser(key));
        }
    }

    /// <summary>Runs a query, during which the view is not closed.</summary>
    /// <exception cref="StateElsewhereException">It was closed meanwhile.</exception>
    public T Use<T>(Func<IStateView, T> query)
    {
        lock (_gate)
        {
            return _isClosed ? throw new StateElsewhereException($"view {Id} is not open any more") : query(view);
        }
    }

    /// <summary>Reads user rows from a key on for as long as they are wanted.</summary>
    /// <exception cref="StateElsewhereException">It was closed meanwhile.</exception>
    public void Scan(ReadOnlyMemory<byte> from, Func<StateRow, bool> wantsMore) => Scan(from, default, wantsMore);

    /// <summary>The same up to a key, which is left out.</summary>
    /// <exception cref="StateElsewhereException">It was closed meanwhile.</exception>
    public void Scan(ReadOnlyMemory<byte> from, ReadOnlyMemory<byte> to, Func<StateRow, bool> wantsMore)
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                throw new StateElsewhereException($"view {Id} is not open any more");
            }

            Touch();
            if (IsAtBarrier || MayPause)
            {
                (view as IUncachedView)?.BypassCache();
            }

            foreach (var row in GenerationRows.Scan(view, from, to))
            {
                if (!wantsMore(row))
                {
                    break;
                }
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        lock (_gate)
        {
            _isClosed = true;
            view.Dispose();
        }
    }
}
