"""redis-py over TLS. Arguments: the folder of `martletctl tls init`, and a client port."""

import ssl
import sys

import redis

folder, port = sys.argv[1], int(sys.argv[2])
own = {"ssl_certfile": f"{folder}/client.crt", "ssl_keyfile": f"{folder}/client.key"}
trust = {"ssl_ca_certs": f"{folder}/ca.crt", "ssl_check_hostname": True}

client = redis.Redis.from_url(f"rediss://localhost:{port}", **own, **trust)
value = bytes(range(256)) * 8192
assert client.set("large", value) and client.get("large") == value
pipeline = client.pipeline(transaction=False)
for _ in range(200):
    pipeline.incr("counter")
assert pipeline.execute() == list(range(1, 201))

try:
    redis.Redis("127.0.0.1", port, ssl=True, **trust).ping()
    sys.exit("a client without a certificate was served")
except (redis.ConnectionError, ssl.SSLError) as error:
    assert "certificate required" in str(error), error
