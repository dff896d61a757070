// A size-class allocator with a limit. See heap.h.

#include "heap.h"

#include <stdlib.h>
#include <string.h>

#include "fiber.h"

#define SMALL_SIZE_MAX 4096
#define CHUNK_SIZE (32 << 10)
/// Lua and cjson keep sizes in an `int`, and cjson multiplies them by six.
#define BLOCK_SIZE_MAX (256 << 20)

typedef struct Region {
    struct Region *next;
    struct Region **link;
} Region;

static size_t class_of(size_t size) {
    return size <= 512 ? (size + 15) / 16 : 30 + (size + 255) / 256;
}

static size_t size_of(size_t class) { return class <= 32 ? class * 16 : (class - 30) * 256; }

static void *resize_region(Heap *heap, void *block, size_t old_size, size_t size) {
    size_t footprint = heap->footprint - old_size + size;
    if (size > old_size && (size > BLOCK_SIZE_MAX || footprint > heap->footprint_max)) {
        fiber_stop(martlet_lua_step_memory_exceeded);
    }
    fiber_enter_critical();
    Region *old = block ? (Region *)block - 1 : NULL;
    Region *region = NULL;
    if (size == 0) {
        *old->link = old->next;
        if (old->next) old->next->link = old->link;
        free(old);
    } else {
        region = realloc(old, sizeof(Region) + size);
        if (!region) fiber_stop(martlet_lua_step_failed);
        if (!block) *region = (Region){.next = heap->regions, .link = &heap->regions};
        *region->link = region;
        if (region->next) region->next->link = &region->next;
    }
    heap->footprint = footprint;
    fiber_leave_critical();
    return region ? region + 1 : NULL;
}

static void *allocate(Heap *heap, size_t size) {
    if (size > SMALL_SIZE_MAX) return resize_region(heap, NULL, 0, size);
    size_t class = class_of(size);
    void *block = heap->free_blocks[class];
    if (block) {
        heap->free_blocks[class] = *(void **)block;
        return block;
    }
    size = size_of(class);
    if (heap->unused_size < size) {
        heap->unused = resize_region(heap, NULL, 0, CHUNK_SIZE);
        heap->unused_size = CHUNK_SIZE;
    }
    heap->unused_size -= size;
    return heap->unused + heap->unused_size;
}

static void release(Heap *heap, void *block, size_t size) {
    if (size > SMALL_SIZE_MAX) {
        resize_region(heap, block, size, 0);
    } else {
        *(void **)block = heap->free_blocks[class_of(size)];
        heap->free_blocks[class_of(size)] = block;
    }
}

void *heap_resize(Heap *heap, void *block, size_t old_size, size_t size) {
    if (!block) return size ? allocate(heap, size) : NULL;
    if (old_size > SMALL_SIZE_MAX && size > SMALL_SIZE_MAX) {
        return resize_region(heap, block, old_size, size);
    }
    if (class_of(old_size) == class_of(size)) return block;
    void *moved = size ? allocate(heap, size) : NULL;
    if (moved) memcpy(moved, block, size < old_size ? size : old_size);
    release(heap, block, old_size);
    return moved;
}

void heap_destroy(Heap *heap) {
    while (heap->regions) {
        Region *region = heap->regions;
        heap->regions = region->next;
        free(region);
    }
}
