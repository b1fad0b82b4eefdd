"""Sends requests to the shop until SIGTERM: `shoppers.py OLD_NODE PORT ADDRESS...`.

Each second it starts 80 reads and 20 writes on new connections, however slow the responses are, and repeats none.
Two more clients keep their connections alive. A probe writes directly to $OLD_DATABASE and $NEW_DATABASE in turn.
Each result is a line: kind, start, end, the side that served it or `failed`, and a detail.
"""

import itertools
import os
import random
import signal
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Optional

from libpq import DatabaseError, Server

RATE, TIMEOUT_SECONDS = 100, 5
OLD_NODE, PORT, *ADDRESSES = sys.argv[1:]
STOP = threading.Event()
ORDERS = itertools.count(time.time_ns() // 1000)


def record(kind: str, start: float, side: str, detail: object) -> None:
    os.write(1, f"{kind} {start:.3f} {time.time():.3f} {side} {detail}\n".encode())


def open_connection() -> socket.socket:
    return socket.create_connection((random.choice(ADDRESSES), int(PORT)), TIMEOUT_SECONDS)


def send(connection: socket.socket, request: str) -> str:
    """Returns the side that served the request."""
    connection.sendall(f"{request} HTTP/1.1\r\nHost: shop.example.com\r\n\r\n".encode())
    response = body = b""
    while not body.endswith(b"\n"):
        received = connection.recv(4096)
        if not received:
            raise OSError("The connection was closed.")
        response += received
        body = response.partition(b"\r\n\r\n")[2]
    text = " ".join(body.decode(errors="replace").split())
    if not response.startswith(b"HTTP/1.1 200 "):
        raise OSError(text)
    return "old" if text == OLD_NODE else "new"


def visit(kind: str) -> None:
    start, order = time.time(), next(ORDERS)
    try:
        with open_connection() as connection:
            record(kind, start, send(connection, f"PUT /orders/{order}" if kind == "write" else "GET /orders"), order)
    except OSError as error:
        record(kind, start, "failed", error)


def keep_alive() -> None:
    connection: Optional[socket.socket] = None
    while not STOP.wait(0.25):
        start = time.time()
        try:
            connection = connection or open_connection()
            record("kept", start, send(connection, "GET /orders"), "-")
        except OSError as error:
            record("kept", start, "failed", error)
            connection = None


def probe() -> None:
    """Records the timeline of each write that a server accepts. It overrides a mere read-only default."""
    servers = {side: Server(os.environ[f"{side.upper()}_DATABASE"]) for side in ("old", "new")}
    while not STOP.wait(0.1):
        for side, server in servers.items():
            start, order = time.time(), next(ORDERS)
            try:
                [timeline] = server.query(f"SET TRANSACTION READ WRITE; INSERT INTO orders VALUES ({order}) "
                                          "RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)")
                record("probe", start, side, f"{order} {timeline}")
            except DatabaseError as error:
                record("probe", start, "failed", f"{side} {error}")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: STOP.set())
    with ThreadPoolExecutor(RATE * TIMEOUT_SECONDS) as pool:
        clients = [pool.submit(client) for client in (probe, keep_alive, keep_alive)]
        start = time.monotonic()
        for number in itertools.takewhile(lambda _: not STOP.is_set(), itertools.count()):
            time.sleep(max(0, start + number / RATE - time.monotonic()))
            pool.submit(visit, "read" if number % 5 else "write")
    for finished in clients:
        finished.result()


if __name__ == "__main__":
    main()
