#!/usr/bin/env python3
"""Watches witnesses until SIGTERM, and prints the time and the names of those that are down whenever that changes.

    witnesses.py NAME=PID...

PID is a process of the witness's machine. A witness is up if its mesh interface has a carrier and its failover agent listens.
"""

import re
import sys
import time
from pathlib import Path

INTERVAL_S = 0.03
LONGEST_RUN_S = 3600
# A socket that listens on port 7445 of an address in 10.88.0.0/16.
LISTENER = re.compile(rb"580A:1D15 00000000:0000 0A")


def is_up(pid: str) -> bool:
    try:
        has_mesh = Path(f"/proc/{pid}/root/sys/class/net/quorate0/carrier").read_text() == "1\n"
    except OSError:
        return False
    # Listeners come first. A small buffer keeps the kernel from searching its whole table of connections.
    with open(f"/proc/{pid}/net/tcp", "rb", buffering=128) as sockets:
        return has_mesh and any(map(LISTENER.search, sockets))


def main() -> None:
    witnesses = [argument.split("=") for argument in sys.argv[1:]]
    known, end = None, time.monotonic() + LONGEST_RUN_S
    while time.monotonic() < end:
        down = [name for name, pid in witnesses if not is_up(pid)]
        if down != known:
            print(f"{time.time():.3f}", *down, flush=True)
            known = down
        time.sleep(INTERVAL_S)


if __name__ == "__main__":
    main()
