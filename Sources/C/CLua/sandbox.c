// The globals that scripts see, and guards for the library functions that could crash.

#include <time.h>

#include "machine.h"

int luaopen_bit(lua_State *L);

/// The matcher recurses once for each quantifier or parenthesis, with no limit of its own.
#define PATTERN_DEPTH_MAX 5000

void sandbox_guard(lua_State *L, const char *name, lua_CFunction guard) {
    // The original runs in the guard's frame, so it needs its upvalue, if any, in the first place.
    lua_getfield(L, -1, name);
    if (!lua_getupvalue(L, -1, 1)) lua_pushnil(L);
    lua_insert(L, -2);
    lua_pushcclosure(L, guard, 2);
    lua_setfield(L, -2, name);
}

int sandbox_proceed(lua_State *L) { return lua_tocfunction(L, lua_upvalueindex(2))(L); }

int sandbox_load(lua_State *L, const char *text, size_t size, const char *name) {
    if (size > 0 && text[0] == LUA_SIGNATURE[0]) {
        lua_pushliteral(L, "binary chunks are not allowed");
        return LUA_ERRSYNTAX;
    }
    // The parser does not protect the chunk's name from the collector (CVE-2025-49844).
    lua_pushstring(L, name);
    int status = luaL_loadbuffer(L, text, size, name);
    lua_remove(L, -2);
    return status;
}

static int load_text(lua_State *L, const char *text, size_t size, const char *name) {
    if (sandbox_load(L, text, size, name) == 0) return 1;
    lua_pushnil(L);
    lua_insert(L, -2);
    return 2;
}

static int loadstring(lua_State *L) {
    size_t size;
    const char *text = luaL_checklstring(L, 1, &size);
    return load_text(L, text, size, luaL_optstring(L, 2, text));
}

/// Reads all pieces first, so that no Lua code runs in the middle of parsing.
static int load(lua_State *L) {
    luaL_checktype(L, 1, LUA_TFUNCTION);
    const char *name = luaL_optstring(L, 2, "=(load)");
    luaL_Buffer pieces;
    luaL_buffinit(L, &pieces);
    for (;;) {
        luaL_checkstack(L, 2, "too many pieces");
        lua_pushvalue(L, 1);
        lua_call(L, 0, 1);
        if (lua_isnil(L, -1)) break;
        if (!lua_isstring(L, -1)) return luaL_error(L, "reader function must return a string");
        if (lua_objlen(L, -1) == 0) break;
        luaL_addvalue(&pieces);
    }
    lua_pop(L, 1);
    luaL_pushresult(&pieces);
    size_t size;
    const char *text = lua_tolstring(L, -1, &size);
    return load_text(L, text, size, name);
}

/// As in Redis, `pcall` returns the text of an error reply instead of its table.
static int guard_pcall(lua_State *L) {
    int count = sandbox_proceed(L);
    if (lua_toboolean(L, 1) || !lua_istable(L, 2)) return count;
    raw_field(L, 2, "err");
    if (lua_isstring(L, -1)) lua_replace(L, 2);
    lua_settop(L, 2);
    return 2;
}

/// The original overflows an `int` when it counts the results (CVE-2025-46817).
static int unpack(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    int64_t first = luaL_optint(L, 2, 1);
    int64_t last = lua_isnoneornil(L, 3) ? (int)lua_objlen(L, 1) : luaL_checkint(L, 3);
    if (first > last) return 0;
    int64_t count = last - first + 1;
    if (count > LUAI_MAXCSTACK || !lua_checkstack(L, (int)count)) {
        return luaL_error(L, "too many results to unpack");
    }
    for (int64_t index = first; index <= last; index++) lua_rawgeti(L, 1, (int)index);
    return (int)count;
}

/// The collector's settings would outlast the script, so changing them has no effect.
static int guard_collectgarbage(lua_State *L) {
    const char *option = luaL_optstring(L, 1, "collect");
    if (strcmp(option, "stop") && strcmp(option, "setpause") && strcmp(option, "setstepmul")) {
        return sandbox_proceed(L);
    }
    lua_pushinteger(L, 0);
    return 1;
}

static int guard_pattern(lua_State *L) {
    size_t size, depth = 0;
    const char *pattern = luaL_checklstring(L, 2, &size);
    if (size <= PATTERN_DEPTH_MAX) return sandbox_proceed(L);
    for (; *pattern; pattern++) depth += strchr("?*+-()", *pattern) != NULL;
    return depth > PATTERN_DEPTH_MAX ? luaL_error(L, "pattern too complex") : sandbox_proceed(L);
}

static int guard_find(lua_State *L) {
    bool is_plain = lua_toboolean(L, 4);
    return is_plain ? sandbox_proceed(L) : guard_pattern(L);
}

/// The original negates a width of -2^31 and writes outside its buffer (CVE-2024-31449).
static int guard_tohex(lua_State *L) {
    if (lua_isnumber(L, 2)) {
        double width = lua_tonumber(L, 2);
        lua_pushnumber(L, width < -8 ? -8 : width <= 8 ? width : 8);
        lua_replace(L, 2);
    }
    return sandbox_proceed(L);
}

/// The processor time of the event loop's thread, in seconds.
static int os_clock(lua_State *L) {
    struct timespec time;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    lua_pushnumber(L, (double)time.tv_sec + (double)time.tv_nsec / 1e9);
    return 1;
}

/// Opens a library, which makes it a global, and leaves its table on top of the stack.
static void open_library(lua_State *L, lua_CFunction open) {
    lua_pushcfunction(L, open);
    lua_call(L, 0, 1);
}

static void open_base(lua_State *L) {
    static const char *const removed[] = {
        "dofile", "getfenv", "loadfile", "newproxy", "print", "setfenv", NULL};
    static const luaL_Reg replaced[] = {
        {"load", load}, {"loadstring", loadstring}, {"unpack", unpack}, {NULL, NULL}};
    open_library(L, luaopen_base);
    for (const char *const *name = removed; *name; name++) {
        lua_pushnil(L);
        lua_setglobal(L, *name);
    }
    luaL_register(L, NULL, replaced);
    sandbox_guard(L, "pcall", guard_pcall);
    sandbox_guard(L, "collectgarbage", guard_collectgarbage);
}

static void open_libraries(lua_State *L) {
    open_library(L, luaopen_table);
    open_library(L, luaopen_string);
    sandbox_guard(L, "find", guard_find);
    sandbox_guard(L, "gfind", guard_pattern);
    sandbox_guard(L, "gmatch", guard_pattern);
    sandbox_guard(L, "gsub", guard_pattern);
    sandbox_guard(L, "match", guard_pattern);
    open_library(L, luaopen_math);
    random_open(L);
    open_library(L, luaopen_bit);
    sandbox_guard(L, "tohex", guard_tohex);
    lua_newtable(L);
    lua_pushcfunction(L, os_clock);
    lua_setfield(L, -2, "clock");
    lua_setglobal(L, "os");
    json_open(L);
    lua_setglobal(L, "cjson");
    msgpack_open(L);
    lua_setglobal(L, "cmsgpack");
    struct_open(L);
    lua_setglobal(L, "struct");
    redis_open(L);
    lua_setglobal(L, "redis");
}

/// Sets `server` to `redis` in the table on top of the stack.
static void add_alias(lua_State *L) {
    lua_getfield(L, -1, "redis");
    lua_setfield(L, -2, "server");
}

int sandbox_open(lua_State *L) {
    lua_gc(L, LUA_GCSTOP, 0);
    open_base(L);
    open_libraries(L);
    lua_settop(L, 1);
    readonly_open(L);
    add_alias(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);

    lua_newtable(L);
    redis_open_for_libraries(L);
    readonly_refuse_missing(L);
    readonly_wrap(L);
    lua_setfield(L, -2, "redis");
    add_alias(L);
    readonly_refuse_missing(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_LIBRARY_GLOBALS);

    lua_newtable(L);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_CHUNKS);
    // Each step is a whole cycle. Small steps fall behind scripts that make large strings, and
    // their garbage would count against the memory limit. The timer interrupts a long cycle.
    lua_gc(L, LUA_GCSETSTEPMUL, 0);
    lua_gc(L, LUA_GCRESTART, 0);
    return 0;
}
