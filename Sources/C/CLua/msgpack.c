// `cmsgpack`: MessagePack with the interface and the encoding choices of Redis' library.

#include <math.h>

#include "machine.h"

/// As in Redis, a table below this depth is packed as nil, which also ends cycles.
#define PACK_DEPTH_MAX 16

/// Appends a type byte and `size` bytes of `value`, most significant first.
static void put(Machine *machine, unsigned type, uint64_t value, int size) {
    uint8_t bytes[9] = {(uint8_t)type};
    for (int index = size; index > 0; index--, value >>= 8) bytes[index] = (uint8_t)value;
    buffer_append(machine, &machine->scratch, bytes, 1 + (size_t)size);
}

static void pack_integer(Machine *machine, int64_t value) {
    if (value >= -32 && value <= 127) {
        put(machine, (uint8_t)value, 0, 0);
        return;
    }
    unsigned order = 0;
    if (value > 0) {
        while (order < 3 && value >> (8 << order) != 0) order++;
    } else {
        while (order < 3 && value < -(1LL << ((8 << order) - 1))) order++;
    }
    put(machine, (value > 0 ? 0xcc : 0xd0) + order, (uint64_t)value, 1 << order);
}

static void pack_number(Machine *machine, double number) {
    union { float value; uint32_t bits; } narrow = {(float)number};
    union { double value; uint64_t bits; } wide = {number};
    if (number >= -0x1p63 && number < 0x1p63 && number == floor(number)) {
        pack_integer(machine, (int64_t)number);
    } else if (narrow.value == number) {
        put(machine, 0xca, narrow.bits, 4);
    } else {
        put(machine, 0xcb, wide.bits, 8);
    }
}

/// `type` is the one with a 16-bit count. The next has a 32-bit count.
static void pack_count(Machine *machine, unsigned type, size_t count) {
    bool is_wide = count > UINT16_MAX;
    put(machine, type + is_wide, count, is_wide ? 4 : 2);
}

static void pack_string(lua_State *L, Machine *machine) {
    size_t size;
    const char *bytes = lua_tolstring(L, -1, &size);
    if (size < 32) {
        put(machine, 0xa0 | (unsigned)size, 0, 0);
    } else if (size <= UINT8_MAX) {
        put(machine, 0xd9, size, 1);
    } else {
        pack_count(machine, 0xda, size);
    }
    buffer_append(machine, &machine->scratch, bytes, size);
}

static void pack_value(lua_State *L, Machine *machine, int depth);

static void pack_table(lua_State *L, Machine *machine, int depth) {
    luaL_checkstack(L, 4, "in function mp_encode_lua_table");
    size_t count = 0;
    double last = 0;
    bool is_array = true;
    for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1), count++) {
        double key = lua_type(L, -2) == LUA_TNUMBER ? lua_tonumber(L, -2) : 0;
        if (key < 1 || key != floor(key)) is_array = false;
        if (key > last) last = key;
    }
    is_array = is_array && last == (double)count;
    if (count < 16) {
        put(machine, (is_array ? 0x90 : 0x80) | (unsigned)count, 0, 0);
    } else {
        pack_count(machine, is_array ? 0xdc : 0xde, count);
    }
    if (is_array) {
        for (size_t index = 1; index <= count; index++) {
            lua_rawgeti(L, -1, (int)index);
            pack_value(L, machine, depth + 1);
        }
        return;
    }
    for (lua_pushnil(L); lua_next(L, -2);) {
        lua_pushvalue(L, -2);
        pack_value(L, machine, depth + 1);
        pack_value(L, machine, depth + 1);
    }
}

/// Pops the value that it packs.
static void pack_value(lua_State *L, Machine *machine, int depth) {
    int type = lua_type(L, -1);
    if (type == LUA_TSTRING) {
        pack_string(L, machine);
    } else if (type == LUA_TNUMBER) {
        pack_number(machine, lua_tonumber(L, -1));
    } else if (type == LUA_TBOOLEAN) {
        put(machine, lua_toboolean(L, -1) ? 0xc3 : 0xc2, 0, 0);
    } else if (type == LUA_TTABLE && depth < PACK_DEPTH_MAX) {
        pack_table(L, machine, depth);
    } else {
        put(machine, 0xc0, 0, 0);
    }
    lua_pop(L, 1);
}

static int pack(lua_State *L) {
    Machine *machine = machine_of(L);
    int count = lua_gettop(L);
    luaL_argcheck(L, count > 0, 0, "MessagePack pack needs input.");
    machine->scratch.size = 0;
    for (int index = 1; index <= count; index++) {
        lua_pushvalue(L, index);
        pack_value(L, machine, 0);
    }
    lua_pushlstring(L, machine->scratch.bytes, machine->scratch.size);
    return 1;
}

typedef struct {
    const char *next;
    size_t remaining;
} Reader;

static const char *take(lua_State *L, Reader *reader, size_t size) {
    if (size > reader->remaining) luaL_error(L, "Missing bytes in input.");
    reader->next += size;
    reader->remaining -= size;
    return reader->next - size;
}

static uint64_t take_number(lua_State *L, Reader *reader, int size) {
    const char *bytes = take(L, reader, (size_t)size);
    uint64_t value = 0;
    for (int index = 0; index < size; index++) value = value << 8 | (uint8_t)bytes[index];
    return value;
}

static void unpack_value(lua_State *L, Reader *reader, int depth);

static void unpack_table(lua_State *L, Reader *reader, bool is_array, uint64_t count, int depth) {
    if (depth >= NESTING_MAX) luaL_error(L, "Too many nested data structures in input.");
    lua_newtable(L);
    for (uint64_t index = 1; index <= count; index++) {
        if (is_array) {
            lua_pushnumber(L, (double)index);
        } else {
            unpack_value(L, reader, depth + 1);
        }
        unpack_value(L, reader, depth + 1);
        lua_rawset(L, -3);
    }
}

static void unpack_value(lua_State *L, Reader *reader, int depth) {
    luaL_checkstack(
        L, 3, "too many return values at once; use unpack_one or unpack_limit instead.");
    unsigned type = (unsigned)take_number(L, reader, 1);
    if (type < 0x80 || type >= 0xe0) {
        lua_pushnumber(L, (int8_t)type);
    } else if (type < 0xa0) {
        unpack_table(L, reader, type >= 0x90, type & 15, depth);
    } else if (type < 0xc0 || (type >= 0xd9 && type <= 0xdb)) {
        size_t size = type < 0xc0 ? type & 31 : take_number(L, reader, 1 << (type - 0xd9));
        lua_pushlstring(L, take(L, reader, size), size);
    } else if (type == 0xc0) {
        lua_pushnil(L);
    } else if (type == 0xc2 || type == 0xc3) {
        lua_pushboolean(L, type == 0xc3);
    } else if (type == 0xca) {
        union { uint32_t bits; float value; } narrow = {(uint32_t)take_number(L, reader, 4)};
        lua_pushnumber(L, narrow.value);
    } else if (type == 0xcb) {
        union { uint64_t bits; double value; } wide = {take_number(L, reader, 8)};
        lua_pushnumber(L, wide.value);
    } else if (type >= 0xcc && type <= 0xcf) {
        lua_pushnumber(L, (double)take_number(L, reader, 1 << (type - 0xcc)));
    } else if (type >= 0xd0 && type <= 0xd3) {
        int size = 1 << (type - 0xd0), shift = 64 - 8 * size;
        lua_pushnumber(L, (double)((int64_t)(take_number(L, reader, size) << shift) >> shift));
    } else if (type >= 0xdc) {
        unpack_table(L, reader, type <= 0xdd, take_number(L, reader, type & 1 ? 4 : 2), depth);
    } else {
        luaL_error(L, "Bad data format in input.");
    }
}

/// Returns the next offset (-1 at the end) and the values; or all values if both numbers are 0.
static int unpack_range(lua_State *L, int limit, int offset) {
    size_t size;
    const char *bytes = luaL_checklstring(L, 1, &size);
    if (offset < 0 || limit < 0) {
        const char *format = "Invalid request to unpack with offset of %d and limit of %d.";
        return luaL_error(L, format, offset, (int)size);
    }
    if ((size_t)offset > size) {
        return luaL_error(L, "Start offset %d greater than input length %d.", offset, (int)size);
    }
    bool is_all = limit == 0 && offset == 0;
    Reader reader = {bytes + offset, size - (size_t)offset};
    lua_settop(L, 1);
    int count = 0;
    for (; reader.remaining > 0 && (is_all || count < limit); count++) unpack_value(L, &reader, 0);
    if (is_all) return count;
    lua_pushinteger(L, reader.remaining ? reader.next - bytes : -1);
    lua_insert(L, 2);
    return count + 1;
}

static int unpack_all(lua_State *L) { return unpack_range(L, 0, 0); }

static int unpack_one(lua_State *L) { return unpack_range(L, 1, luaL_optint(L, 2, 0)); }

static int unpack_limit(lua_State *L) {
    return unpack_range(L, luaL_checkint(L, 2), luaL_optint(L, 3, 0));
}

void msgpack_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"pack", pack},
        {"unpack", unpack_all},
        {"unpack_limit", unpack_limit},
        {"unpack_one", unpack_one},
        {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
    lua_pushliteral(L, "cmsgpack");
    lua_setfield(L, -2, "_NAME");
}
