using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using RocksDbSharp;
using IOException = System.IO.IOException;

namespace Orleans.Raft.Storage.Engine;

/// <summary>
/// Loads RocksDB's native library. RocksDbSharp does not use .NET's search for native libraries: it looks beside its
/// assembly's file and in the application's base directory, once. In a program that is published as a single file,
/// assemblies have no file, and .NET extracts native libraries to a directory of its own. So the base directory is
/// pointed there for the duration of that one search.
/// <para>
/// Before those places it searches the current directory, where any user may have put a library, and it takes no path. So
/// if there is such a file, the process changes to the library's own directory for that search.
/// </para>
/// </summary>
internal static class RocksLibrary
{
    private const string BaseDirectoryKey = "APP_CONTEXT_BASE_DIRECTORY";
    private const string NativeDirectoriesKey = "NATIVE_DLL_SEARCH_DIRECTORIES";

    private static readonly Lazy<Exception?> Failure = new(Load);

    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "An empty location is what is tested.")]
    private static bool IsSingleFile => typeof(Native).Assembly.Location.Length == 0;

    /// <summary>
    /// Loads the library now if that changes the base directory or the current one. Called at a program's start or while
    /// services are registered, when no other thread reads them yet. A failure is reported by <see cref="EnsureLoaded"/>.
    /// </summary>
    public static void LoadEarly()
    {
        if (!Failure.IsValueCreated && (IsSingleFile || FindShadowingDirectory() is not null))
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
        var directory = IsSingleFile ? FindDirectory() : null;
        var baseDirectory = AppContext.GetData(BaseDirectoryKey);
        var shadowing = FindShadowingDirectory();
        try
        {
            if (shadowing is not null)
            {
                Directory.SetCurrentDirectory(directory ?? AppContext.BaseDirectory);
            }

            if (directory is not null)
            {
                // RocksDbSharp reads it as a URI, and ignores a path with a blank or a backslash.
                AppContext.SetData(BaseDirectoryKey, new Uri(Path.Join(directory, "rocksdb")).AbsoluteUri);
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
            if (directory is not null)
            {
                AppContext.SetData(BaseDirectoryKey, baseDirectory);
            }

            if (shadowing is not null)
            {
                Directory.SetCurrentDirectory(shadowing);
            }
        }
    }

    // The current directory, if RocksDbSharp could find a library there that is not the program's own.
    private static string? FindShadowingDirectory()
    {
        string current;
        try
        {
            current = Directory.GetCurrentDirectory();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // Then RocksDbSharp can't search it either.
            return null;
        }

        string[] folders = ["runtimes", "native", "amd64", "arm64"];
        return
            current != Path.TrimEndingDirectorySeparator(AppContext.BaseDirectory)
            && (folders.Any(folder => Directory.Exists(Path.Join(current, folder))) || MayHaveLibrary(current))
            ? current
            : null;
    }

    private static bool MayHaveLibrary(string directory)
    {
        try
        {
            return Directory.EnumerateFileSystemEntries(directory, "*rocksdb*").Any();
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            // A file can be loaded from a directory that can be entered, and not listed.
            return Directory.Exists(Path.Join(directory, "."));
        }
    }

    private static string? FindDirectory()
    {
        string[] names = ["librocksdb.so", "librocksdb-musl.so", "librocksdb.dylib", "rocksdb.dll"];
        return $"{AppContext.GetData(NativeDirectoriesKey)}{Path.PathSeparator}{AppContext.BaseDirectory}"
            .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .FirstOrDefault(directory => names.Any(name => File.Exists(Path.Join(directory, name))));
    }
}
