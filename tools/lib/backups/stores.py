"""S3 servers on loopback, and a proxy that disturbs requests to them."""

import contextlib
import http.client
import http.server
import itertools
import json
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

from ports import reserve_port
from releases.nodes import HOST

KEY = "AKIAMARTLETTEST"
SECRET = "never/in+any/output"


def seaweed_command(program: str, folder: Path, port: int) -> list[str]:
    identity = {
        "name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
        "actions": ["Admin", "Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    parts = ["master", "volume", "filer"]
    return [
        program, "server", f"-dir={folder}", f"-ip={HOST}", f"-ip.bind={HOST}", "-s3",
        f"-s3.config={folder}/s3.json", f"-s3.port={port}", "-s3.port.iceberg=0",
        "-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=100",
        *(f"-{part}.localSocket={folder}/{part}.sock" for part in ["filer", "s3"]),
        *(f"-{part}.port={reserve_port()}" for part in parts),
        *(f"-{part}.port.grpc={reserve_port()}" for part in [*parts, "s3"])]


@contextlib.contextmanager
def server(folder: Path, seaweed: str | None) -> Iterator[int]:
    """Starts that SeaweedFS, or else moto. Yields the port on which it is going to listen."""
    port = reserve_port()
    line = [sys.executable, "-m", "moto.server", "-H", HOST, "-p", str(port)]
    if seaweed:
        line = seaweed_command(seaweed, folder, port)
    with (folder / "log").open("wb") as log:
        process = subprocess.Popen(line, stdout=log, stderr=log, cwd=folder)
    try:
        yield port
    finally:
        process.kill()
        process.wait()


class Proxy(http.server.ThreadingHTTPServer):
    """`fault` maps a request's number, method and path to "503", "403", "cut" or None."""

    def __init__(self, target: int) -> None:
        super().__init__((HOST, 0), Forwarder)
        self.target = target
        self.fault: Callable[[int, str, str], str | None] = lambda *_: None
        self.numbers = itertools.count()
        self.faults: Counter[str | None] = Counter()
        self.stored: Counter[str] = Counter()
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class Forwarder(http.server.BaseHTTPRequestHandler):
    server: Proxy

    def forward(self) -> None:
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(next(self.server.numbers), self.command, self.path)
        self.server.faults[fault] += 1
        if fault in ("503", "403"):
            # S3 quotes the access key in such errors.
            code = "SlowDown" if fault == "503" else "InvalidAccessKeyId"
            status = int(fault)
            body = f"<Error><Code>{code}</Code><Message>{KEY}</Message></Error>".encode()
        else:
            with contextlib.closing(http.client.HTTPConnection(HOST, self.server.target)) as store:
                store.request(self.command, self.path, request, dict(self.headers))
                response = store.getresponse()
                status, body = response.status, response.read()
            self.server.stored[self.path] += self.command == "PUT"
        reply = b"HTTP/1.0 %d -\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body)
        if fault == "cut":
            reply = reply[: -len(body) // 2]
        with contextlib.suppress(ConnectionError):
            self.wfile.write(reply)

    do_GET = do_PUT = do_DELETE = forward
