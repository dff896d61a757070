// Makes the `sprintf` family a critical section of fibers.
//
// While glibc formats, it links a record on the caller's stack into a list of the thread, which
// `longjmp` walks. A fiber must not be suspended then. Lua and cjson are linked statically, so the
// linker's `--wrap` option, set in Package.swift, sends their calls here.

#include <stdarg.h>
#include <stdio.h>

#include "fiber.h"

int __vsprintf_chk(char *text, int flag, size_t capacity, const char *format, va_list values);
int __vsnprintf_chk(
    char *text, size_t size, int flag, size_t capacity, const char *format, va_list values);

#define FORMAT_CRITICALLY(call) \
    va_list values;             \
    va_start(values, format);   \
    fiber_enter_critical();     \
    int result = call;          \
    fiber_leave_critical();     \
    va_end(values);             \
    return result

int __wrap_sprintf(char *text, const char *format, ...) {
    FORMAT_CRITICALLY(vsprintf(text, format, values));
}

int __wrap_snprintf(char *text, size_t size, const char *format, ...) {
    FORMAT_CRITICALLY(vsnprintf(text, size, format, values));
}

int __wrap___sprintf_chk(char *text, int flag, size_t capacity, const char *format, ...) {
    FORMAT_CRITICALLY(__vsprintf_chk(text, flag, capacity, format, values));
}

int __wrap___snprintf_chk(
    char *text, size_t size, int flag, size_t capacity, const char *format, ...) {
    FORMAT_CRITICALLY(__vsnprintf_chk(text, size, flag, capacity, format, values));
}
