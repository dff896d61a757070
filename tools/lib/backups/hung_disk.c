// Preloaded into a node: every fsync hangs while the file that HUNG_WHILE names exists.
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int descriptor) {
    while (access(getenv("HUNG_WHILE"), F_OK) == 0) usleep(20000);
    return syscall(SYS_fsync, descriptor);
}

int fdatasync(int descriptor) { return fsync(descriptor); }
