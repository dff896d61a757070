// Tells AddressSanitizer and ThreadSanitizer about a fiber's stack. In other builds it is all empty.

#ifndef MARTLET_LUA_SANITIZERS_H
#define MARTLET_LUA_SANITIZERS_H

#include <stddef.h>

#if __has_feature(address_sanitizer)
#include <sanitizer/asan_interface.h>
#elif __has_feature(thread_sanitizer)
#include <sanitizer/tsan_interface.h>
#endif

// ThreadSanitizer's record of calls must not have a function that begins and ends on two stacks.
#define SANITIZER_HOOK static inline __attribute__((always_inline))

typedef struct SanitizedStack {
#if __has_feature(address_sanitizer)
    const void *bottom;
    size_t size;
#elif __has_feature(thread_sanitizer)
    void *fiber;
#endif
} SanitizedStack;

/// Forgets the frames that a discarded fiber has left on the stack.
SANITIZER_HOOK void sanitizer_discard(SanitizedStack *stack) {
#if __has_feature(address_sanitizer)
    __asan_unpoison_memory_region(stack->bottom, stack->size);
#elif __has_feature(thread_sanitizer)
    if (stack->fiber) __tsan_destroy_fiber(stack->fiber);
#endif
}

SANITIZER_HOOK void sanitizer_prepare(SanitizedStack *stack, const void *bottom, size_t size) {
    sanitizer_discard(stack);
#if __has_feature(address_sanitizer)
    *stack = (SanitizedStack){bottom, size};
#elif __has_feature(thread_sanitizer)
    stack->fiber = __tsan_create_fiber(0);
#endif
}

/// Call just before a switch.
SANITIZER_HOOK void sanitizer_leave(SanitizedStack *from, const SanitizedStack *to) {
#if __has_feature(address_sanitizer)
    __sanitizer_start_switch_fiber(NULL, to->bottom, to->size);
#elif __has_feature(thread_sanitizer)
    from->fiber = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->fiber, 0);
#endif
}

/// Call just after it.
SANITIZER_HOOK void sanitizer_arrive(SanitizedStack *from) {
#if __has_feature(address_sanitizer)
    __sanitizer_finish_switch_fiber(NULL, &from->bottom, &from->size);
#endif
}

#endif
