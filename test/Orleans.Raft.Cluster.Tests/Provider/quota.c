// Loaded with LD_PRELOAD, this makes a small volume behave like a large one with a disk quota: the volume reports a
// gibibyte of free space, and writes that do not fit fail with EDQUOT. Many kernels for containers have no real quotas.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>

#define REFUSES(name) \
    long name##_shim(long a, long b, long c, long d) __asm__(#name); \
    long name##_shim(long a, long b, long c, long d) { \
        static long (*real)(long, long, long, long); \
        if (!real) real = dlsym(RTLD_NEXT, #name); \
        long result = real(a, b, c, d); \
        if ((int)result == -1 && errno == ENOSPC) errno = EDQUOT; \
        return result; \
    }

#define HAS_ROOM(name) \
    int name(const char *path, struct name *volume) { \
        int result = ((int (*)(const char *, struct name *))dlsym(RTLD_NEXT, #name))(path, volume); \
        if (result == 0 && volume->f_bsize > 0) volume->f_blocks = volume->f_bfree = volume->f_bavail = (1 << 30) / volume->f_bsize; \
        return result; \
    }

REFUSES(write) REFUSES(pwrite) REFUSES(pwrite64) REFUSES(pwritev) REFUSES(pwritev64) REFUSES(fallocate) REFUSES(fallocate64)
HAS_ROOM(statfs) HAS_ROOM(statfs64) HAS_ROOM(statvfs) HAS_ROOM(statvfs64)
