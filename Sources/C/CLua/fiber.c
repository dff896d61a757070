// Stacks, time slices and the timer signal. See fiber.h.

#define _GNU_SOURCE
#include "fiber.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define SLICE_NS 500000

/// Lua allows 225 nested C calls, of up to 10 KB each. The innermost may add a pattern match or a
/// nested document of less than 1 MB. Only the pages that are touched take memory.
#define STACK_SIZE (4 << 20)
/// Larger than any frame, so that none can skip it.
#define GUARD_SIZE (64 << 10)

/// Ignored by default, passed on by debuggers, and otherwise sent only to processes that ask.
#define TIMER_SIGNAL SIGURG

static _Thread_local struct {
    /// Set only while the thread is on this fiber's stack.
    Fiber *volatile running;
    Fiber *starting;
    timer_t timer;
    bool has_timer;
    /// The timer stays armed between jobs, so that short ones need no system call.
    volatile sig_atomic_t is_armed;
} thread __attribute__((tls_model("initial-exec")));

static pthread_key_t timer_key;
static bool is_installed;

static int64_t now_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000LL + time.tv_nsec;
}

static void arm(int64_t delay_ns) {
    // ThreadSanitizer runs handlers inside its own runtime, which must not be suspended.
    if (__has_feature(thread_sanitizer)) return;
    thread.is_armed = true;
    timer_settime(thread.timer, 0, &(struct itimerspec){.it_value.tv_nsec = delay_ns}, NULL);
}

static void set_running(Fiber *fiber) {
    atomic_signal_fence(memory_order_seq_cst);
    thread.running = fiber;
    atomic_signal_fence(memory_order_seq_cst);
    if (fiber && !thread.is_armed) arm(SLICE_NS);
}

/// Runs on the interrupted stack. If it suspends, it returns when the fiber is resumed.
static void handle_timer(int number, siginfo_t *information, void *context) {
    (void)number;
    (void)context;
    if (information->si_code != SI_TIMER) return;
    thread.is_armed = false;
    Fiber *fiber = thread.running;
    if (!fiber) return;
    int saved_errno = errno;
    int64_t remaining_ns = fiber->deadline_ns - now_ns();
    if (remaining_ns > 0) {
        arm(remaining_ns);
    } else if (fiber->critical_depth > 0) {
        fiber->is_yield_due = true;
    } else {
        fiber_suspend(martlet_lua_step_yielded);
    }
    errno = saved_errno;
}

static void delete_timer(void *unused) {
    (void)unused;
    timer_delete(thread.timer);
    thread.has_timer = false;
    thread.is_armed = false;
}

static void install_handler(void) {
    // Without SA_NODEFER, the signal would stay blocked while a fiber is suspended in the handler.
    struct sigaction action = {
        .sa_sigaction = handle_timer, .sa_flags = SA_SIGINFO | SA_RESTART | SA_NODEFER};
    is_installed = pthread_key_create(&timer_key, delete_timer) == 0 &&
                   sigaction(TIMER_SIGNAL, &action, NULL) == 0;
}

static bool create_timer(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_handler);
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = TIMER_SIGNAL};
    event._sigev_un._tid = gettid();
    if (!is_installed || timer_create(CLOCK_MONOTONIC, &event, &thread.timer) != 0) return false;
    pthread_setspecific(timer_key, &thread);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, TIMER_SIGNAL);
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    thread.has_timer = true;
    return true;
}

bool fiber_create(Fiber *fiber) {
    int flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK;
    fiber->mapping = mmap(NULL, GUARD_SIZE + STACK_SIZE, PROT_NONE, flags, -1, 0);
    if (fiber->mapping == MAP_FAILED) return false;
    // A huge page would make each stack take 2 MB.
    madvise(fiber->mapping, GUARD_SIZE + STACK_SIZE, MADV_NOHUGEPAGE);
    if (mprotect(fiber->mapping + GUARD_SIZE, STACK_SIZE, PROT_READ | PROT_WRITE) == 0) return true;
    fiber_destroy(fiber);
    return false;
}

void fiber_destroy(Fiber *fiber) {
    sanitizer_discard(&fiber->own_stack);
    munmap(fiber->mapping, GUARD_SIZE + STACK_SIZE);
}

static void enter(void) {
    Fiber *fiber = thread.starting;
    sanitizer_arrive(&fiber->caller_stack);
    set_running(fiber);
    fiber->body(fiber);
}

void fiber_start(Fiber *fiber, void (*body)(Fiber *)) {
    fiber->body = body;
    fiber->remaining_ns = SLICE_NS;
    sanitizer_prepare(&fiber->own_stack, fiber->mapping + GUARD_SIZE, STACK_SIZE);
    context_prepare(&fiber->own, fiber->mapping + GUARD_SIZE, STACK_SIZE, enter);
}

martlet_lua_step fiber_resume(Fiber *fiber) {
    if (!thread.has_timer && !create_timer()) return martlet_lua_step_failed;
    // The timer seldom hits a script that spends most of its time waiting for commands.
    if (fiber->remaining_ns <= 0) {
        fiber->remaining_ns = SLICE_NS;
        return martlet_lua_step_yielded;
    }
    fiber->deadline_ns = now_ns() + fiber->remaining_ns;
    fiber->is_yield_due = false;
    thread.starting = fiber;
    sanitizer_leave(&fiber->caller_stack, &fiber->own_stack);
    context_switch(&fiber->caller, &fiber->own);
    sanitizer_arrive(&fiber->own_stack);
    bool has_yielded = fiber->step == martlet_lua_step_yielded;
    fiber->remaining_ns = has_yielded ? SLICE_NS : fiber->deadline_ns - now_ns();
    return fiber->step;
}

Fiber *fiber_current(void) { return thread.running; }

void fiber_suspend(martlet_lua_step step) {
    Fiber *fiber = thread.running;
    set_running(NULL);
    fiber->step = step;
    sanitizer_leave(&fiber->own_stack, &fiber->caller_stack);
    context_switch(&fiber->own, &fiber->caller);
    sanitizer_arrive(&fiber->caller_stack);
    set_running(fiber);
}

void fiber_stop(martlet_lua_step step) {
    for (;;) fiber_suspend(step);
}

void fiber_enter_critical(void) {
    Fiber *fiber = thread.running;
    if (fiber) fiber->critical_depth++;
    atomic_signal_fence(memory_order_seq_cst);
}

void fiber_leave_critical(void) {
    atomic_signal_fence(memory_order_seq_cst);
    Fiber *fiber = thread.running;
    if (fiber && --fiber->critical_depth == 0 && fiber->is_yield_due) {
        fiber_suspend(martlet_lua_step_yielded);
    }
}
