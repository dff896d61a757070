#include <sys/eventfd.h>

/* As <sys/timerfd.h> has it, which would make `timespec` a type of this module too. */
struct itimerspec;
enum { TFD_TIMER_ABSTIME = 1 };
int timerfd_create(int clock, int flags);
int timerfd_settime(int timer, int flags, const struct itimerspec *new_setting,
                    struct itimerspec *old_setting);

/* Of <malloc.h>. */
enum { MARTLET_MMAP_THRESHOLD = -3, MARTLET_TRIM_THRESHOLD = -1 };
int mallopt(int parameter, int value);
int malloc_trim(unsigned long pad);

/* statx(2), the only call that reports when a file was created. Returns -1 and sets errno. */
#include <asm/unistd.h>
#include <linux/stat.h>
long syscall(long number, ...);

struct martlet_file_identity {
    unsigned long long inode;
    long long modified_ns;
    long long created_ns;
    int has_created;
};

static inline int martlet_identify_file(const char *path, struct martlet_file_identity *identity) {
    const int current_directory = -100;
    struct statx found;
    if (syscall(__NR_statx, current_directory, path, 0, STATX_INO | STATX_MTIME | STATX_BTIME,
                &found) != 0) {
        return -1;
    }
    identity->inode = found.stx_ino;
    identity->modified_ns = found.stx_mtime.tv_sec * 1000000000LL + found.stx_mtime.tv_nsec;
    identity->created_ns = found.stx_btime.tv_sec * 1000000000LL + found.stx_btime.tv_nsec;
    identity->has_created = (found.stx_mask & STATX_BTIME) != 0 && identity->created_ns != 0;
    return 0;
}

/* The number of CPUs in the affinity mask of a process; 0 if the call fails. */
static inline int martlet_affinity_count(int process) {
    unsigned long mask[8192 / (8 * sizeof(unsigned long))] = {0};
    if (syscall(__NR_sched_getaffinity, process, sizeof mask, mask) < 0) return 0;
    int count = 0;
    for (unsigned long i = 0; i < sizeof mask / sizeof mask[0]; i++) {
        count += __builtin_popcountl(mask[i]);
    }
    return count;
}

/* How often in a row the kernel has resent a segment, or probed a closed window, without an
   acknowledgement; -1 if the call fails. These are the first fields of `struct tcp_info`. */
static inline int martlet_tcp_retries(int socket) {
    const int tcp_level = 6, tcp_info = 11;
    struct { unsigned char state, ca_state, retransmits, probes; } info;
    unsigned size = sizeof info;
    if (syscall(__NR_getsockopt, socket, tcp_level, tcp_info, &info, &size) != 0) return -1;
    return info.retransmits + info.probes;
}
