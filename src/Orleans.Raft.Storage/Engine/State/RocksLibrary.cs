using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using RocksDbSharp;
using IOException = System.IO.IOException;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Loads RocksDB's native library by its path. RocksDbSharp takes none, and does not use .NET's search for native
/// libraries. It tries full paths below the current directory, where any user may have put a library, then bare names,
/// which the system looks up, and only then the program's directory. So the directory that has the program's own library
/// is made the current one for that one search. On Linux, the binding still prefers a build for jemalloc that the
/// system has.
/// </summary>
internal static class RocksLibrary
{
    private const string NativeDirectoriesKey = "NATIVE_DLL_SEARCH_DIRECTORIES";

    private static readonly Lazy<Exception?> Failure = new(Load);

    private static volatile bool _hasBegun;

    /// <summary>
    /// Loads the library now if that changes the current directory. Called at a program's start or while services are
    /// registered, when no other thread relies on it yet. A failure is reported by <see cref="EnsureLoaded"/>.
    /// </summary>
    public static void LoadEarly()
    {
        // In this order: a load that another thread has begun may have changed the directory, and must be waited for.
        if (!Failure.IsValueCreated && (FindDirectoryToLeave(FindHome()) is not null || _hasBegun))
        {
            _ = Failure.Value;
        }
    }

    /// <summary>Loads the library unless it is loaded already.</summary>
    /// <exception cref="IOException">It can't be loaded.</exception>
    public static void EnsureLoaded()
    {
        if (Failure.Value is { } cause)
        {
            throw new IOException(
                "RocksDB's native library, which Orleans.Raft.Storage needs, can't be loaded on "
                    + $"{RuntimeInformation.RuntimeIdentifier}. It is available for Linux (x64 and arm64, with glibc "
                    + "2.34 or later, or with musl), Windows (x64) and macOS. If the program is published as a single "
                    + "file, deploy the library beside it, or publish with IncludeNativeLibrariesForSelfExtract=true. "
                    + "Native AOT is not supported. The inner exception lists the paths that were tried.",
                cause
            );
        }
    }

    private static Exception? Load()
    {
        _hasBegun = true;
        var home = FindHome();
        var current = FindDirectoryToLeave(home);
        try
        {
            if (current is not null)
            {
                Directory.SetCurrentDirectory(home);
            }

            RuntimeHelpers.RunClassConstructor(typeof(Native).TypeHandle);
            return null;
        }
        catch (TypeInitializationException failure)
        {
            return failure.InnerException ?? failure;
        }
        finally
        {
            if (current is not null)
            {
                Directory.SetCurrentDirectory(current);
            }
        }
    }

    private static string? FindDirectoryToLeave(string home)
    {
        try
        {
            // The process could not return to a directory that it can't enter, and nothing can be loaded from there.
            var current = Directory.GetCurrentDirectory();
            return current != home && Directory.Exists(Path.Join(current, ".")) ? current : null;
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Then RocksDbSharp can't search it either.
            return null;
        }
    }

    // The directory in which RocksDbSharp finds the program's library. A program that is published as a single file may
    // have extracted it to a directory of its own. A program without one is left with the system's.
    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "An empty location is left out.")]
    private static string FindHome()
    {
        var system =
            OperatingSystem.IsWindows() ? "win"
            : OperatingSystem.IsMacOS() ? "osx"
            : "linux";
        var runtime =
            $"runtimes/{system}-{RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant()}/native";
        string[] names = ["librocksdb.so", "librocksdb-musl.so", "librocksdb.dylib", "rocksdb.dll"];
        string?[] places =
        [
            AppContext.BaseDirectory,
            Path.GetDirectoryName(typeof(Native).Assembly.Location),
            .. $"{AppContext.GetData(NativeDirectoriesKey)}".Split(Path.PathSeparator),
        ];
        var found = Array.Find(places, place =>
            !string.IsNullOrEmpty(place)
            && names.Any(name => File.Exists(Path.Join(place, name)) || File.Exists(Path.Join(place, runtime, name)))
        );
        return Path.TrimEndingDirectorySeparator(found ?? AppContext.BaseDirectory);
    }
}
