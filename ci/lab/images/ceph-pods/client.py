#!/usr/bin/env python3
"""A client of Ceph: `client.py write LOG` writes objects until it is ended, `client.py verify LOG` reads them all.

The log has a line for each write that Ceph acknowledged: the object's number, and the time in milliseconds. The
writer also reads an earlier object after each write, and notes in LOG.wrong what it does not find as it was written.
"""

import hashlib
import random
import sys
import time
from pathlib import Path

import rados

POOL = "replicated"


def content(number: int) -> bytes:
    return hashlib.shake_128(str(number).encode()).digest(16384)


def intact(pool: rados.Ioctx, number: int) -> bool:
    try:
        return bool(pool.read(str(number), 32768) == content(number))
    except rados.ObjectNotFound:
        return False


def acknowledged(log: Path) -> list[int]:
    lines = log.read_text().split("\n")[:-1] if log.exists() else []
    return [int(line.split()[0]) for line in lines]


def write(pool: rados.Ioctx, log: Path) -> None:
    number = len(acknowledged(log))
    with log.open("a", buffering=1) as lines, open(f"{log}.wrong", "a", buffering=1) as wrong:
        while True:
            pool.write_full(str(number), content(number))
            lines.write(f"{number} {time.time_ns() // 1_000_000}\n")
            earlier = random.randint(0, number)
            if not intact(pool, earlier):
                wrong.write(f"{earlier}\n")
            number += 1
            time.sleep(0.5)


def verify(pool: rados.Ioctx, log: Path) -> bool:
    numbers = acknowledged(log)
    lost = {number for number in numbers if not intact(pool, number)} | set(acknowledged(Path(f"{log}.wrong")))
    print(f"{len(numbers)} acknowledged writes, {len(lost)} lost")
    return bool(numbers) and not lost


def main() -> None:
    action, log = sys.argv[1], Path(sys.argv[2])
    with rados.Rados(conffile="/etc/lab/config") as cluster, cluster.open_ioctx(POOL) as pool:
        if action == "write":
            write(pool, log)
        sys.exit(0 if verify(pool, log) else 1)


if __name__ == "__main__":
    main()
