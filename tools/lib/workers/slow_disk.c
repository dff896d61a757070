// Preloaded into a server: each fsync takes 1.5 s while the file that SLOW_WHILE names exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int slowly(long call, int descriptor) {
    if (access(getenv("SLOW_WHILE"), F_OK) == 0) usleep(1500000);
    return syscall(call, descriptor);
}

int fsync(int descriptor) { return slowly(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return slowly(SYS_fdatasync, descriptor); }
