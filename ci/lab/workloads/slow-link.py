#!/usr/bin/env python3
"""A slow link between two new TUN interfaces, which disappear when the process ends.

    slow-link.py INTERFACE INTERFACE MBIT_PER_SECOND ROUND_TRIP_MS

Each direction has this rate, half of the round trip, and a queue that drops packets when it is full. Unlike netem,
it needs no kernel module.
"""

import contextlib
import fcntl
import os
import select
import struct
import sys
import time
from collections import deque

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
QUEUE_S = 0.2
LONGEST_RUN_S = 3 * 3600


def create_interface(name: str) -> int:
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
    return device


class Direction:
    def __init__(self, target: int, bits_per_second: float, delay_s: float) -> None:
        self.target, self.bits_per_second, self.delay_s = target, bits_per_second, delay_s
        self.busy_until = 0.0
        self.packets: deque[tuple[float, bytes]] = deque()

    def accept(self, packet: bytes) -> None:
        now = time.monotonic()
        if self.busy_until - now <= QUEUE_S:
            self.busy_until = max(self.busy_until, now) + 8 * len(packet) / self.bits_per_second
            self.packets.append((self.busy_until + self.delay_s, packet))

    def deliver(self) -> float:
        """Delivers the packets that are due, and returns the time of the next one."""
        while self.packets and self.packets[0][0] <= time.monotonic():
            # An interface that is not up yet refuses packets.
            with contextlib.suppress(OSError):
                os.write(self.target, self.packets.popleft()[1])
        return self.packets[0][0] if self.packets else float("inf")


def main(first: str, second: str, mbit_per_second: str, round_trip_ms: str) -> None:
    one, other = create_interface(first), create_interface(second)
    limits = float(mbit_per_second) * 1e6, float(round_trip_ms) / 2000
    directions = {one: Direction(other, *limits), other: Direction(one, *limits)}
    end = time.monotonic() + LONGEST_RUN_S
    while time.monotonic() < end:
        due = min(end, *(direction.deliver() for direction in directions.values()))
        for source in select.select(list(directions), [], [], max(0, due - time.monotonic()))[0]:
            directions[source].accept(os.read(source, 65536))


if __name__ == "__main__":
    main(*sys.argv[1:])
