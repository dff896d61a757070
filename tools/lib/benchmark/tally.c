// Preloaded into a server, it counts the calls of malloc and the bytes that memcpy and memmove
// copy. The two counts are in the file `tally` of the working directory.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

void *__libc_malloc(size_t size);

static _Atomic uint64_t early[2];
static _Atomic uint64_t *counts = early;
static void *(*move)(void *, const void *, size_t);

__attribute__((constructor)) static void map_counts(void) {
    int file = open("tally", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0 || ftruncate(file, sizeof early) != 0) abort();
    void *mapped = mmap(NULL, sizeof early, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    counts = mapped;
    close(file);
}

void *malloc(size_t size) {
    atomic_fetch_add_explicit(&counts[0], 1, memory_order_relaxed);
    return __libc_malloc(size);
}

void *memmove(void *to, const void *from, size_t size) {
    // Other libraries' constructors may run first.
    if (!move) move = dlsym(RTLD_NEXT, "memmove");
    atomic_fetch_add_explicit(&counts[1], size, memory_order_relaxed);
    return move(to, from, size);
}

void *memcpy(void *to, const void *from, size_t size) __attribute__((alias("memmove")));
