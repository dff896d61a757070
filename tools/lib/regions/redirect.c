// Preloaded into a node, so that only its connections to other regions go through the WAN proxy.
//
// REDIRECT_PORTS is a list of pairs such as "7380:9380 7390:9390". A connection to the first port
// of a pair is made to the second.

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static unsigned redirected(unsigned port) {
    const char *rest = getenv("REDIRECT_PORTS");
    unsigned from, to;
    int length;
    while (rest != NULL && sscanf(rest, "%u:%u%n", &from, &to, &length) == 2) {
        if (from == port) return to;
        rest += length;
    }
    return port;
}

int connect(int descriptor, __CONST_SOCKADDR_ARG address, socklen_t size) {
    const struct sockaddr *target = address.__sockaddr__;
    struct sockaddr_in changed;
    if (target->sa_family == AF_INET && size >= sizeof changed) {
        memcpy(&changed, target, sizeof changed);
        changed.sin_port = htons(redirected(ntohs(changed.sin_port)));
        return syscall(SYS_connect, descriptor, &changed, sizeof changed);
    }
    return syscall(SYS_connect, descriptor, target, size);
}
