using Orleans.Raft.Benchmarks.Providers;

namespace Orleans.Raft.Benchmarks.Scale;

/// <summary>
/// Makes a local disk answer reads as late as a network volume with a cold page cache. A preloaded library delays
/// each <c>pread</c> of a file below a directory. A thread that reads a file sequentially is delayed once per 256 KiB,
/// because the kernel would read ahead for it.
/// </summary>
internal static class SlowReads
{
    private const string Source = """
        #define _GNU_SOURCE
        #include <dlfcn.h>
        #include <errno.h>
        #include <stdio.h>
        #include <stdlib.h>
        #include <string.h>
        #include <time.h>
        #include <unistd.h>

        enum { STREAMS = 256, READ_AHEAD = 256 * 1024 };
        static __thread struct { int file; off64_t next; } streams[STREAMS];
        static ssize_t (*real)(int, void *, size_t, off64_t);
        static const char *directory;
        static long nanoseconds;

        __attribute__((constructor)) static void prepare(void) {
            directory = getenv("SLOW_READS_DIRECTORY");
            nanoseconds = atol(getenv("SLOW_READS_NANOSECONDS"));
            real = dlsym(RTLD_NEXT, "pread64");
        }

        static int is_data(int file) {
            char link[32], path[4096];
            snprintf(link, sizeof link, "/proc/self/fd/%d", file);
            ssize_t length = readlink(link, path, sizeof path);
            return length >= (ssize_t)strlen(directory) && memcmp(path, directory, strlen(directory)) == 0;
        }

        ssize_t pread64(int file, void *buffer, size_t count, off64_t offset) {
            if (!real) prepare();
            unsigned slot = (unsigned)file % STREAMS;
            off64_t end = offset + count;
            int is_ahead = streams[slot].file == file && streams[slot].next == offset
                && offset / READ_AHEAD == end / READ_AHEAD;
            streams[slot].file = file;
            streams[slot].next = end;
            if (!is_ahead && is_data(file)) {
                struct timespec left = { nanoseconds / 1000000000, nanoseconds % 1000000000 };
                while (nanosleep(&left, &left) != 0 && errno == EINTR) { }
            }
            return real(file, buffer, count, offset);
        }

        ssize_t pread(int file, void *buffer, size_t count, off_t offset) {
            return pread64(file, buffer, count, offset);
        }
        """;

    /// <summary>Compiles the library, and returns the environment that makes a process use it.</summary>
    public static async Task<Dictionary<string, string>> BuildAsync(string scratch, string data, double milliseconds)
    {
        var compiler = ServerProcess.Find("cc")
            ?? throw new InvalidOperationException("--read-delay needs Linux and a C compiler: apt-get install gcc.");
        var (source, library) = (Path.Combine(scratch, "slow-reads.c"), Path.Combine(scratch, "slow-reads.so"));
        await File.WriteAllTextAsync(source, Source);
        await ServerProcess.RunAsync(compiler, "-O2", "-shared", "-fPIC", "-o", library, source, "-ldl");
        return new Dictionary<string, string>
        {
            ["LD_PRELOAD"] = library,
            ["SLOW_READS_DIRECTORY"] = data,
            ["SLOW_READS_NANOSECONDS"] = $"{(long)(milliseconds * 1e6)}",
        };
    }
}
