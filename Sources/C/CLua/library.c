// `redis.register_function`.

#include <ctype.h>
#include <strings.h>

#include "machine.h"

// Where the parts of a registration are on the stack, above the two arguments.
enum { NAME = 3, CALLBACK, DESCRIPTION };

/// In the order of their bits in `ScriptFlags`.
static const char *const flag_names[] = {
    "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys", NULL};

static int read_flag(lua_State *L) {
    for (int bit = 0; lua_isstring(L, -1) && flag_names[bit]; bit++) {
        if (strcasecmp(lua_tostring(L, -1), flag_names[bit]) == 0) return 1 << bit;
    }
    return redis_raise(L, "unknown flag given");
}

static int read_flags(lua_State *L) {
    if (!lua_istable(L, -1)) {
        redis_raise(
            L, "flags argument to redis.register_function must be a table representing function "
               "flags");
    }
    int flags = 0;
    for (int index = 1; lua_rawgeti(L, -1, index), !lua_isnil(L, -1); index++) {
        flags |= read_flag(L);
        lua_pop(L, 1);
    }
    lua_pop(L, 2);
    return flags;
}

/// Moves the value on top of the stack to `place`.
static void take(lua_State *L, int place, const char *key) {
    bool is_callback = place == CALLBACK;
    if (!(is_callback ? lua_isfunction(L, -1) : lua_isstring(L, -1))) {
        const char *format = "%s argument %s redis.register_function must be a %s";
        const char *relation = lua_isnil(L, 2) && lua_istable(L, 1) ? "given to" : "to";
        const char *type = is_callback ? "function" : "string";
        redis_raise(L, lua_pushfstring(L, format, key, relation, type));
    }
    if (!is_callback) lua_tostring(L, -1);
    lua_replace(L, place);
}

/// Returns the flags.
static int read_named_arguments(lua_State *L) {
    if (!lua_istable(L, 1)) {
        redis_raise(
            L, "calling redis.register_function with a single argument is only applicable to Lua "
               "table (representing named arguments).");
    }
    int flags = 0;
    for (lua_pushnil(L); lua_next(L, 1);) {
        if (!lua_isstring(L, -2)) {
            redis_raise(L, "named argument key given to redis.register_function is not a string");
        }
        const char *key = lua_tostring(L, -2);
        if (strcasecmp(key, "function_name") == 0) {
            take(L, NAME, "function_name");
        } else if (strcasecmp(key, "callback") == 0) {
            take(L, CALLBACK, "callback");
        } else if (strcasecmp(key, "description") == 0) {
            take(L, DESCRIPTION, "description");
        } else if (strcasecmp(key, "flags") == 0) {
            flags = read_flags(L);
        } else {
            redis_raise(L, "unknown argument given to redis.register_function");
        }
    }
    if (lua_isnil(L, NAME)) {
        redis_raise(L, "redis.register_function must get a function name argument");
    }
    if (lua_isnil(L, CALLBACK)) {
        redis_raise(L, "redis.register_function must get a callback argument");
    }
    return flags;
}

static bool is_valid_name(const char *name, size_t size) {
    for (size_t index = 0; index < size; index++) {
        if (!isalnum((unsigned char)name[index]) && name[index] != '_') return false;
    }
    return size > 0;
}

/// Pushes the table of callbacks, and the key in it: names are case-insensitive.
static void push_callback_key(lua_State *L, const char *name, size_t size) {
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_CALLBACKS);
    luaL_Buffer key;
    luaL_buffinit(L, &key);
    for (size_t index = 0; index < size; index++) {
        luaL_addchar(&key, tolower((unsigned char)name[index]));
    }
    luaL_pushresult(&key);
}

void library_push_callback(lua_State *L, const char *name, size_t size) {
    push_callback_key(L, name, size);
    lua_rawget(L, -2);
    lua_remove(L, -2);
}

static void describe(lua_State *L, int flags) {
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_DESCRIPTIONS);
    lua_createtable(L, 3, 0);
    lua_pushvalue(L, NAME);
    lua_rawseti(L, -2, 1);
    lua_pushinteger(L, flags);
    lua_rawseti(L, -2, 2);
    lua_pushvalue(L, DESCRIPTION);
    lua_rawseti(L, -2, 3);
    lua_rawseti(L, -2, (int)lua_objlen(L, -2) + 1);
}

int library_register_function(lua_State *L) {
    Machine *machine = machine_of(L);
    if (!machine->is_registering) {
        redis_raise(L, "redis.register_function can only be called on FUNCTION LOAD command");
    }
    int count = lua_gettop(L), flags = 0;
    if (count < 1 || count > 2) {
        redis_raise(L, "wrong number of arguments to redis.register_function");
    }
    lua_settop(L, DESCRIPTION);
    if (count == 1) {
        flags = read_named_arguments(L);
    } else {
        lua_pushvalue(L, 1);
        take(L, NAME, "first");
        lua_pushvalue(L, 2);
        take(L, CALLBACK, "second");
    }
    size_t size;
    const char *name = lua_tolstring(L, NAME, &size);
    if (!is_valid_name(name, size)) {
        redis_raise(
            L, "Library names can only contain letters, numbers, or underscores(_) and must be at "
               "least one character long");
    }
    library_push_callback(L, name, size);
    if (!lua_isnil(L, -1)) redis_raise(L, "Function already exists in the library");
    push_callback_key(L, name, size);
    lua_pushvalue(L, CALLBACK);
    lua_rawset(L, -3);
    if (machine->job.kind == martlet_lua_job_register) describe(L, flags);
    return 0;
}
