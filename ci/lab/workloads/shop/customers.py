"""Sends requests to the shop until SIGTERM, or until the parent process ends.

    customers.py HOST PORT RATE TTL PATH...

Each path gets RATE requests a second. A request opens a connection to one address of HOST, is not repeated, and fails after 2 s.
Addresses are cached for TTL seconds. The output has a line of JSON for each request.
"""

import json
import os
import random
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from itertools import cycle

TIMEOUT_S = 2
BODY_BYTES = 20000


def resolve(host: str) -> list[str]:
    try:
        return sorted(socket.gethostbyname_ex(host)[2])
    except OSError:
        return []


def fetch(address: str, port: int, path: str) -> list[str]:
    """Returns the pods that served the request."""
    if not address:
        raise OSError("the name has no address")
    deadline, response, body = time.monotonic() + TIMEOUT_S, b"", b""
    with socket.socket() as connection:
        connection.settimeout(TIMEOUT_S)
        connection.connect((address, port))
        connection.sendall(f"GET {path} HTTP/1.1\r\nHost: shop\r\n\r\n".encode())
        while len(body) < BODY_BYTES:
            part = connection.recv(65536)
            if time.monotonic() > deadline:
                raise OSError("timed out")
            response += part
            if not part or not response.startswith(b"HTTP/1.1 200"):
                raise OSError(f"incomplete response {response[:12]!r}")
            body = response.partition(b"\r\n\r\n")[2]
    return body.partition(b"\0")[0].decode().split()


def request(address: str, port: int, path: str, addresses: int) -> None:
    begun = time.time()
    row = {"at": round(begun * 1000), "path": path, "address": address, "addresses": addresses}
    try:
        row["pods"] = fetch(address, port, path)
    except (OSError, ValueError) as error:
        row["error"] = str(error)
    row["ms"] = round((time.time() - begun) * 1000, 1)
    os.write(1, f"{json.dumps(row)}\n".encode())


def main(host: str, port: str, rate: str, ttl: str, *paths: str) -> None:
    stopped, parent, choices = threading.Event(), os.getppid(), random.Random(1)
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    due = expiry = time.monotonic()
    with ThreadPoolExecutor(max_workers=500) as threads:
        for path in cycle(paths):
            if stopped.is_set() or os.getppid() != parent:
                return
            if due >= expiry:
                addresses, expiry = resolve(host), due + int(ttl)
            threads.submit(request, choices.choice(addresses or [""]), int(port), path, len(addresses))
            due += 1 / int(rate) / len(paths)
            time.sleep(max(0, due - time.monotonic()))


if __name__ == "__main__":
    main(*sys.argv[1:])
