// The state of a machine, and the functions that the files of this target share.

#ifndef MARTLET_LUA_MACHINE_H
#define MARTLET_LUA_MACHINE_H

#include <lua5.1/lauxlib.h>
#include <lua5.1/lua.h>
#include <lua5.1/lualib.h>
#include <string.h>

#include "fiber.h"
#include "heap.h"
#include "martlet_lua.h"

/// How deeply JSON and MessagePack may nest. It is cjson's default, and bounds the C stack.
#define NESTING_MAX 1000

// Keys of Lua's registry.
#define REGISTRY_CHUNKS "chunks"
#define REGISTRY_GLOBALS "globals"
#define REGISTRY_LIBRARY_GLOBALS "library globals"
#define REGISTRY_CALLBACKS "callbacks"
#define REGISTRY_DESCRIPTIONS "descriptions"
#define REGISTRY_JSON "json"

/// A growable array of bytes.
typedef struct {
    char *bytes;
    size_t size;
    size_t capacity;
} Buffer;

typedef struct martlet_lua_machine {
    /// First, so that the running fiber's address is that of its machine.
    Fiber fiber;
    Heap heap;
    lua_State *state;
    char redis_version[16];
    int32_t redis_version_number;

    /// Sizes and bytes in turn. It is filled from outside, so it is not part of the heap.
    Buffer input;
    size_t input_offset;
    bool has_lost_input;
    Buffer output;
    size_t output_offset;
    /// About the memory that the caller needs for the result's values, besides their bytes.
    size_t result_overhead;
    /// For functions that build a string without running Lua code meanwhile.
    Buffer scratch;

    martlet_lua_job job;
    int protocol;
    uint64_t random;
    bool is_registering;
    bool has_changed_json_settings;
    /// Where the script's error was raised; empty if that is unknown.
    char error_place[LUA_IDSIZE + 16];
} Machine;

static inline Machine *machine_of(lua_State *L) {
    void *machine;
    lua_getallocf(L, &machine);
    return machine;
}

// machine.c
const char *machine_take_input(Machine *machine, size_t *size);
/// Suspends until the caller has answered the request in the output.
void machine_request(Machine *machine, martlet_lua_step step);
void buffer_append(Machine *machine, Buffer *buffer, const void *bytes, size_t size);

// job.c
int job_run(lua_State *L);

// output.c
void output_number(Machine *machine, martlet_lua_tag tag, int64_t value);
void output_bytes(Machine *machine, martlet_lua_tag tag, const char *bytes, size_t size);
/// Pops a value and makes it the output, by Redis' rules of conversion.
void output_result(lua_State *L);

// reply.c
/// Pushes the reply that is the next input. Returns whether it is an error.
bool reply_push(lua_State *L);
/// Pushes `{err = text}`. A text that lacks an error code gets `ERR`.
void reply_push_error(lua_State *L, const char *text, size_t size);
/// Pushes `table[name]`, without metamethods, and returns its type.
int raw_field(lua_State *L, int table, const char *name);

// readonly.c
/// Makes the globals, which are on top of the stack, and the tables in them read-only.
void readonly_open(lua_State *L);
/// Replaces the table on top of the stack with a read-only view of it.
void readonly_wrap(lua_State *L);
/// Makes reading a missing field of the table on top of the stack an error.
void readonly_refuse_missing(lua_State *L);
/// Makes `_G` show the table that has this key in the registry.
void readonly_show_globals(lua_State *L, const char *key);

// sandbox.c
int sandbox_open(lua_State *L);
/// Like `luaL_loadbuffer`, but refuses bytecode.
int sandbox_load(lua_State *L, const char *text, size_t size, const char *name);
/// Puts `guard` in place of a C function of the table on top of the stack.
void sandbox_guard(lua_State *L, const char *name, lua_CFunction guard);
/// Continues with the function that the running guard has replaced.
int sandbox_proceed(lua_State *L);

// Each of these pushes a table.
void redis_open(lua_State *L);
void redis_open_for_libraries(lua_State *L);
void json_open(lua_State *L);
void msgpack_open(lua_State *L);
void struct_open(lua_State *L);

/// Adds `random` and `randomseed` to the table on top of the stack.
void random_open(lua_State *L);
void random_seed(Machine *machine, uint64_t seed);
void json_restore_settings(lua_State *L);
/// Raises `{err = "ERR " .. text}`.
int redis_raise(lua_State *L, const char *text);
int library_register_function(lua_State *L);
/// Pushes the callback that the library's body has registered under `name`, or nil.
void library_push_callback(lua_State *L, const char *name, size_t size);

#endif
