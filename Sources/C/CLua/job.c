// Compiles and runs scripts and libraries, and words their errors as Redis does.

#include <stdio.h>

#include "machine.h"

/// The message handler: records the innermost line of Lua code.
static int locate_error(lua_State *L) {
    Machine *machine = machine_of(L);
    lua_Debug frame;
    for (int level = 1; lua_getstack(L, level, &frame); level++) {
        lua_getinfo(L, "Sl", &frame);
        if (frame.currentline <= 0) continue;
        snprintf(
            machine->error_place, sizeof machine->error_place, "%.*s:%d", LUA_IDSIZE, frame.source,
            frame.currentline);
        break;
    }
    return 1;
}

/// Pushes the text, with an error code, of the error value on top of the stack.
static void push_error_text(lua_State *L) {
    int error = lua_gettop(L);
    if (lua_istable(L, error)) {
        if (raw_field(L, error, "err") != LUA_TSTRING) lua_pushliteral(L, "ERR unknown error");
    } else if (lua_isstring(L, error)) {
        lua_pushfstring(L, "ERR %s", lua_tostring(L, error));
    } else if (lua_isboolean(L, error)) {
        lua_pushstring(L, lua_toboolean(L, error) ? "ERR true" : "ERR false");
    } else {
        lua_pushfstring(L, "ERR %s", luaL_typename(L, error));
    }
}

/// Replaces the string on top of the stack with an error reply.
static void make_error(lua_State *L, const char *prefix) {
    lua_createtable(L, 0, 1);
    lua_pushfstring(L, "%s%s", prefix, lua_tostring(L, -2));
    lua_setfield(L, -2, "err");
    lua_remove(L, -2);
}

/// Pushes the compiled source, or an error reply and returns false.
static bool push_chunk(lua_State *L, Machine *machine) {
    size_t size;
    const char *source = machine_take_input(machine, &size);
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_CHUNKS);
    lua_rawgeti(L, -1, machine->job.slot);
    if (!lua_isnil(L, -1)) return true;
    lua_pop(L, 1);
    bool is_library = machine->job.is_library;
    if (sandbox_load(L, source, size, is_library ? "@user_function" : "@user_script") != 0) {
        make_error(
            L, is_library ? "ERR Error compiling function: "
                          : "ERR Error compiling script (new function): ");
        return false;
    }
    lua_pushvalue(L, -1);
    lua_rawseti(L, -3, machine->job.slot);
    return true;
}

static void push_inputs(lua_State *L, Machine *machine, size_t count) {
    lua_createtable(L, (int)count, 0);
    for (size_t index = 1; index <= count; index++) {
        size_t size;
        const char *bytes = machine_take_input(machine, &size);
        lua_pushlstring(L, bytes, size);
        lua_rawseti(L, -2, (int)index);
    }
}

/// Pops the values of KEYS and ARGV.
static void set_keys_and_arguments(lua_State *L) {
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    lua_insert(L, -3);
    lua_setfield(L, -3, "ARGV");
    lua_setfield(L, -2, "KEYS");
    lua_pop(L, 1);
}

/// Runs the library's body on top of the stack. If that fails, pushes an error reply.
static bool register_functions(lua_State *L, Machine *machine) {
    lua_newtable(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_CALLBACKS);
    lua_newtable(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_DESCRIPTIONS);
    readonly_show_globals(L, REGISTRY_LIBRARY_GLOBALS);
    machine->is_registering = true;
    int status = lua_pcall(L, 0, 0, 0);
    machine->is_registering = false;
    readonly_show_globals(L, REGISTRY_GLOBALS);
    if (status == 0) return true;
    push_error_text(L);
    make_error(L, "ERR Error registering functions: ");
    return false;
}

/// Runs the script or library on top of the stack, and pushes the result.
static void call(lua_State *L, Machine *machine) {
    int chunk = lua_gettop(L);
    bool is_function = machine->job.kind == martlet_lua_job_function;
    size_t size;
    const char *name = machine_take_input(machine, &size);
    // The input is overwritten by the first reply.
    lua_pushlstring(L, name, size);
    name = lua_tostring(L, -1);
    lua_pushcfunction(L, locate_error);
    int handler = lua_gettop(L);
    lua_pushvalue(L, chunk);
    if (is_function) {
        // Running the body again gives each call its own copy of the library's local variables.
        if (!register_functions(L, machine)) return;
        library_push_callback(L, name, size);
    }
    push_inputs(L, machine, machine->job.key_count);
    push_inputs(L, machine, machine->job.argument_count);
    if (!is_function) set_keys_and_arguments(L);
    if (lua_pcall(L, is_function ? 2 : 0, 1, handler) == 0) return;
    push_error_text(L);
    if (machine->error_place[0]) {
        lua_pushfstring(
            L, "%s script: %s, on %s.", lua_tostring(L, -1), name, machine->error_place);
    }
    make_error(L, "");
}

/// Leaves nothing that the next job could see.
static void clean_up(lua_State *L, Machine *machine) {
    lua_settop(L, 0);
    lua_pushnil(L);
    lua_pushnil(L);
    set_keys_and_arguments(L);
    if (machine->job.is_library) {
        lua_pushnil(L);
        lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_CALLBACKS);
    }
    if (machine->has_changed_json_settings) json_restore_settings(L);
}

int job_run(lua_State *L) {
    Machine *machine = machine_of(L);
    if (push_chunk(L, machine)) {
        switch (machine->job.kind) {
        case martlet_lua_job_compile:
            lua_pushnil(L);
            break;
        case martlet_lua_job_register:
            if (register_functions(L, machine)) {
                lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_DESCRIPTIONS);
            }
            break;
        case martlet_lua_job_script:
        case martlet_lua_job_function:
            call(L, machine);
            break;
        }
    }
    output_result(L);
    clean_up(L, machine);
    return 0;
}
