"""The cases of bench/endpoints, and their table. Exits with 1 if a goal is missed."""

import argparse
import contextlib
import itertools
import json
import os
import pathlib
import signal
import socket
import statistics
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import NamedTuple

from control_plane import ControlPlane
from stage import POD_PORT, SLICES, Stage, is_affected_pod, make_network, wait_for

CONNECTIONS_A_SECOND = 400
# A case ends when no connection has reached an affected pod, and no witness has written, for so long.
QUIET_S, LONGEST_S = 8, 90


class Result(NamedTuple):
    """The names are the heads of the table."""

    last_slice_s: float
    last_connection_s: float
    came_back: float
    pods_not_ready: float
    writes_a_pod: float
    most_requests_a_second: float


def reaches_affected_pod(service: str) -> bool:
    with socket.socket() as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.settimeout(0.5)
        try:
            client.connect((service, 80))
            return is_affected_pod(client.recv(16).decode())
        except (OSError, IndexError):  # A witness has reset the connection.
            return True


class SliceWatch(threading.Thread):
    """Sees each change of a slice, as kube-proxy and gateways do."""

    def __init__(self, stage: Stage) -> None:
        super().__init__(daemon=True)
        self.api = stage.plane.api()
        version = self.api.call("GET", f"{SLICES}?limit=1")["metadata"]["resourceVersion"]
        self.events = self.api.open("GET", f"{SLICES}?watch=1&resourceVersion={version}")
        self.last_withdrawal, self.came_back = 0.0, set[str]()
        self.start()

    def run(self) -> None:
        withdrawn = set()
        with contextlib.suppress(OSError):
            for line in self.events:
                changed = json.loads(line)["object"]
                for endpoint in changed.get("endpoints") or []:
                    address, is_ready = endpoint["addresses"][0], endpoint["conditions"]["ready"]
                    if not is_ready and address not in withdrawn:
                        withdrawn.add(address)
                        self.last_withdrawal = time.monotonic()
                    elif is_ready and address in withdrawn:
                        withdrawn.remove(address)
                        self.came_back.add(changed["metadata"]["name"])


@contextlib.contextmanager
def slowed(server: subprocess.Popen[bytes]) -> Iterator[None]:
    """The API server runs for a tenth of the time."""
    done = threading.Event()

    def interrupt() -> None:
        while not done.wait(0.05):
            os.kill(server.pid, signal.SIGSTOP)
            time.sleep(0.45)
            os.kill(server.pid, signal.SIGCONT)
    thread = threading.Thread(target=interrupt)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()


def last_connection(stage: Stage, begun: float) -> float:
    """Connects to one Service after the other. Returns when the last connection reached an affected pod."""
    last, log = begun, stage.plane.folder / "audit.log"
    read, last_write = log.stat().st_size, begun
    for count in itertools.count():
        now = time.monotonic()
        if now - max(last, last_write) > QUIET_S or now - begun > LONGEST_S:
            break
        if reaches_affected_pod(stage.service_address(count % stage.services)):
            last = now
        if count % CONNECTIONS_A_SECOND == 0:
            with log.open("rb") as file:
                file.seek(read)
                news = file.read()
            read, last_write = read + len(news), now if b'"verb":"patch"' in news else last_write
        time.sleep(max(0, now + 1 / CONNECTIONS_A_SECOND - time.monotonic()))
    return last


def play(stage: Stage, case: str) -> Result:
    services = [stage.service_address(it) for it in (0, stage.services - 1)]
    wait_for("kube-proxy uses all pods", lambda: all(
        len({reaches_affected_pod(it) for _ in range(60)}) == 2 for it in services))
    time.sleep(5)
    watch, earlier = SliceWatch(stage), len(stage.audit_log())
    with slowed(stage.server) if case == "slow" else contextlib.nullcontext():
        begun = time.monotonic()
        if case == "avoided":
            stage.avoid(stage.affected)
        else:
            stage.lose()
        last = last_connection(stage, begun)
    requests = stage.audit_log()[earlier:]
    seconds = [it["requestReceivedTimestamp"][:19] for it in requests]
    result = Result(
        last_slice_s=watch.last_withdrawal - begun, last_connection_s=last - begun, came_back=len(watch.came_back),
        pods_not_ready=len(stage.unready_pods()),
        writes_a_pod=sum(it["verb"] not in ("get", "list") for it in requests) / (stage.pods / 3),
        most_requests_a_second=max(map(seconds.count, set(seconds)), default=0))
    watch.api.connection.sock.shutdown(socket.SHUT_RDWR)
    stage.restore()
    return result


def packet_path_s(stage: Stage) -> float:
    """The other design: how long a node needs to load rules that send each Service to its remaining pods."""
    pods = ", ".join(f"{at} : 10.244.{at}.2" for at in range(6))
    chains = "".join(f"chain s{it} {{ meta l4proto tcp dnat to numgen random mod 6 map {{ {pods} }} : {POD_PORT}; }}\n"
                     for it in range(stage.services))
    jumps = ", ".join(f"{stage.service_address(it)} . 80 : goto s{it}" for it in range(stage.services))
    rules = f"""table ip other {{ {chains} chain services {{ type nat hook output priority -110;
                ip daddr . tcp dport vmap {{ {jumps} }}; }}; }}\n"""
    begun = time.monotonic()
    subprocess.run(["unshare", "--net", "nft", "--file", "-"], input=rules.encode(), check=True)
    return time.monotonic() - begun


def missed_goals(pods: int, case: str, result: Result) -> list[str]:
    limit = 5 if pods <= 900 else 10
    goals = {
        f"no connection after {limit} s": case == "slow" or result.last_connection_s <= limit,
        "no endpoint comes back": result.came_back == 0,
        "at most two writes a pod": result.writes_a_pod <= 2,
        "no healthy pod is reported as not ready": case != "avoided" or result.pods_not_ready == 0,
    }
    return [f"{pods} pods, {case}: {goal}" for goal, is_met in goals.items() if not is_met]


def main() -> int:
    parser = argparse.ArgumentParser(prog="bench/endpoints")
    parser.add_argument("programs", type=pathlib.Path, help=argparse.SUPPRESS)
    parser.add_argument("quorate", help=argparse.SUPPRESS)
    parser.add_argument("--rounds", type=int, default=3, help="the times are medians of so many; other figures are maxima")
    parser.add_argument("--pods", default="900,5000")
    parser.add_argument("--cases", default="avoided,lost,slow")
    arguments, missed = parser.parse_args(), []
    if unknown := set(arguments.cases.split(",")) - {"avoided", "lost", "slow"}:
        parser.error(f"there is no case {', '.join(unknown)}")
    make_network()
    print(f"{'pods':>5} {'case':8}", *Result._fields, sep="  ")
    for pods in map(int, arguments.pods.split(",")):
        with ControlPlane(arguments.programs, 6443) as plane:
            stage = Stage(plane, arguments.quorate, pods)
            for case in arguments.cases.split(","):
                columns = list(zip(*(play(stage, case) for _ in range(1 if case == "slow" else arguments.rounds))))
                result = Result._make([*map(statistics.median, columns[:2]), *map(max, columns[2:])])
                print(f"{stage.pods:5} {case:8}", *(f"{round(value, 2):{len(name)}}" for name, value
                                                    in zip(Result._fields, result)), sep="  ", flush=True)
                missed += missed_goals(pods, case, result)
            print(f"{stage.pods:5} rules for each node's packet path load in {packet_path_s(stage):.2f} s")
            for log in plane.folder.glob("witness-*.log"):
                for line in sorted({it for it in log.read_text().splitlines() if it.startswith("cannot")}):
                    print(f"      {log.stem}: {line[:200]}")
    print(*(f"missed: {it}" for it in missed), sep="\n")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
