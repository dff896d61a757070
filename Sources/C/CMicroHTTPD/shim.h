#include <microhttpd.h>

/* MHD_get_connection_info takes any number of arguments, which Swift cannot call. */
static inline int martlet_connection_descriptor(struct MHD_Connection *connection) {
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    return info ? info->connect_fd : -1;
}

/* Hands over a connected socket. libmicrohttpd wants an address, which nothing here reads back. */
static inline void martlet_add_connection(struct MHD_Daemon *daemon, int descriptor) {
    struct sockaddr_storage address = {0};
    MHD_add_connection(daemon, descriptor, (const struct sockaddr *)&address, sizeof address);
}
