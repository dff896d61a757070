// Runs Lua 5.1 scripts that can be suspended, resumed and discarded at any point.
//
// A machine is a Lua state with a heap and a C stack of its own. It runs one job at a time. Lua
// runs only on that stack and never calls back, so no longjmp crosses a frame of the caller.
// A machine with a job in progress must stay on one thread.

#ifndef MARTLET_LUA_H
#define MARTLET_LUA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MARTLET_LUA_ENUM enum __attribute__((enum_extensibility(closed)))

typedef struct martlet_lua_machine martlet_lua_machine;

/// Every job's first input is its source code, which is ignored if its slot is already filled.
typedef MARTLET_LUA_ENUM {
    /// Compiles the source. Outputs null or an error.
    martlet_lua_job_compile,
    /// Runs a library's body. Outputs an error, or [name, flags, description?] for each function.
    martlet_lua_job_register,
    /// Runs a script. Further inputs: its SHA-1, the keys, the arguments.
    martlet_lua_job_script,
    /// Runs a library's body, then a function. Further inputs: its name, the keys, the arguments.
    martlet_lua_job_function,
} martlet_lua_job_kind;

typedef struct {
    martlet_lua_job_kind kind;
    bool is_library;
    /// Where this machine keeps the compiled source: a positive number that the caller chooses.
    int32_t slot;
    size_t key_count;
    size_t argument_count;
    uint64_t seed;
    size_t memory_bytes_max;
    size_t reply_bytes_max;
} martlet_lua_job;

/// Why `martlet_lua_resume` returned.
typedef MARTLET_LUA_ENUM {
    /// The output is a command. The next input is its reply, in RESP.
    martlet_lua_step_call,
    /// The output is a command. The next input is a boolean or an error, in RESP.
    martlet_lua_step_check_permission,
    /// The output is a level and a text.
    martlet_lua_step_log,
    martlet_lua_step_yielded,
    /// The output is the result, and the machine can take another job.
    martlet_lua_step_finished,
    // After the following steps, the machine can only be destroyed.
    martlet_lua_step_memory_exceeded,
    martlet_lua_step_reply_exceeded,
    martlet_lua_step_failed,
} martlet_lua_step;

typedef MARTLET_LUA_ENUM {
    martlet_lua_tag_null,
    martlet_lua_tag_boolean,
    martlet_lua_tag_integer,
    /// The value is the bit pattern.
    martlet_lua_tag_double,
    // The value is the size of the bytes.
    martlet_lua_tag_bulk,
    martlet_lua_tag_simple,
    martlet_lua_tag_error,
    martlet_lua_tag_big_number,
    martlet_lua_tag_verbatim,
    // The value is the number of items that follow. A map has two for each entry.
    martlet_lua_tag_array,
    martlet_lua_tag_map,
    martlet_lua_tag_set,
} martlet_lua_tag;

/// One node of the output, which is a tree in prefix order.
typedef struct {
    martlet_lua_tag tag;
    int64_t value;
    /// Valid until the machine is resumed or destroyed.
    const uint8_t *bytes;
} martlet_lua_token;

/// Returns NULL if the system has no memory for a stack.
martlet_lua_machine *martlet_lua_create(const char *redis_version, int32_t redis_version_number);

/// Frees everything, also in the middle of a job.
void martlet_lua_destroy(martlet_lua_machine *machine);

/// Prepares a job. Add its inputs, then resume.
void martlet_lua_start(martlet_lua_machine *machine, martlet_lua_job job);

/// Copies one input. If that fails, the next step is `martlet_lua_step_failed`.
void martlet_lua_add_input(martlet_lua_machine *machine, const uint8_t *bytes, size_t size);

martlet_lua_step martlet_lua_resume(martlet_lua_machine *machine);

/// Takes the next token of the last step's output. The caller must not read past the end.
martlet_lua_token martlet_lua_next_token(martlet_lua_machine *machine);

/// The protocol version that the script has chosen with `redis.setresp`.
int32_t martlet_lua_protocol(const martlet_lua_machine *machine);

/// The bytes that the machine holds, apart from its stack.
size_t martlet_lua_footprint(const martlet_lua_machine *machine);

/// Writes 40 lowercase hexadecimal digits, without a terminator.
void martlet_lua_sha1_hex(const uint8_t *bytes, size_t size, uint8_t *digits);

#endif
