#!/usr/bin/env python3
"""Opens connections to the Service of the API that only wait, as watches do, and runs a command that loses a server.

    watchers.py COMMAND...

Five seconds later some have to be reset, and all others have to work.
"""

import select
import socket
import subprocess
import sys
import time

connections = [socket.create_connection(("10.96.0.1", 443), timeout=3) for _ in range(30)]
subprocess.run(sys.argv[1:], check=True)
time.sleep(5)
ended = select.select(connections, [], [], 0)[0]
for connection in set(connections) - set(ended):
    connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
    assert connection.recv(4) == b"HTTP"
print(f"{len(ended)} of {len(connections)} were reset")
sys.exit(not 0 < len(ended) < len(connections))
