"""Loopback ports for servers that must know theirs before they start."""

import atexit
import socket

HOST = "127.0.0.1"


def reserve_port() -> int:
    """A port that the kernel assigns to no other socket until this process exits.

    A server with SO_REUSEADDR can listen on it, also after a restart. A port that is merely free
    could meanwhile become the source port of any connection.
    """
    holder = socket.socket()
    atexit.register(holder.close)
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind((HOST, 0))
    return int(holder.getsockname()[1])
