// Converts a command's reply to a Lua value. The RESP comes from our encoder, so it is valid.

#include <stdlib.h>

#include "machine.h"

typedef struct {
    const char *next;
    const char *end;
} Reader;

int raw_field(lua_State *L, int table, const char *name) {
    lua_pushstring(L, name);
    lua_rawget(L, table);
    return lua_type(L, -1);
}

/// Replaces the value on top of the stack with `{[name] = value}`.
static void enclose(lua_State *L, const char *name) {
    lua_createtable(L, 0, 1);
    lua_insert(L, -2);
    lua_setfield(L, -2, name);
}

void reply_push_error(lua_State *L, const char *text, size_t size) {
    while (size > 0 && (text[size - 1] == '\r' || text[size - 1] == '\n')) size--;
    lua_pushstring(L, memchr(text, ' ', size) ? "" : "ERR ");
    lua_pushlstring(L, text, size);
    lua_concat(L, 2);
    enclose(L, "err");
}

static void push_value(lua_State *L, Reader *reader);

static void push_aggregate(lua_State *L, Reader *reader, char mark, int count) {
    bool is_array = mark == '*' || mark == '>';
    lua_createtable(L, is_array ? count : 0, is_array ? 0 : count);
    for (int index = 1; index <= count; index++) {
        if (is_array) lua_pushinteger(L, index);
        push_value(L, reader);
        if (mark == '%') push_value(L, reader);
        if (mark == '~') lua_pushboolean(L, true);
        lua_rawset(L, -3);
    }
    if (!is_array) enclose(L, mark == '%' ? "map" : "set");
}

static void push_string(lua_State *L, Reader *reader, char mark, size_t size) {
    const char *bytes = reader->next;
    reader->next += size + 2;
    if (mark == '$') {
        lua_pushlstring(L, bytes, size);
        return;
    }
    // A verbatim string begins with three letters for its format, and a colon.
    lua_pushlstring(L, bytes + 4, size - 4);
    enclose(L, "string");
    lua_pushlstring(L, bytes, 3);
    lua_setfield(L, -2, "format");
    enclose(L, "verbatim_string");
}

static void push_value(lua_State *L, Reader *reader) {
    luaL_checkstack(L, 4, "reply is nested too deeply");
    char mark = *reader->next;
    const char *line = reader->next + 1;
    const char *line_end = memchr(line, '\r', (size_t)(reader->end - line));
    size_t size = (size_t)(line_end - line);
    reader->next = line_end + 2;
    switch (mark) {
    case '+':
    case '(':
        lua_pushlstring(L, line, size);
        enclose(L, mark == '+' ? "ok" : "big_number");
        break;
    case '-':
        reply_push_error(L, line, size);
        break;
    case ':':
        lua_pushnumber(L, (double)strtoll(line, NULL, 10));
        break;
    case ',':
        lua_pushnumber(L, strtod(line, NULL));
        enclose(L, "double");
        break;
    case '#':
        lua_pushboolean(L, *line == 't');
        break;
    case '_':
        lua_pushnil(L);
        break;
    default: {
        long long count = strtoll(line, NULL, 10);
        if (count < 0) {
            lua_pushboolean(L, false);
        } else if (mark == '$' || mark == '=') {
            push_string(L, reader, mark, (size_t)count);
        } else {
            push_aggregate(L, reader, mark, (int)count);
        }
    }
    }
}

bool reply_push(lua_State *L) {
    size_t size;
    const char *bytes = machine_take_input(machine_of(L), &size);
    push_value(L, &(Reader){bytes, bytes + size});
    return bytes[0] == '-';
}
