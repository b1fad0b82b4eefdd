"""A client of the lab's PostgreSQL that keeps a log of its writes, and the checks of such logs.

    writes.py write ADDRESS RATE PATIENCE   inserts RATE rows a second until SIGTERM, and prints the log
    writes.py pause LOG                     prints the longest time without an acknowledged write, in seconds
    writes.py verify ADDRESS LOG...         fails if an acknowledged row is missing, or two primaries acknowledged rows

A connection is kept until an error. A new one has one second to open, and a write has PATIENCE seconds. The password is
in PGPASSWORD. A line of the log has the times of its beginning and end in milliseconds, and then one of:
`ok KEY TIMELINE`, `failed REASON`, `begin` and `end`. Each promotion gives PostgreSQL a higher timeline.
"""

import select
import signal
import socket
import sys
import threading
import time
import uuid
from typing import Any, NamedTuple

import psycopg2
from psycopg2.extensions import POLL_OK, POLL_READ

CONNECT_SECONDS = 1.0
LOGIN_SECONDS = 3.0
# The writes of one connection follow each other, so a high rate needs several.
RATE_OF_CONNECTION = 10
INSERT = "INSERT INTO writes VALUES (%s) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"


class Acknowledged(NamedTuple):
    begun: int
    ended: int
    key: str
    timeline: int


def log(begun: float, text: str) -> None:
    sys.stdout.write(f"{begun * 1000:.0f} {time.time() * 1000:.0f} {text}\n")
    sys.stdout.flush()


def finish(connection: Any, seconds: float) -> None:
    """Waits for what the connection is doing."""
    deadline = time.monotonic() + seconds
    while (state := connection.poll()) != POLL_OK:
        sockets = ([connection], []) if state == POLL_READ else ([], [connection])
        if not any(select.select(*sockets, [], max(0, deadline - time.monotonic()))):
            raise socket.timeout("no answer")


def connect(address: str) -> Any:
    connection = psycopg2.connect(host=address, user="app", dbname="app", gssencmode="disable", async_=True)
    try:
        if not select.select([], [connection], [], CONNECT_SECONDS)[1]:
            raise socket.timeout("no connection")
        finish(connection, LOGIN_SECONDS)
    except BaseException:
        connection.close()
        raise
    return connection


def keep_writing(address: str, interval: float, patience: float, stop: threading.Event) -> None:
    connection, due = None, time.time()
    while not stop.wait(max(0, due - time.time())):
        begun, key = time.time(), uuid.uuid4().hex
        # Writes that are late are made up for, but not those of a whole outage.
        due = max(due, begun - 1) + interval
        try:
            connection = connection or connect(address)
            cursor = connection.cursor()
            cursor.execute(INSERT, [key])
            finish(connection, patience)
            log(begun, f"ok {key} {int(cursor.fetchone()[0], 16)}")
        except (psycopg2.Error, OSError) as error:
            log(begun, f"failed {' '.join(str(error).split())}")
            if connection:
                connection.close()
            connection, due = None, time.time() + 0.25


def write(address: str, rate: int, patience: float) -> None:
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    count = -(-rate // RATE_OF_CONNECTION)
    threads = [threading.Thread(target=keep_writing, args=(address, count / rate, patience, stop)) for _ in range(count)]
    log(time.time(), "begin")
    for thread in threads:
        thread.start()
        time.sleep(1 / rate)
    stop.wait()
    log(time.time(), "end")
    for thread in threads:
        thread.join()


def lines(path: str) -> list[list[str]]:
    with open(path, encoding="utf-8") as file:
        return [line.split() for line in file]


def pause(path: str) -> float:
    """An outage that lasts until the end counts, too."""
    log_lines = lines(path)
    if not any(line[2] == "end" for line in log_lines):
        sys.exit(f"{path}: the client ended too early")
    times = sorted(int(line[1]) for line in log_lines if line[2] != "failed")
    return max(times[index] - times[index - 1] for index in range(1, len(times))) / 1000


def overtaken(rows: list[Acknowledged]) -> list[Acknowledged]:
    """The writes that a primary accepted and acknowledged after a later primary had acknowledged one."""
    first = {timeline: min(row.ended for row in rows if row.timeline == timeline) for timeline in {r.timeline for r in rows}}
    return [row for row in rows if any(later > row.timeline and at < row.begun for later, at in first.items())]


def verify(address: str, paths: list[str]) -> bool:
    rows: list[Acknowledged] = []
    for path in paths:
        found = [Acknowledged(int(w[0]), int(w[1]), w[3], int(w[4])) for w in lines(path) if w[2] == "ok"]
        if not found:
            sys.exit(f"{path}: no write was acknowledged")
        rows += found
    connection = connect(address)
    cursor = connection.cursor()
    cursor.execute("SELECT key FROM writes")
    finish(connection, 60)
    stored = {key for (key,) in cursor}
    lost, late = [row for row in rows if row.key not in stored], overtaken(rows)
    print(f"{len(lost)} of {len(rows)} acknowledged rows lost, {len(late)} acknowledged by a former primary")
    return not lost and not late


if __name__ == "__main__":
    if sys.argv[1] == "write":
        write(sys.argv[2], int(sys.argv[3]), float(sys.argv[4]))
    elif sys.argv[1] == "pause":
        print(f"{pause(sys.argv[2]):.1f}")
    else:
        sys.exit(not verify(sys.argv[2], sys.argv[3:]))
