// Preloaded into nodes, it slows their clocks and timers together, as rounds_clock.py directs.
//
// CLOCK_BOOTTIME, the node's own clock, is slowed in all threads. The other clocks are slowed only
// in event loops, because other threads pass them to the kernel as deadlines.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

#define MS 1000000LL
#define SECOND 1000000000LL
// A wait is made in slices, so that it notices a change of pace.
#define SLICE_MS 50

// From the real CLOCK_MONOTONIC time `since`, at which the slowed one is `shown`.
struct pace { int64_t since, shown, slowdown; };
// The file that SLOW_CLOCK names. Paces are only appended.
static const volatile struct { int64_t count; struct pace paces[]; } *schedule;
// Of each clock, from CLOCK_MONOTONIC.
static int64_t offsets[CLOCK_BOOTTIME + 1];
static __thread bool is_loop __attribute__((tls_model("initial-exec")));

static int64_t to_ns(struct timespec time) { return time.tv_sec * SECOND + time.tv_nsec; }

static struct timespec from_ns(int64_t ns) { return (struct timespec){ns / SECOND, ns % SECOND}; }

static int64_t real(clockid_t clock) {
    struct timespec time;
    syscall(SYS_clock_gettime, clock, &time);
    return to_ns(time);
}

static const volatile struct pace *pace_at(int64_t time) {
    const volatile struct pace *pace = &schedule->paces[schedule->count - 1];
    while (pace > schedule->paces && pace->since > time) pace--;
    return pace;
}

static int64_t slowed(clockid_t clock) {
    int64_t time = real(clock) - offsets[clock];
    const volatile struct pace *pace = pace_at(time);
    return pace->shown + (time - pace->since) / pace->slowdown + offsets[clock];
}

static int64_t slowdown(void) { return pace_at(real(CLOCK_MONOTONIC))->slowdown; }

__attribute__((constructor)) static void map_schedule(void) {
    offsets[CLOCK_REALTIME] = real(CLOCK_REALTIME) - real(CLOCK_MONOTONIC);
    offsets[CLOCK_BOOTTIME] = real(CLOCK_BOOTTIME) - real(CLOCK_MONOTONIC);
    int file = open(getenv("SLOW_CLOCK"), O_RDONLY | O_CLOEXEC);
    void *mapped = mmap(NULL, lseek(file, 0, SEEK_END), PROT_READ, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    schedule = mapped;
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    bool is_of_loops = clock == CLOCK_REALTIME || clock == CLOCK_MONOTONIC;
    if (!schedule || !(clock == CLOCK_BOOTTIME || (is_loop && is_of_loops))) {
        return syscall(SYS_clock_gettime, clock, time);
    }
    *time = from_ns(slowed(clock));
    return 0;
}

// Keeps libuv from the coarse clock. That stays real: libmicrohttpd compares it across threads.
int clock_getres(clockid_t clock, struct timespec *resolution) {
    return clock == CLOCK_MONOTONIC_COARSE ? -1 : syscall(SYS_clock_getres, clock, resolution);
}

int epoll_wait(int poll, struct epoll_event *events, int count, int ms) {
    is_loop = true;
    int64_t end = ms > 0 ? slowed(CLOCK_MONOTONIC) + ms * MS : 0;
    for (int64_t left = ms * MS;;) {
        if (ms > 0) {
            int64_t real_ms = (left * slowdown() + MS - 1) / MS;
            ms = real_ms < SLICE_MS ? real_ms : SLICE_MS;
        }
        int ready = epoll_pwait(poll, events, count, ms, NULL);
        if (ready != 0 || ms <= 0 || (left = end - slowed(CLOCK_MONOTONIC)) <= 0) return ready;
    }
}

// Absolute times are taken to be of CLOCK_BOOTTIME. The timer keeps the pace at which it was set.
int timerfd_settime(int timer, int flags, const struct itimerspec *new, struct itimerspec *old) {
    struct itimerspec setting = *new;
    int64_t wait = to_ns(new->it_value);
    if (wait != 0) {
        if (flags & TFD_TIMER_ABSTIME) wait -= slowed(CLOCK_BOOTTIME);
        setting.it_value = from_ns(wait > 0 ? wait * slowdown() : 1);
    }
    return syscall(SYS_timerfd_settime, timer, 0, &setting, old);
}
