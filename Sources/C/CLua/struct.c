// `struct`: packs and unpacks C values, with the formats of the library that Redis includes.

#include <ctype.h>
#include <limits.h>

#include "machine.h"

#define INTEGER_SIZE_MAX 32
#define NATIVE_ALIGNMENT 8

typedef struct {
    const char *next;
    bool is_big_endian;
    size_t alignment;
    // The current field.
    char option;
    size_t size;
} Format;

static Format open_format(lua_State *L) {
    return (Format){
        .next = luaL_checkstring(L, 1),
        .is_big_endian = __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__,
        .alignment = 1};
}

static size_t read_number(lua_State *L, Format *format, size_t fallback) {
    if (!isdigit((unsigned char)*format->next)) return fallback;
    size_t number = 0;
    while (isdigit((unsigned char)*format->next)) {
        number = number * 10 + (size_t)(*format->next++ - '0');
        if (number > INT_MAX) luaL_error(L, "integral size overflow");
    }
    return number;
}

/// Applies an option that is no field.
static void apply_control(lua_State *L, Format *format) {
    char option = format->option;
    if (option == '<' || option == '>') {
        format->is_big_endian = option == '>';
    } else if (option == '!') {
        size_t alignment = read_number(L, format, NATIVE_ALIGNMENT);
        if (__builtin_popcountl(alignment) != 1) {
            luaL_error(L, "alignment %d is not a power of 2", (int)alignment);
        }
        format->alignment = alignment;
    } else if (option != ' ') {
        luaL_argerror(L, 1, lua_pushfstring(L, "invalid format option '%c'", option));
    }
}

static bool next_field(lua_State *L, Format *format) {
    while ((format->option = *format->next)) {
        format->next++;
        switch (format->option) {
        case 's': format->size = 0; return true;
        case 'b': case 'B': case 'x': format->size = 1; return true;
        case 'h': case 'H': format->size = 2; return true;
        case 'f': format->size = 4; return true;
        case 'l': case 'L': case 'T': case 'd': format->size = 8; return true;
        case 'c': format->size = read_number(L, format, 1); return true;
        case 'i': case 'I':
            format->size = read_number(L, format, 4);
            if (format->size <= INTEGER_SIZE_MAX) return true;
            return luaL_error(
                L, "integral size %d is larger than limit of %d", (int)format->size,
                INTEGER_SIZE_MAX);
        default: apply_control(L, format);
        }
    }
    return false;
}

static size_t padding(const Format *format, size_t offset) {
    if (format->size == 0 || format->option == 'c') return 0;
    size_t unit = format->size < format->alignment ? format->size : format->alignment;
    return (unit - (offset & (unit - 1))) & (unit - 1);
}

/// Where the byte of this significance lies in the current field.
static size_t place(const Format *format, size_t significance) {
    return format->is_big_endian ? format->size - 1 - significance : significance;
}

static uint64_t bits_of(char option, double number) {
    union { float value; uint32_t bits; } narrow = {(float)number};
    union { double value; uint64_t bits; } wide = {number};
    if (option == 'f') return narrow.bits;
    if (option == 'd') return wide.bits;
    if (!(number >= -0x1p63 && number < 0x1p64)) return number > 0 ? 0 : 1ULL << 63;
    return number < 0 ? (uint64_t)(int64_t)number : (uint64_t)number;
}

static double number_of(const Format *format, uint64_t bits) {
    union { uint32_t bits; float value; } narrow = {(uint32_t)bits};
    union { uint64_t bits; double value; } wide = {bits};
    if (format->option == 'f') return narrow.value;
    if (format->option == 'd') return wide.value;
    if (isupper(format->option) || format->size == 0) return (double)bits;
    size_t shift = format->size < 8 ? 64 - 8 * format->size : 0;
    return (double)((int64_t)(bits << shift) >> shift);
}

static int pack(lua_State *L) {
    static const char zeros[INTEGER_SIZE_MAX];
    Machine *machine = machine_of(L);
    Buffer *packed = &machine->scratch;
    Format format = open_format(L);
    packed->size = 0;
    for (int argument = 2; next_field(L, &format);) {
        buffer_append(machine, packed, zeros, padding(&format, packed->size));
        if (format.option == 'x') {
            buffer_append(machine, packed, zeros, 1);
        } else if (format.option == 'c' || format.option == 's') {
            size_t size;
            const char *text = luaL_checklstring(L, argument++, &size);
            luaL_argcheck(L, size >= format.size, argument, "string too short");
            buffer_append(machine, packed, text, format.size ? format.size : size);
            if (format.option == 's') buffer_append(machine, packed, zeros, 1);
        } else {
            uint64_t bits = bits_of(format.option, luaL_checknumber(L, argument++));
            uint8_t bytes[INTEGER_SIZE_MAX];
            for (size_t index = 0; index < format.size; index++, bits >>= 8) {
                bytes[place(&format, index)] = (uint8_t)bits;
            }
            buffer_append(machine, packed, bytes, format.size);
        }
    }
    lua_pushlstring(L, packed->size ? packed->bytes : "", packed->size);
    return 1;
}

/// Pushes the field at `bytes`, if it has a value, and returns its size.
static size_t unpack_field(lua_State *L, const Format *format, const char *bytes, size_t room) {
    size_t size = format->size;
    if (format->option == 's') {
        const char *end = memchr(bytes, '\0', room);
        if (!end) luaL_error(L, "unfinished string in data");
        lua_pushstring(L, bytes);
        return (size_t)(end - bytes) + 1;
    }
    if (format->option == 'c') {
        if (size == 0) {
            if (!lua_isnumber(L, -1)) luaL_error(L, "format 'c0' needs a previous size");
            double previous = lua_tonumber(L, -1);
            luaL_argcheck(L, previous >= 0 && previous <= (double)room, 2, "data string too short");
            size = (size_t)previous;
            lua_pop(L, 1);
        }
        lua_pushlstring(L, bytes, size);
    } else if (format->option != 'x') {
        uint64_t bits = 0;
        for (size_t index = size; index > 0; index--) {
            bits = bits << 8 | (uint8_t)bytes[place(format, index - 1)];
        }
        lua_pushnumber(L, number_of(format, bits));
    }
    return size;
}

static int unpack(lua_State *L) {
    Format format = open_format(L);
    size_t size;
    const char *bytes = luaL_checklstring(L, 2, &size);
    lua_Integer start = luaL_optinteger(L, 3, 1);
    luaL_argcheck(L, start > 0, 3, "offset must be 1 or greater");
    // The nil keeps a leading `c0` from taking an argument for its size.
    lua_settop(L, 2);
    lua_pushnil(L);
    size_t offset = (size_t)start - 1;
    while (next_field(L, &format)) {
        offset += padding(&format, offset);
        luaL_argcheck(L, offset + format.size <= size, 2, "data string too short");
        luaL_checkstack(L, 2, "too many results");
        offset += unpack_field(L, &format, bytes + offset, size - offset);
    }
    lua_pushnumber(L, (double)offset + 1);
    return lua_gettop(L) - 3;
}

static int measure(lua_State *L) {
    Format format = open_format(L);
    size_t size = 0;
    while (next_field(L, &format)) {
        luaL_argcheck(L, format.option != 's', 1, "option 's' has no fixed size");
        bool is_open = format.option == 'c' && format.size == 0;
        luaL_argcheck(L, !is_open, 1, "option 'c0' has no fixed size");
        size += padding(&format, size) + format.size;
    }
    lua_pushnumber(L, (double)size);
    return 1;
}

void struct_open(lua_State *L) {
    static const luaL_Reg functions[] = {
        {"pack", pack}, {"size", measure}, {"unpack", unpack}, {NULL, NULL}};
    lua_newtable(L);
    luaL_register(L, NULL, functions);
}
