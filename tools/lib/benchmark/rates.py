"""How fast this machine takes bytes one after the other: what moving data is held against."""

import os
import socket
import threading
import time

CHUNK_SIZE = 1 << 20


def disk(directory, size):
    """Bytes a second that are written to a new file, and synced at the end."""
    # Zeros may be left out by whatever is beneath the file system.
    chunk, count = os.urandom(CHUNK_SIZE), size // CHUNK_SIZE
    path = directory / "sequential"
    try:
        with open(path, "wb") as file:
            start = time.monotonic()
            for _ in range(count):
                file.write(chunk)
            file.flush()
            os.fsync(file.fileno())
            return count * CHUNK_SIZE / (time.monotonic() - start)
    finally:
        path.unlink(missing_ok=True)


def loopback(size):
    """Bytes a second over one TCP connection."""
    buffer, received = bytearray(CHUNK_SIZE), 0
    with socket.create_server(("127.0.0.1", 0)) as server:
        sender = threading.Thread(target=send, args=(server.getsockname(), size), daemon=True)
        sender.start()
        with server.accept()[0] as connection:
            start = time.monotonic()
            while count := connection.recv_into(buffer):
                received += count
            return received / (time.monotonic() - start)


def send(address, size):
    chunk = bytes(CHUNK_SIZE)
    with socket.create_connection(address) as connection:
        for _ in range(size // CHUNK_SIZE):
            connection.sendall(chunk)
