// Debian's cjson, with bounded nesting and with settings that last for one run.

#include "machine.h"

int luaopen_cjson(lua_State *L);

/// Each setting's function and default arguments: a boolean if it is a switch, then numbers.
static const struct {
    const char *name;
    bool is_switch;
    bool is_on;
    int numbers[2];
} settings[] = {
    {"decode_invalid_numbers", true, true, {0}},
    {"decode_max_depth", false, false, {NESTING_MAX}},
    {"encode_invalid_numbers", true, false, {0}},
    {"encode_keep_buffer", true, true, {0}},
    {"encode_max_depth", false, false, {NESTING_MAX}},
    {"encode_number_precision", false, false, {14}},
    {"encode_sparse_array", true, false, {2, 10}},
};

#define SETTING_COUNT (sizeof settings / sizeof settings[0])

static int guard_setting(lua_State *L) {
    machine_of(L)->has_changed_json_settings = true;
    // Only a depth can be this large in the first argument.
    if (lua_isnumber(L, 1) && !(lua_tonumber(L, 1) <= NESTING_MAX)) {
        lua_pushinteger(L, NESTING_MAX);
        lua_replace(L, 1);
    }
    // cjson truncates to an `int` before it checks the range.
    if (lua_isnumber(L, 1) && lua_tonumber(L, 1) < 0) {
        lua_pushinteger(L, -1);
        lua_replace(L, 1);
    }
    return sandbox_proceed(L);
}

/// Also `cjson.new`.
static int create(lua_State *L) {
    luaopen_cjson(L);
    for (size_t index = 0; index < SETTING_COUNT; index++) {
        sandbox_guard(L, settings[index].name, guard_setting);
    }
    lua_pushcfunction(L, create);
    lua_setfield(L, -2, "new");
    return 1;
}

void json_open(lua_State *L) {
    create(L);
    lua_pushvalue(L, -1);
    lua_setfield(L, LUA_REGISTRYINDEX, REGISTRY_JSON);
}

void json_restore_settings(lua_State *L) {
    lua_getfield(L, LUA_REGISTRYINDEX, REGISTRY_JSON);
    int module = lua_gettop(L);
    for (size_t index = 0; index < SETTING_COUNT; index++) {
        lua_getfield(L, module, settings[index].name);
        if (settings[index].is_switch) lua_pushboolean(L, settings[index].is_on);
        for (int place = 0; place < 2 && settings[index].numbers[place]; place++) {
            lua_pushinteger(L, settings[index].numbers[place]);
        }
        lua_call(L, lua_gettop(L) - module - 1, 0);
    }
    lua_pop(L, 1);
    machine_of(L)->has_changed_json_settings = false;
}
