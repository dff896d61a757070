// The memory of one machine. It can be freed at once, whatever state Lua is in.

#ifndef MARTLET_LUA_HEAP_H
#define MARTLET_LUA_HEAP_H

#include <stddef.h>

/// Small blocks are multiples of 16 bytes up to 512, then of 256 bytes up to 4,096.
#define HEAP_CLASS_COUNT 47

typedef struct {
    /// All that came from `malloc`: large blocks, and the chunks that small ones are cut from.
    struct Region *regions;
    void *free_blocks[HEAP_CLASS_COUNT];
    char *unused;
    size_t unused_size;
    size_t footprint;
    size_t footprint_max;
} Heap;

/// Like `lua_Alloc`, but it never fails: it stops the fiber, which `pcall` cannot catch.
void *heap_resize(Heap *heap, void *block, size_t old_size, size_t size);
void heap_destroy(Heap *heap);

#endif
