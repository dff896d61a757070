// swapcontext makes a system call for each switch, so x86-64 has a switch of its own.

#include "context.h"

#ifdef __x86_64__

// Saves and restores the six registers that the System V ABI has a callee preserve.
__asm__(
    ".pushsection .text\n"
    ".globl context_switch\n"
    ".hidden context_switch\n"
    ".type context_switch, @function\n"
    "context_switch:\n"
    "  push %rbp; push %rbx; push %r12; push %r13; push %r14; push %r15\n"
    "  mov %rsp, (%rdi)\n"
    "  mov (%rsi), %rsp\n"
    "  pop %r15; pop %r14; pop %r13; pop %r12; pop %rbx; pop %rbp\n"
    "  ret\n"
    ".size context_switch, . - context_switch\n"
    ".popsection\n");

void context_prepare(Context *context, char *stack, size_t size, void (*entry)(void)) {
    void **top = (void **)(stack + size);
    // A null return address ends backtraces, and aligns the stack as a call would.
    *--top = NULL;
    *--top = (void *)entry;
    for (int saved = 0; saved < 6; saved++) *--top = NULL;
    context->stack_pointer = top;
}

#else

void context_prepare(Context *context, char *stack, size_t size, void (*entry)(void)) {
    getcontext(context);
    context->uc_stack = (stack_t){.ss_sp = stack, .ss_size = size};
    context->uc_link = NULL;
    makecontext(context, entry, 0);
}

void context_switch(Context *from, Context *to) { swapcontext(from, to); }

#endif
