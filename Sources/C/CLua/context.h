// Switches between C stacks.

#ifndef MARTLET_LUA_CONTEXT_H
#define MARTLET_LUA_CONTEXT_H

#include <stddef.h>

#ifdef __x86_64__
typedef struct {
    void *stack_pointer;
} Context;
#else
#include <ucontext.h>
typedef ucontext_t Context;
#endif

/// `entry` must not return. The end of the stack must be aligned to 16 bytes.
void context_prepare(Context *context, char *stack, size_t size, void (*entry)(void));
void context_switch(Context *from, Context *to);

#endif
