// Preloaded into a server: while the file that SLOW_WHILE names exists, each fsync takes SLOW_MS
// milliseconds longer, or else 1.5 s.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int slowly(long call, int descriptor) {
    const char *ms = getenv("SLOW_MS");
    if (access(getenv("SLOW_WHILE"), F_OK) == 0) usleep(1000 * (ms ? atoi(ms) : 1500));
    return syscall(call, descriptor);
}

int fsync(int descriptor) { return slowly(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return slowly(SYS_fdatasync, descriptor); }
