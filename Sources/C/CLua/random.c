// `math.random` with a state for each run. Like Redis, it uses the generator of POSIX's `lrand48`,
// so a script that sets a seed gets the same numbers on both.

#include <math.h>

#include "machine.h"

#define STATE_MASK ((1ULL << 48) - 1)

void random_seed(Machine *machine, uint64_t seed) {
    machine->random = ((seed << 16 | 0x330E) ^ seed >> 32) & STATE_MASK;
}

static int draw(lua_State *L) {
    Machine *machine = machine_of(L);
    machine->random = (machine->random * 0x5DEECE66DULL + 0xB) & STATE_MASK;
    double fraction = (double)((machine->random >> 17) % INT32_MAX) / INT32_MAX;
    int count = lua_gettop(L);
    if (count > 2) return luaL_error(L, "wrong number of arguments");
    if (count == 0) {
        lua_pushnumber(L, fraction);
        return 1;
    }
    double low = count == 2 ? luaL_checkint(L, 1) : 1;
    double high = luaL_checkint(L, count);
    luaL_argcheck(L, low <= high, count, "interval is empty");
    lua_pushnumber(L, floor(fraction * (high - low + 1)) + low);
    return 1;
}

static int set_seed(lua_State *L) {
    random_seed(machine_of(L), (uint32_t)luaL_checkint(L, 1));
    return 0;
}

void random_open(lua_State *L) {
    static const luaL_Reg functions[] = {{"random", draw}, {"randomseed", set_seed}, {NULL, NULL}};
    luaL_register(L, NULL, functions);
}
