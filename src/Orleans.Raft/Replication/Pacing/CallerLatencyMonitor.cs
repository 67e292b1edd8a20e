using Orleans.Raft.Wire;

namespace Orleans.Raft.Replication;

/// <summary>Decides how much restraint this silo's callers need from the <see cref="Pacer"/>s of all silos.</summary>
/// <remarks>
/// <para>
/// No fixed latency suits all disks, networks and loads. So each <b>window</b> of a quarter of a second is compared with
/// what is <b>usual</b>: what callers got in the last windows in which all background work had the most restraint. They
/// <b>suffer</b> if their 99th percentile has risen by half, if slower answers cost them much of their rate, or if the
/// cluster is overloaded. Each such window raises the restraint, and any other lowers it more slowly.
/// </para>
/// <para>
/// What is usual changes with the load. So a <b>probe</b> asks for the most restraint in one window of eleven, and also
/// when lesser ones have not helped. Every silo learns from every probe, so more silos do not mean more probes.
/// </para>
/// </remarks>
/// <param name="began">The present time.</param>
internal sealed class CallerLatencyMonitor(TimeSpan began)
{
    // A window is extended until it has so many calls. Callers that make fewer in the longest one ask for nothing.
    private const int LeastCalls = 20;

    private const int UsualWindows = 8;
    private const int ProbeWindows = 6;
    private const int WindowsPerProbed = 10;
    private const int ProbeAge = ProbeWindows * WindowsPerProbed;

    // Some windows must exceed the limit for the restraint to stay, so it is well below a doubling.
    private const double TailFactor = 1.5;
    private const double RateFactor = 0.7;

    // The operating system's scheduler causes such delays at any load.
    private const double NoiseMilliseconds = 2;

    private static readonly TimeSpan ShortestWindow = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan LongestWindow = TimeSpan.FromSeconds(1);

    private readonly Queue<CallerWindow> _probed = [];
    private CallerWindow _usual;
    private TimeSpan _began = began;
    private double _restraint;
    private bool _isProbing;

    // Whether this window began with the most restraint.
    private bool _isProbed;

    // Rises with each ordinary window, and falls with each probed one.
    private int _age = ProbeAge;

    /// <summary>Gets the latency of each successful request that is not background work.</summary>
    public CallerLatencies Latencies { get; } = new();

    /// <summary>What this silo asks for, from 0 to <see cref="SiloLoad.MostRestraint"/>.</summary>
    public int Restraint => _isProbing ? SiloLoad.MostRestraint : (int)_restraint;

    /// <summary>Ends the window if it is due. Called by the ticker only.</summary>
    /// <param name="now">The present time.</param>
    /// <param name="ofOthers">The most restraint that another silo asks for.</param>
    /// <param name="isOverloaded">Whether requests wait in line, or a state store is in debt.</param>
    public void OnTick(TimeSpan now, int ofOthers, bool isOverloaded)
    {
        var length = now - _began;
        if (length < ShortestWindow || (length < LongestWindow && Latencies.Count < LeastCalls))
        {
            return;
        }

        var hasCallers = Latencies.Count >= LeastCalls;
        var window = Latencies.Take(length);

        // Callers that suffer may make few calls for that very reason. At least one of them is then always waiting.
        hasCallers |= _restraint > 0 && window.PerSecond * window.Mean >= TimeSpan.MillisecondsPerSecond;
        if (!hasCallers)
        {
            if (!isOverloaded)
            {
                _restraint = 0;
            }

            _isProbing = false;
        }
        else if (_isProbed && Math.Max(Restraint, ofOthers) == SiloLoad.MostRestraint)
        {
            Learn(window);
        }
        else
        {
            var wanted = _restraint;
            if (isOverloaded)
            {
                wanted += 2;
            }
            else if (_probed.Count > 0)
            {
                wanted += ChangeFor(window, _usual);
            }

            _age = wanted >= SiloLoad.MostRestraint ? ProbeAge : Math.Min(_age + 1, ProbeAge);
            _restraint = Math.Clamp(wanted, 0, SiloLoad.MostRestraint - 1);
            _isProbing = _age == ProbeAge;
        }

        _began = now;
        _isProbed = Math.Max(Restraint, ofOthers) == SiloLoad.MostRestraint;
    }

    private static double ChangeFor(CallerWindow now, CallerWindow usual)
    {
        var limit = Math.Max(TailFactor * usual.Tail, usual.Tail + NoiseMilliseconds);
        var losesRate = now.PerSecond < RateFactor * usual.PerSecond && RateFactor * now.Mean > usual.Mean;
        if (now.Tail > TailFactor * limit)
        {
            return 2;
        }

        return now.Tail > limit || losesRate ? 1 : -0.5;
    }

    private void Learn(CallerWindow window)
    {
        _probed.Enqueue(window);
        if (_probed.Count > UsualWindows)
        {
            _probed.Dequeue();
        }

        // Tails scatter, so a higher one than their median counts as usual.
        _usual = new(
            At(0.5, static one => one.PerSecond),
            At(0.5, static one => one.Mean),
            At(0.7, static one => one.Tail)
        );
        _age = Math.Max(0, _age - WindowsPerProbed);
        _isProbing &= _age > 0;

        double At(double rank, Func<CallerWindow, double> figure) =>
            _probed.Select(figure).Order().ElementAt((int)(rank * _probed.Count));
    }
}
