// A TCP proxy that holds every byte back for a time, in both directions. Links.cs compiles and controls it.
//
// Each line of the standard input is a command, and is answered by a line with 0 or an error number:
//   link FROM TO PORT    accepts connections at the address FROM, and passes them on to the same port of TO
//   delay NANOSECONDS    sets the delay of one direction
// The program ends with its input. One thread serves all connections, and sleeps until the next bytes are due.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { MOST_FILES = 4096, MOST_HELD = 32 << 20, SECOND = 1000000000 };
enum kind { UNUSED, LISTENER, CONNECTION };

// Bytes that were read together. A chunk without bytes stands for the end of the stream.
struct chunk { struct chunk *next; long due; int length, sent; char bytes[]; };

// A socket, and the chunks that were read from it for the other one.
static struct end {
    enum kind kind;
    struct sockaddr_in target;
    int other, has_ended, is_full;
    unsigned events;
    long held;
    struct chunk *first, *last;
} ends[MOST_FILES];

static int poller, highest;
static long delay;

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * (long)SECOND + time.tv_nsec;
}

// A socket without events leaves the poller, which would otherwise keep reporting that it was closed.
static void watch(int file) {
    struct end *end = &ends[file];
    unsigned events = (end->has_ended || end->held > MOST_HELD ? 0 : EPOLLIN) | (end->is_full ? EPOLLOUT : 0);
    if (events != end->events) {
        int change = !end->events ? EPOLL_CTL_ADD : events ? EPOLL_CTL_MOD : EPOLL_CTL_DEL;
        epoll_ctl(poller, change, file, &(struct epoll_event){ .events = events, .data.fd = file });
        end->events = events;
    }
}

static void add(int file, struct end end) {
    if (file >= MOST_FILES) {
        fputs("The proxy has too many connections.\n", stderr);
        exit(1);
    }
    fcntl(file, F_SETFL, O_NONBLOCK);
    setsockopt(file, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int));
    ends[file] = end;
    highest = file > highest ? file : highest;
    watch(file);
}

static void drop(int file) {
    for (struct chunk *chunk = ends[file].first, *next; chunk; chunk = next) {
        next = chunk->next;
        free(chunk);
    }
    ends[file] = (struct end){ UNUSED };
    close(file);
}

static void admit(int listener) {
    int near = accept(listener, NULL, NULL);
    if (near < 0) return;
    int far = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(far, (struct sockaddr *)&ends[listener].target, sizeof(struct sockaddr_in)) != 0) {
        close(near);
        close(far);
        return;
    }
    add(near, (struct end){ CONNECTION, .other = far });
    add(far, (struct end){ CONNECTION, .other = near });
}

static void take(int file, long at) {
    static char buffer[256 << 10];
    struct end *end = &ends[file];
    ssize_t length = read(file, buffer, sizeof buffer);
    if (length < 0 && errno == EAGAIN) return;
    length = length < 0 ? 0 : length;
    struct chunk *chunk = malloc(sizeof *chunk + length);
    *chunk = (struct chunk){ .due = at + delay, .length = length };
    memcpy(chunk->bytes, buffer, length);
    *(end->first ? &end->last->next : &end->first) = chunk;
    end->last = chunk;
    end->held += length;
    end->has_ended = length == 0;
    watch(file);
}

// Passes on what is due. The end of either stream closes both, since no server here uses half a connection.
static void pass(int file, long at) {
    struct end *end = &ends[file];
    int other = end->other;
    for (struct chunk *chunk; (chunk = end->first) && chunk->due <= at && !ends[other].is_full;) {
        int more = chunk->next && chunk->next->length && chunk->next->due <= at ? MSG_MORE : 0;
        ssize_t sent = send(other, chunk->bytes + chunk->sent, chunk->length - chunk->sent, MSG_NOSIGNAL | more);
        if (chunk->length == 0 || (sent < 0 && errno != EAGAIN)) {
            drop(file);
            drop(other);
            return;
        }
        chunk->sent += sent < 0 ? 0 : sent;
        ends[other].is_full = chunk->sent < chunk->length;
        if (!ends[other].is_full) {
            end->first = chunk->next;
            end->held -= chunk->length;
            free(chunk);
        }
    }
    watch(file);
    watch(other);
}

static int obey(const char *line) {
    char from[16], to[16];
    unsigned short port;
    if (sscanf(line, "delay %ld", &delay) == 1) return 0;
    if (sscanf(line, "link %15s %15s %hu", from, to, &port) != 3) return EINVAL;
    struct sockaddr_in own = { AF_INET, htons(port), { inet_addr(from) } };
    int file = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(file, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int));
    if (bind(file, (struct sockaddr *)&own, sizeof own) != 0 || listen(file, SOMAXCONN) != 0) {
        int error = errno;
        close(file);
        return error;
    }
    add(file, (struct end){ LISTENER, { AF_INET, htons(port), { inet_addr(to) } } });
    return 0;
}

int main(void) {
    // Timers are otherwise up to 50 microseconds late, and busy processors delay the proxy. Only root gets the priority.
    prctl(PR_SET_TIMERSLACK, 1);
    setpriority(PRIO_PROCESS, 0, -20);
    poller = epoll_create1(0);
    epoll_ctl(poller, EPOLL_CTL_ADD, STDIN_FILENO, &(struct epoll_event){ .events = EPOLLIN });
    for (;;) {
        long at = now(), next = at + SECOND;
        for (int file = 0; file <= highest; file++) {
            if (!ends[file].first) continue;
            pass(file, at);
            struct chunk *first = ends[file].first;
            if (first && !ends[ends[file].other].is_full && first->due < next) next = first->due;
        }

        struct epoll_event events[64];
        long left = next - now();
        struct timespec wait = { 0, left < 0 ? 0 : left < SECOND ? left : SECOND - 1 };
        int count = epoll_pwait2(poller, events, 64, &wait, NULL);
        at = now();
        for (int i = 0; i < count; i++) {
            int file = events[i].data.fd;
            if (file == STDIN_FILENO) {
                char line[128];
                if (!fgets(line, sizeof line, stdin)) return 0;
                printf("%d\n", obey(line));
                fflush(stdout);
            } else if (ends[file].kind == LISTENER) {
                admit(file);
            } else {
                if (events[i].events != EPOLLIN) ends[file].is_full = 0;
                if (events[i].events != EPOLLOUT && !ends[file].has_ended) take(file, at);
                watch(file);
            }
        }
    }
}
