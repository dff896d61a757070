// Interns long strings by a hash of all their bytes.
//
// Lua 5.1 hashes at most 32 bytes of a string, so documents that differ only in an ID collide, and
// reading many takes quadratic time. The linker's `--wrap` option, set in Package.swift, sends
// Lua's calls here. Debian ships no internal headers, so the leading fields of three structures
// are declared below; 5.1.5 is the final release of that series.

#define XXH_INLINE_ALL
#include <limits.h>
#include <xxhash.h>

#include "machine.h"

_Static_assert(LUA_VERSION_NUM == 501 && sizeof(void *) == 8, "the layouts are those of 5.1");

/// Lua hashes every byte of a shorter string.
#define SAMPLED_SIZE_MIN 32
/// The collector's two colors for unmarked objects, which swap roles in each cycle.
#define WHITES 3

typedef struct String {
    struct String *next;
    uint8_t type, marks, keyword;
    uint32_t hash;
    size_t size;
    char bytes[];
} String;

typedef struct {
    String **buckets;
    uint32_t count;
    int bucket_count;
    void *allocator[2];
    uint8_t white;
} Shared;

typedef struct {
    void *unused[4];
    Shared *shared;
} Thread;

String *__real_luaS_newlstr(Thread *thread, const char *bytes, size_t size);
void *luaM_realloc_(Thread *thread, void *block, size_t old_size, size_t size);
void luaS_resize(Thread *thread, int bucket_count);

String *__wrap_luaS_newlstr(Thread *thread, const char *bytes, size_t size) {
    if (size < SAMPLED_SIZE_MIN) return __real_luaS_newlstr(thread, bytes, size);
    Shared *shared = thread->shared;
    uint32_t hash = (uint32_t)XXH3_64bits(bytes, size);
    uint8_t white = shared->white & WHITES;
    String **bucket = &shared->buckets[hash & (uint32_t)(shared->bucket_count - 1)];
    for (String *known = *bucket; known; known = known->next) {
        if (known->hash != hash || known->size != size) continue;
        if (memcmp(known->bytes, bytes, size) != 0) continue;
        // It was garbage, and must now survive the sweep.
        if (known->marks & (white ^ WHITES)) known->marks ^= WHITES;
        return known;
    }
    // Allocating never collects, so the bucket stays valid.
    String *made = luaM_realloc_(thread, NULL, 0, sizeof(String) + size + 1);
    *made = (String){*bucket, LUA_TSTRING, white, 0, hash, size};
    memcpy(made->bytes, bytes, size);
    made->bytes[size] = 0;
    *bucket = made;
    if (++shared->count > (uint32_t)shared->bucket_count && shared->bucket_count < INT_MAX / 2) {
        luaS_resize(thread, 2 * shared->bucket_count);
    }
    return made;
}
