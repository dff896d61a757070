// The life cycle of a machine, and its input.

#include "machine.h"

#include <stdio.h>
#include <stdlib.h>

static void *allocate(void *machine, void *block, size_t old_size, size_t size) {
    return heap_resize(&((Machine *)machine)->heap, block, old_size, size);
}

/// Lua would call `exit` if this returned.
static int panic(lua_State *L) {
    (void)L;
    fiber_stop(martlet_lua_step_failed);
}

static void run(Fiber *fiber) {
    Machine *machine = (Machine *)fiber;
    Heap *heap = &machine->heap;
    if (!machine->state) {
        heap->footprint_max = SIZE_MAX;
        machine->state = lua_newstate(allocate, machine);
        lua_atpanic(machine->state, panic);
        lua_pushcfunction(machine->state, sandbox_open);
        lua_call(machine->state, 0, 0);
        lua_pushcfunction(machine->state, job_run);
    }
    size_t allowance = machine->job.memory_bytes_max;
    if (__builtin_add_overflow(heap->footprint, allowance, &heap->footprint_max)) {
        heap->footprint_max = SIZE_MAX;
    }
    lua_pushvalue(machine->state, 1);
    lua_call(machine->state, 0, 0);
    fiber_stop(martlet_lua_step_finished);
}

Machine *martlet_lua_create(const char *redis_version, int32_t redis_version_number) {
    Machine *machine = calloc(1, sizeof(Machine));
    if (!machine || !fiber_create(&machine->fiber)) {
        free(machine);
        return NULL;
    }
    snprintf(machine->redis_version, sizeof machine->redis_version, "%s", redis_version);
    machine->redis_version_number = redis_version_number;
    return machine;
}

void martlet_lua_destroy(Machine *machine) {
    heap_destroy(&machine->heap);
    fiber_destroy(&machine->fiber);
    free(machine->input.bytes);
    free(machine);
}

void martlet_lua_start(Machine *machine, martlet_lua_job job) {
    machine->job = job;
    machine->protocol = 2;
    machine->input.size = machine->input_offset = 0;
    machine->error_place[0] = '\0';
    random_seed(machine, job.seed);
    fiber_start(&machine->fiber, run);
}

void martlet_lua_add_input(Machine *machine, const uint8_t *bytes, size_t size) {
    Buffer *input = &machine->input;
    size_t needed = input->size + sizeof size + size;
    if (needed > input->capacity) {
        size_t capacity = needed + needed / 2;
        char *grown = realloc(input->bytes, capacity);
        if (!grown) {
            machine->has_lost_input = true;
            return;
        }
        input->bytes = grown;
        input->capacity = capacity;
    }
    memcpy(input->bytes + input->size, &size, sizeof size);
    if (size) memcpy(input->bytes + input->size + sizeof size, bytes, size);
    input->size = needed;
}

martlet_lua_step martlet_lua_resume(Machine *machine) {
    if (machine->has_lost_input) return martlet_lua_step_failed;
    machine->output_offset = 0;
    return fiber_resume(&machine->fiber);
}

int32_t martlet_lua_protocol(const Machine *machine) { return machine->protocol; }

size_t martlet_lua_footprint(const Machine *machine) {
    return machine->heap.footprint + machine->input.capacity;
}

const char *machine_take_input(Machine *machine, size_t *size) {
    const char *start = machine->input.bytes + machine->input_offset;
    memcpy(size, start, sizeof *size);
    machine->input_offset += sizeof *size + *size;
    return start + sizeof *size;
}

void machine_request(Machine *machine, martlet_lua_step step) {
    machine->input.size = machine->input_offset = 0;
    fiber_suspend(step);
}

void buffer_append(Machine *machine, Buffer *buffer, const void *bytes, size_t size) {
    if (size == 0) return;
    size_t needed = buffer->size + size;
    if (needed > buffer->capacity) {
        size_t capacity = needed + needed / 4 + 256;
        buffer->bytes = heap_resize(&machine->heap, buffer->bytes, buffer->capacity, capacity);
        buffer->capacity = capacity;
    }
    memcpy(buffer->bytes + buffer->size, bytes, size);
    buffer->size = needed;
}
