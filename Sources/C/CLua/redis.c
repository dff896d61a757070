// The `redis` table.

#include <stdio.h>

#include "machine.h"

/// Keeps one `redis.log` from flooding the log.
#define LOG_BYTES_MAX 4096

static void push_error(lua_State *L, const char *text) {
    lua_createtable(L, 0, 1);
    lua_pushfstring(L, "ERR %s", text);
    lua_setfield(L, -2, "err");
}

int redis_raise(lua_State *L, const char *text) {
    push_error(L, text);
    return lua_error(L);
}

/// Lua's own conversion keeps only 14 digits, so the caller formats the number.
static void output_number_argument(Machine *machine, double number) {
    int64_t bits;
    memcpy(&bits, &number, sizeof bits);
    output_number(machine, martlet_lua_tag_double, bits);
}

/// Hands the arguments to the caller and pushes its reply. Returns whether that is an error.
static bool request(lua_State *L, martlet_lua_step step) {
    Machine *machine = machine_of(L);
    int count = lua_gettop(L);
    if (count == 0) {
        push_error(L, "Please specify at least one argument for this redis lib call");
        return true;
    }
    machine->output.size = 0;
    output_number(machine, martlet_lua_tag_array, count);
    for (int index = 1; index <= count; index++) {
        if (lua_type(L, index) == LUA_TNUMBER) {
            output_number_argument(machine, lua_tonumber(L, index));
            continue;
        }
        size_t size;
        const char *bytes = lua_tolstring(L, index, &size);
        if (!bytes) {
            lua_settop(L, 0);
            push_error(L, "Lua redis lib command arguments must be strings or integers");
            return true;
        }
        output_bytes(machine, martlet_lua_tag_bulk, bytes, size);
    }
    lua_settop(L, 0);
    machine_request(machine, step);
    return reply_push(L);
}

static int call(lua_State *L) { return request(L, martlet_lua_step_call) ? lua_error(L) : 1; }

static int protected_call(lua_State *L) {
    request(L, martlet_lua_step_call);
    return 1;
}

static int acl_check_cmd(lua_State *L) {
    return request(L, martlet_lua_step_check_permission) ? lua_error(L) : 1;
}

static int write_log(lua_State *L) {
    Machine *machine = machine_of(L);
    int count = lua_gettop(L);
    if (count < 2) return redis_raise(L, "redis.log() requires two arguments or more.");
    if (!lua_isnumber(L, 1)) return redis_raise(L, "First argument must be a number (log level).");
    lua_Integer level = lua_tointeger(L, 1);
    if (level < 0 || level > 3) return redis_raise(L, "Invalid debug level.");
    // A library's body runs again for each call of a function.
    if (machine->is_registering) return 0;
    Buffer *text = &machine->scratch;
    text->size = 0;
    for (int index = 2; index <= count && text->size < LOG_BYTES_MAX; index++) {
        size_t size;
        const char *bytes = lua_tolstring(L, index, &size);
        if (!bytes) continue;
        if (index > 2) buffer_append(machine, text, " ", 1);
        size_t room = LOG_BYTES_MAX - text->size;
        buffer_append(machine, text, bytes, size < room ? size : room);
    }
    machine->output.size = 0;
    output_number(machine, martlet_lua_tag_integer, level);
    output_bytes(machine, martlet_lua_tag_bulk, text->bytes, text->size);
    machine_request(machine, martlet_lua_step_log);
    return 0;
}

static int sha1hex(lua_State *L) {
    if (lua_gettop(L) != 1) return redis_raise(L, "wrong number of arguments");
    size_t size;
    const char *bytes = lua_tolstring(L, 1, &size);
    uint8_t digits[40];
    martlet_lua_sha1_hex((const uint8_t *)bytes, size, digits);
    lua_pushlstring(L, (const char *)digits, sizeof digits);
    return 1;
}

static bool check_one_string(lua_State *L) {
    if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) return true;
    push_error(L, "wrong number or type of arguments");
    return false;
}

static int error_reply(lua_State *L) {
    if (!check_one_string(L)) return 1;
    const char *text = lua_tostring(L, 1);
    if (*text == '-') text++;
    reply_push_error(L, text, strlen(text));
    return 1;
}

static int status_reply(lua_State *L) {
    if (!check_one_string(L)) return 1;
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, 1);
    lua_setfield(L, -2, "ok");
    return 1;
}

static int setresp(lua_State *L) {
    if (lua_gettop(L) != 1) return redis_raise(L, "redis.setresp() requires one argument.");
    lua_Integer version = lua_tointeger(L, 1);
    if (version != 2 && version != 3) return redis_raise(L, "RESP version must be 2 or 3.");
    machine_of(L)->protocol = (int)version;
    return 0;
}

/// Only checks its argument: every write is replicated.
static int set_repl(lua_State *L) {
    if (lua_gettop(L) != 1) return redis_raise(L, "redis.set_repl() requires two arguments.");
    if ((lua_tointeger(L, 1) & ~3) == 0) return 0;
    return redis_raise(
        L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
}

static int return_true(lua_State *L) {
    lua_pushboolean(L, true);
    return 1;
}

static int return_false(lua_State *L) {
    lua_pushboolean(L, false);
    return 1;
}

static int return_nothing(lua_State *L) {
    (void)L;
    return 0;
}

static void set_constant(lua_State *L, const char *name, int value) {
    lua_pushinteger(L, value);
    lua_setfield(L, -2, name);
}

static void open_common(lua_State *L) {
    lua_newtable(L);
    lua_pushcfunction(L, write_log);
    lua_setfield(L, -2, "log");
    set_constant(L, "LOG_DEBUG", 0);
    set_constant(L, "LOG_VERBOSE", 1);
    set_constant(L, "LOG_NOTICE", 2);
    set_constant(L, "LOG_WARNING", 3);
    set_constant(L, "REDIS_VERSION_NUM", machine_of(L)->redis_version_number);
    lua_pushstring(L, machine_of(L)->redis_version);
    lua_setfield(L, -2, "REDIS_VERSION");
}

void redis_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"acl_check_cmd", acl_check_cmd},
        {"breakpoint", return_false},
        {"call", call},
        {"debug", return_nothing},
        {"error_reply", error_reply},
        {"pcall", protected_call},
        {"replicate_commands", return_true},
        {"set_repl", set_repl},
        {"setresp", setresp},
        {"sha1hex", sha1hex},
        {"status_reply", status_reply},
        {NULL, NULL}};
    open_common(L);
    luaL_register(L, NULL, functions);
    set_constant(L, "REPL_NONE", 0);
    set_constant(L, "REPL_AOF", 1);
    set_constant(L, "REPL_SLAVE", 2);
    set_constant(L, "REPL_REPLICA", 2);
    set_constant(L, "REPL_ALL", 3);
}

void redis_open_for_libraries(lua_State *L) {
    open_common(L);
    lua_pushcfunction(L, library_register_function);
    lua_setfield(L, -2, "register_function");
}
