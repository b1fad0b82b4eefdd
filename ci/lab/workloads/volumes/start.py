"""start.py FILES MEGABYTES REQUIRED COMMAND...: reports the state of the volume at /data, and then runs the command.

With $FIRST_START, it fills an empty volume. Otherwise, the volume must have its whole tree and the application's file REQUIRED.
The report goes to $WITNESS, outside the cluster, so that it outlasts the pod, its volume and its node.
"""

import os
import socket
import sys
import time
from pathlib import Path

import tree

DATA = Path("/data")
TREE, INVENTORY = DATA / "tree", DATA / "inventory"


def volume_state(required: str) -> str:
    if not any(DATA.iterdir()):
        return "empty"
    try:
        complete = (DATA / required).exists() and tree.inventory(TREE) == INVENTORY.read_text()
    except OSError:
        complete = False
    return "complete" if complete else "partial"


def report(state: str) -> None:
    """Waits for the witness, so that no start goes unrecorded."""
    host, port = os.environ["WITNESS"].split(":")
    line = f"{time.time_ns() // 1_000_000} {socket.gethostname()} {os.environ['NODE']} {state}\n"
    while True:
        try:
            with socket.create_connection((host, int(port)), timeout=2) as witness:
                witness.sendall(line.encode())
            return
        except OSError as error:
            print(f"The witness is unreachable: {error}", flush=True)
            time.sleep(1)


def main() -> None:
    files, megabytes, required, *command = sys.argv[1:]
    state = volume_state(required)
    if state == "empty" and "FIRST_START" in os.environ:
        tree.create(TREE, int(files), int(megabytes) * 1_000_000)
        INVENTORY.write_text(tree.inventory(TREE))
        state = "new"
    report(state)
    if state not in ("new", "complete"):
        sys.exit(f"The volume is {state}.")
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
