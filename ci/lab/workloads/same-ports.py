#!/usr/bin/env python3
"""Opens connections to a Service that only wait, and runs a command that loses some of its pods.

    same-ports.py HOST COMMAND...

Each connection that is reset is opened again from the same port, and has to reach a pod within five seconds.
"""

import asyncio
import contextlib
import subprocess
import sys

# Below the ports that the kernel gives out.
PORTS = range(21000, 21030)
RESET_S = 10
CONNECT_S = 5

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


async def connect(host: str, port: int) -> Connection:
    return await asyncio.wait_for(asyncio.open_connection(host, 80, local_addr=("0.0.0.0", port)), CONNECT_S)


async def fate(host: str, port: int, connection: Connection) -> str:
    with contextlib.suppress(ConnectionResetError):
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(connection[0].read(), RESET_S)
        return "kept"
    with contextlib.suppress(ConnectionResetError):
        await connection[1].wait_closed()
    try:
        await connect(host, port)
    except asyncio.TimeoutError:
        return "stuck"
    return "opened"


async def main(host: str, *command: str) -> bool:
    connections = {port: await connect(host, port) for port in PORTS}
    subprocess.run(command, check=True)
    fates = await asyncio.gather(*(fate(host, port, connection) for port, connection in connections.items()))
    opened, stuck = fates.count("opened"), fates.count("stuck")
    print(f"{opened} of {opened + stuck} were opened again")
    return opened > 0 and stuck == 0


if __name__ == "__main__":
    sys.exit(not asyncio.run(main(*sys.argv[1:])))
