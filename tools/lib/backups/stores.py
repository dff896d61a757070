"""S3 servers on loopback, and a proxy that adds AWS' checks and disturbs requests."""

import base64
import contextlib
import hashlib
import hmac
import http.client
import http.server
import itertools
import json
import re
import sys
import threading
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import parse_qsl, quote, urlencode

from harness.ports import HOST, reserve_port
from harness.programs import Process

KEY = "AKIAMARTLETTEST"
SECRET = "never/in+any/output"
# AWS' continuation tokens are in base64.
TOKEN_START = "+/="

Response = tuple[int, dict[str, str], bytes]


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
    with Process(line, folder / "log"):
        yield port


class Proxy(http.server.ThreadingHTTPServer):
    """`fault` maps a request's number, method and path to "503", "403", "cut" or None.

    Like AWS, and unlike moto, it checks signatures and checksums.
    """

    def __init__(self, target: int) -> None:
        super().__init__((HOST, 0), Forwarder)
        self.target = target
        self.fault: Callable[[int, str, str], str | None] = lambda *_: None
        self.numbers = itertools.count()
        self.faults: Counter[str | None] = Counter()
        self.stored: Counter[str] = Counter()
        # The paths of objects in an archive tier of Intelligent-Tiering, which no listing shows.
        self.archived: set[str] = set()
        # If set, listings have pages of this size, and a request without a token gets an empty one.
        self.page_size: int | None = None
        self.queries: list[str] = []
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


def error(status: int, code: str) -> Response:
    # S3 quotes the access key in some errors.
    return status, {}, f"<Error><Code>{code}</Code><Message>{KEY}</Message></Error>".encode()


def token(parameters: dict[str, str]) -> str:
    return TOKEN_START + base64.b64encode(json.dumps(parameters).encode()).decode()


class Forwarder(http.server.BaseHTTPRequestHandler):
    server: Proxy

    def is_signed(self, body: bytes) -> bool:
        """Whether the request has a valid Signature Version 4."""
        found = re.fullmatch(
            rf"AWS4-HMAC-SHA256 Credential={KEY}/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)",
            self.headers.get("Authorization", ""))
        if not found:
            return False
        scope, names, signature = found.groups()
        required = {"host"} | {name.lower() for name in self.headers if name.startswith("x-amz-")}
        path, _, query = self.path.partition("?")
        pairs = sorted(parse_qsl(query, keep_blank_values=True))
        canonical = "\n".join([
            self.command, path, urlencode(pairs, quote_via=quote),
            *(f"{name}:{self.headers[name].strip()}" for name in names.split(";")), "", names,
            hashlib.sha256(body).hexdigest()])
        text = "\n".join([
            "AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope,
            hashlib.sha256(canonical.encode()).hexdigest()])
        key = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"), text]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature and required <= set(names.split(";"))

    def ask_store(self, path: str, body: bytes) -> Response:
        with contextlib.closing(http.client.HTTPConnection(HOST, self.server.target)) as store:
            store.request(self.command, path, body, dict(self.headers))
            response = store.getresponse()
            own = {name: text for name, text in response.getheaders() if name.startswith("x-amz-")}
            return response.status, own, response.read()

    def list_page(self, bucket: str, parameters: dict[str, str]) -> Response:
        given = parameters.get("continuation-token")
        if given is None:
            return 200, {}, (
                "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>"
                f"{token(parameters)}</NextContinuationToken></ListBucketResult>").encode()
        parameters = json.loads(base64.b64decode(given.removeprefix(TOKEN_START)))
        query = urlencode(parameters | {"max-keys": self.server.page_size}, quote_via=quote)
        status, headers, body = self.ask_store(f"{bucket}?{query}", b"")
        return status, headers, re.sub(
            rb"(?<=<NextContinuationToken>)[^<]+",
            lambda own: token(parameters | {"continuation-token": own[0].decode()}).encode(), body)

    def respond(self, request: bytes) -> Response:
        if not self.is_signed(request):
            return error(403, "SignatureDoesNotMatch")
        checksum = base64.b64encode(hashlib.md5(request).digest()).decode()
        if self.headers.get("Content-MD5", checksum) != checksum:
            return error(400, "BadDigest")
        if self.command == "GET" and self.path in self.server.archived:
            return error(403, "InvalidObjectState")
        bucket, _, query = self.path.partition("?")
        if query and self.server.page_size:
            self.server.queries.append(query)
            return self.list_page(bucket, dict(parse_qsl(query)))
        if self.command == "PUT":
            self.server.stored[self.path] += 1
            self.server.archived.discard(self.path)
        return self.ask_store(self.path, request)

    def forward(self) -> None:
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(next(self.server.numbers), self.command, self.path)
        self.server.faults[fault] += 1
        if fault in ("503", "403"):
            response = error(int(fault), "SlowDown" if fault == "503" else "InvalidAccessKeyId")
        else:
            response = self.respond(request)
        status, headers, body = response
        lines = "".join(f"{name}: {text}\r\n" for name, text in headers.items()).encode()
        head = b"HTTP/1.0 %d -\r\n%bContent-Length: %d\r\n\r\n" % (status, lines, len(body))
        reply = head + body
        if fault == "cut":
            reply = reply[: -len(body) // 2]
        with contextlib.suppress(ConnectionError):
            self.wfile.write(reply)

    do_GET = do_PUT = do_DELETE = forward
