"""Opens 20 connections a second to a Service until SIGTERM, and tells which of them arrive at one pod.

    arrivals.py ADDRESS PROCESS

PROCESS is a process of that pod, which must get no other connections. A line of the output has the time in
milliseconds, and `there`, `elsewhere` or `failed`.
"""

import socket
import sys
import time


def accepted(process: str) -> int:
    """The number of connections that the network namespace of the process has accepted."""
    with open(f"/proc/{process}/net/snmp", encoding="ascii") as file:
        names, values = (line.split() for line in file if line.startswith("Tcp:"))
    return int(values[names.index("PassiveOpens")])


while True:
    begun, before = time.time(), accepted(sys.argv[2])
    try:
        with socket.create_connection((sys.argv[1], 80), timeout=3) as connection:
            connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
            answered = connection.recv(100).startswith(b"HTTP/1.1 200")
    except OSError:
        answered = False
    result = "failed" if not answered else "there" if accepted(sys.argv[2]) > before else "elsewhere"
    print(f"{begun * 1000:.0f} {result}", flush=True)
    time.sleep(0.05)
