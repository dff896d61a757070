// Read-only tables, which stock Lua lacks.
//
// A view is an empty table whose metatable reads from the real one and refuses assignments. The
// functions that bypass metatables are guarded.
//
// Invariant: no script gets a reference to a real table or to the metatable of a view.

#include "machine.h"

/// Its address is a key that only the metatables of views have.
static char view_mark;

static bool is_view(lua_State *L, int index) {
    if (!lua_istable(L, index) || !lua_getmetatable(L, index)) return false;
    lua_pushlightuserdata(L, &view_mark);
    lua_rawget(L, -2);
    bool is_marked = lua_toboolean(L, -1);
    lua_pop(L, 2);
    return is_marked;
}

static int refuse_assignment(lua_State *L) {
    return luaL_error(L, "Attempt to modify a readonly table");
}

static int refuse_missing(lua_State *L) {
    const char *name = lua_isstring(L, 2) ? lua_tostring(L, 2) : luaL_typename(L, 2);
    return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", name);
}

static int guard_write(lua_State *L) {
    if (!is_view(L, 1)) return sandbox_proceed(L);
    lua_pushliteral(L, "Attempt to modify a readonly table");
    return lua_error(L);
}

static int guard_read(lua_State *L) {
    if (is_view(L, 1)) {
        luaL_getmetafield(L, 1, "__index");
        lua_replace(L, 1);
    }
    return sandbox_proceed(L);
}

/// Only `_G` admits to having a metatable.
static int guard_getmetatable(lua_State *L) {
    if (!is_view(L, 1) || lua_rawequal(L, 1, LUA_GLOBALSINDEX)) return sandbox_proceed(L);
    lua_pushnil(L);
    return 1;
}

static int pairs(lua_State *L) {
    luaL_checktype(L, 1, LUA_TTABLE);
    lua_pushvalue(L, lua_upvalueindex(1));
    lua_pushvalue(L, 1);
    lua_pushnil(L);
    return 3;
}

void readonly_wrap(lua_State *L) {
    lua_newtable(L);
    lua_createtable(L, 0, 4);
    lua_pushvalue(L, -3);
    lua_setfield(L, -2, "__index");
    lua_pushcfunction(L, refuse_assignment);
    lua_setfield(L, -2, "__newindex");
    lua_pushlightuserdata(L, &view_mark);
    lua_pushboolean(L, true);
    lua_rawset(L, -3);
    lua_setmetatable(L, -2);
    lua_remove(L, -2);
}

void readonly_refuse_missing(lua_State *L) {
    lua_createtable(L, 0, 1);
    lua_pushcfunction(L, refuse_missing);
    lua_setfield(L, -2, "__index");
    lua_setmetatable(L, -2);
}

void readonly_show_globals(lua_State *L, const char *key) {
    lua_getmetatable(L, LUA_GLOBALSINDEX);
    lua_getfield(L, LUA_REGISTRYINDEX, key);
    lua_setfield(L, -2, "__index");
    lua_pop(L, 1);
}

/// Makes `getmetatable(value)` return a view of `{__index = view}`. Pops the view and the value.
static void disguise_metatable(lua_State *L) {
    lua_getmetatable(L, -2);
    lua_createtable(L, 0, 1);
    lua_pushvalue(L, -3);
    lua_setfield(L, -2, "__index");
    readonly_wrap(L);
    lua_setfield(L, -2, "__metatable");
    lua_pop(L, 3);
}

void readonly_open(lua_State *L) {
    int globals = lua_gettop(L);
    sandbox_guard(L, "rawset", guard_write);
    sandbox_guard(L, "setmetatable", guard_write);
    sandbox_guard(L, "rawget", guard_read);
    sandbox_guard(L, "next", guard_read);
    sandbox_guard(L, "getmetatable", guard_getmetatable);
    lua_getfield(L, globals, "next");
    lua_pushcclosure(L, pairs, 1);
    lua_setfield(L, globals, "pairs");
    lua_getfield(L, globals, "table");
    sandbox_guard(L, "insert", guard_write);
    sandbox_guard(L, "remove", guard_write);
    sandbox_guard(L, "sort", guard_write);
    lua_pop(L, 1);

    for (lua_pushnil(L); lua_next(L, globals); lua_settop(L, globals + 1)) {
        if (!lua_istable(L, -1)) continue;
        readonly_wrap(L);
        lua_pushvalue(L, -2);
        lua_insert(L, -2);
        lua_rawset(L, globals);
    }
    lua_pushliteral(L, "");
    lua_getfield(L, globals, "string");
    disguise_metatable(L);

    readonly_refuse_missing(L);
    lua_getfield(L, globals, "_G");
    lua_pushvalue(L, -1);
    lua_replace(L, LUA_GLOBALSINDEX);
    lua_pushvalue(L, -1);
    disguise_metatable(L);
}
