using System.Runtime.InteropServices;

namespace Orleans.Raft.Storage.SingleActivation;

/// <summary>
/// A clock whose timestamps run on while the machine is suspended, unlike those of <see cref="TimeProvider.System"/>:
/// <c>CLOCK_BOOTTIME</c> on Linux, <c>CLOCK_MONOTONIC</c> on macOS, <c>GetTickCount64</c> on Windows. A virtual machine
/// that its host pauses stops its own clocks, this one included.
/// </summary>
internal sealed partial class BootClock : TimeProvider
{
    private const int LinuxBootTime = 7;
    private const int MacMonotonic = 6;
    private const long NanosecondsOfSecond = 1_000_000_000;

    private static readonly int Clock = OperatingSystem.IsMacOS() ? MacMonotonic : LinuxBootTime;

    /// <summary>The clock of this machine.</summary>
    public static readonly BootClock Instance = new();

    /// <inheritdoc/>
    public override long TimestampFrequency => OperatingSystem.IsWindows() ? 1_000 : NanosecondsOfSecond;

    /// <inheritdoc/>
    public override long GetTimestamp()
    {
        if (OperatingSystem.IsWindows())
        {
            return GetTickCount64();
        }

        return GetTime(Clock, out var time) == 0
            ? (time.Seconds * NanosecondsOfSecond) + time.Nanoseconds
            : throw new PlatformNotSupportedException(
                $"This system has no clock {Clock} (CLOCK_BOOTTIME), by which a silo's lease ends also while the "
                    + "machine is suspended. Run the silo on Linux, macOS or Windows."
            );
    }

    // The call takes nanoseconds and never blocks, so it can skip the GC transition.
    [SuppressGCTransition]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    [LibraryImport("libc", EntryPoint = "clock_gettime")]
    private static partial int GetTime(int clock, out Time time);

    // No SuppressGCTransition here, so the runtime loads kernel32 only on the first call, which happens only on
    // Windows.
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    [LibraryImport("kernel32")]
    private static partial long GetTickCount64();

    [StructLayout(LayoutKind.Sequential)]
    private readonly struct Time
    {
        public readonly nint Seconds;
        public readonly nint Nanoseconds;
    }
}
