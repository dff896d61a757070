// Converts Lua values to the tokens that the caller reads.
//
// A token is a byte for the tag, eight for the value, and then the bytes of a string.

#include "machine.h"

/// `ReplyParser` accepts 64 levels, and a transaction or a forwarded reply adds a few.
#define REPLY_DEPTH_MAX 60

// What the caller needs for each value, and in addition for each string or table.
#define VALUE_OVERHEAD 24
#define ALLOCATION_OVERHEAD 48
/// For each byte of a line: invalid UTF-8 triples, and an error's text is copied several times.
#define LINE_OVERHEAD 11
/// Three quarters of the default `client-memory`, or three times the reply limit if that is more.
#define OVERHEAD_MAX (192 << 20)

static void convert(lua_State *L, Machine *machine, int depth);

void output_number(Machine *machine, martlet_lua_tag tag, int64_t value) {
    char header[1 + sizeof value] = {(char)tag};
    memcpy(header + 1, &value, sizeof value);
    buffer_append(machine, &machine->output, header, sizeof header);
}

void output_bytes(Machine *machine, martlet_lua_tag tag, const char *bytes, size_t size) {
    output_number(machine, tag, (int64_t)size);
    buffer_append(machine, &machine->output, bytes, size);
}

martlet_lua_token martlet_lua_next_token(Machine *machine) {
    const uint8_t *start = (const uint8_t *)machine->output.bytes + machine->output_offset;
    martlet_lua_token token = {.tag = start[0], .bytes = start + 1 + sizeof token.value};
    memcpy(&token.value, start + 1, sizeof token.value);
    bool has_bytes = token.tag >= martlet_lua_tag_bulk && token.tag <= martlet_lua_tag_verbatim;
    machine->output_offset += 1 + sizeof token.value + (has_bytes ? (size_t)token.value : 0);
    return token;
}

static void check_size(Machine *machine, size_t added) {
    size_t size_max = machine->job.reply_bytes_max, overhead = machine->result_overhead;
    if (machine->output.size + added > size_max ||
        (overhead > OVERHEAD_MAX && overhead / 3 > size_max)) {
        fiber_stop(martlet_lua_step_reply_exceeded);
    }
}

static void convert_string(lua_State *L, Machine *machine, martlet_lua_tag tag) {
    size_t size;
    const char *bytes = lua_tolstring(L, -1, &size);
    if (tag == martlet_lua_tag_error || tag == martlet_lua_tag_simple) size = strlen(bytes);
    bool is_line = tag != martlet_lua_tag_bulk && tag != martlet_lua_tag_verbatim;
    if (is_line) machine->result_overhead += LINE_OVERHEAD * size;
    check_size(machine, size);
    output_bytes(machine, tag, bytes, size);
    if (!is_line) return;
    char *line = machine->output.bytes + machine->output.size - size;
    for (size_t index = 0; index < size; index++) {
        if (line[index] == '\r' || line[index] == '\n') line[index] = ' ';
    }
}

/// Converts the table on top of the stack to an array, a map or a set.
static void convert_items(lua_State *L, Machine *machine, martlet_lua_tag tag, int depth) {
    int table = lua_gettop(L);
    int64_t count = 0;
    output_number(machine, tag, 0);
    size_t count_offset = machine->output.size - sizeof count;
    if (tag == martlet_lua_tag_array) {
        for (; lua_rawgeti(L, table, (int)count + 1), !lua_isnil(L, -1); count++) {
            convert(L, machine, depth + 1);
        }
    } else {
        bool is_map = tag == martlet_lua_tag_map;
        for (lua_pushnil(L); lua_next(L, table); count += is_map ? 2 : 1) {
            lua_pushvalue(L, -2);
            convert(L, machine, depth + 1);
            if (is_map) {
                convert(L, machine, depth + 1);
            } else {
                lua_pop(L, 1);
            }
        }
    }
    memcpy(machine->output.bytes + count_offset, &count, sizeof count);
}

static void convert_table(lua_State *L, Machine *machine, int depth) {
    int table = lua_gettop(L);
    if (raw_field(L, table, "err") == LUA_TSTRING) {
        convert_string(L, machine, martlet_lua_tag_error);
    } else if (raw_field(L, table, "ok") == LUA_TSTRING) {
        convert_string(L, machine, martlet_lua_tag_simple);
    } else if (raw_field(L, table, "double") == LUA_TNUMBER) {
        double number = lua_tonumber(L, -1);
        int64_t bits;
        memcpy(&bits, &number, sizeof bits);
        output_number(machine, martlet_lua_tag_double, bits);
    } else if (raw_field(L, table, "big_number") == LUA_TSTRING) {
        convert_string(L, machine, martlet_lua_tag_big_number);
    } else if (
        raw_field(L, table, "verbatim_string") == LUA_TTABLE &&
        raw_field(L, lua_gettop(L), "format") == LUA_TSTRING &&
        raw_field(L, lua_gettop(L) - 1, "string") == LUA_TSTRING) {
        convert_string(L, machine, martlet_lua_tag_verbatim);
    } else if (raw_field(L, table, "map") == LUA_TTABLE) {
        convert_items(L, machine, martlet_lua_tag_map, depth);
    } else if (raw_field(L, table, "set") == LUA_TTABLE) {
        convert_items(L, machine, martlet_lua_tag_set, depth);
    } else {
        lua_settop(L, table);
        convert_items(L, machine, martlet_lua_tag_array, depth);
    }
}

/// Pops the value that it converts.
static void convert(lua_State *L, Machine *machine, int depth) {
    int top = lua_gettop(L);
    int type = lua_type(L, top);
    bool is_allocated = type == LUA_TSTRING || type == LUA_TTABLE;
    machine->result_overhead += VALUE_OVERHEAD + (is_allocated ? ALLOCATION_OVERHEAD : 0);
    if (depth > REPLY_DEPTH_MAX || !lua_checkstack(L, LUA_MINSTACK)) {
        static const char text[] = "ERR reached lua stack limit";
        output_bytes(machine, martlet_lua_tag_error, text, sizeof text - 1);
    } else if (type == LUA_TSTRING) {
        convert_string(L, machine, martlet_lua_tag_bulk);
    } else if (type == LUA_TNUMBER) {
        double number = lua_tonumber(L, top);
        bool fits = number >= -0x1p63 && number < 0x1p63;
        output_number(machine, martlet_lua_tag_integer, fits ? (int64_t)number : INT64_MIN);
    } else if (type == LUA_TTABLE) {
        convert_table(L, machine, depth);
    } else if (type == LUA_TBOOLEAN && machine->protocol == 3) {
        output_number(machine, martlet_lua_tag_boolean, lua_toboolean(L, top));
    } else if (type == LUA_TBOOLEAN && lua_toboolean(L, top)) {
        output_number(machine, martlet_lua_tag_integer, 1);
    } else {
        output_number(machine, martlet_lua_tag_null, 0);
    }
    check_size(machine, 0);
    lua_settop(L, top - 1);
}

void output_result(lua_State *L) {
    Machine *machine = machine_of(L);
    machine->output.size = machine->result_overhead = 0;
    convert(L, machine, 0);
}
