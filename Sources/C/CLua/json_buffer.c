// Replaces cjson's string buffer with one in the machine's heap.
//
// The original calls `malloc` without a limit, and `exit` if that fails. Since this file defines
// all that cjson uses of it, the linker leaves the original in the archive.

#include "machine.h"

#define INITIAL_SIZE 1024

/// The layout of lua-cjson 2.1.0, whose inline functions use the first three fields.
typedef struct {
    char *bytes;
    int capacity;
    int size;
    int unused;
    int is_allocated;
    int reserved[2];
} JSONBuffer;

static void *resize(void *block, size_t old_size, size_t size) {
    return heap_resize(&((Machine *)fiber_current())->heap, block, old_size, size);
}

void strbuf_init(JSONBuffer *buffer, int size) {
    int capacity = size > 0 ? size + 1 : INITIAL_SIZE;
    *buffer = (JSONBuffer){.bytes = resize(NULL, 0, (size_t)capacity), .capacity = capacity};
    buffer->bytes[0] = '\0';
}

JSONBuffer *strbuf_new(int size) {
    JSONBuffer *buffer = resize(NULL, 0, sizeof *buffer);
    strbuf_init(buffer, size);
    buffer->is_allocated = true;
    return buffer;
}

void strbuf_free(JSONBuffer *buffer) {
    buffer->bytes = resize(buffer->bytes, (size_t)buffer->capacity, 0);
    if (buffer->is_allocated) resize(buffer, sizeof *buffer, 0);
}

/// Makes room for `size` bytes and a terminator.
void strbuf_resize(JSONBuffer *buffer, int size) {
    size_t capacity = (size_t)size + (size_t)size / 4 + 1;
    buffer->bytes = resize(buffer->bytes, (size_t)buffer->capacity, capacity);
    buffer->capacity = (int)capacity;
}

void strbuf_append_string(JSONBuffer *buffer, const char *text) {
    int size = (int)strlen(text);
    if (buffer->size + size >= buffer->capacity) strbuf_resize(buffer, buffer->size + size);
    memcpy(buffer->bytes + buffer->size, text, (size_t)size);
    buffer->size += size;
}
