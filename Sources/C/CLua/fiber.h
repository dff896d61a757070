// A C stack whose code a timer signal suspends at the end of each time slice.
//
// Lua's hooks run only between instructions, and one instruction or library call can take
// minutes: a pattern, a sort, a comparison of long strings. A signal interrupts all of them.
//
// Invariant: a fiber may be suspended, and then discarded, at any machine instruction outside a
// critical section. So outside of one it may use only its own memory and C functions that keep no
// state. `malloc` and `printf` keep state; see heap.c and formatting.c.

#ifndef MARTLET_LUA_FIBER_H
#define MARTLET_LUA_FIBER_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "context.h"
#include "martlet_lua.h"
#include "sanitizers.h"

typedef struct Fiber {
    char *mapping;
    Context own;
    Context caller;
    SanitizedStack own_stack;
    SanitizedStack caller_stack;
    void (*body)(struct Fiber *);
    martlet_lua_step step;
    /// What remains of the time slice. A slice continues across requests.
    int64_t remaining_ns;
    int64_t deadline_ns;
    volatile sig_atomic_t critical_depth;
    volatile sig_atomic_t is_yield_due;
} Fiber;

bool fiber_create(Fiber *fiber);
void fiber_destroy(Fiber *fiber);
/// Makes the next resume begin with `body`, which must end with `fiber_stop`.
void fiber_start(Fiber *fiber, void (*body)(Fiber *));
martlet_lua_step fiber_resume(Fiber *fiber);

/// The fiber that calls this, or NULL on a thread's own stack.
Fiber *fiber_current(void);
void fiber_suspend(martlet_lua_step step);
_Noreturn void fiber_stop(martlet_lua_step step);

/// Both do nothing on a thread's own stack.
void fiber_enter_critical(void);
void fiber_leave_critical(void);

#endif
