"""The clients of the workloads. A log has one line for each acknowledged write: its time in milliseconds, its key, and the answer.

clients.py write WORKLOAD ADDRESS          writes until it is terminated, and prints the log
clients.py verify WORKLOAD ADDRESS <LOG    fails unless the workload has every key of the log
"""

import base64
import json
import sys
import time
from contextlib import closing
from http.client import HTTPConnection, HTTPException
from typing import Any, Optional

import psycopg2

INTERVAL_SECONDS, WRITE_SECONDS, READ_SECONDS = 0.2, 1, 20


def request(address: str, path: str, body: Optional[str], timeout: int) -> str:
    with closing(HTTPConnection(address, timeout=timeout)) as connection:
        connection.request("GET" if body is None else "POST", path, body)
        response = connection.getresponse()
        if response.status != 200:
            raise HTTPException(response.status)
        return response.read().decode()


def etcd(address: str, verb: str, timeout: int, **fields: str) -> Any:
    body = json.dumps({name: base64.b64encode(value.encode()).decode() for name, value in fields.items()})
    return json.loads(request(f"{address}:2379", f"/v3/kv/{verb}", body, timeout))


def query(address: str, statement: str, *values: str) -> set[str]:
    with closing(psycopg2.connect(host=address, user="postgres", sslmode="disable", gssencmode="disable", connect_timeout=2,
                                  tcp_user_timeout=2000, keepalives_idle=1, keepalives_interval=1)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement, values)
        return {row[0] for row in cursor}


def write(workload: str, address: str, key: str) -> str:
    if workload == "kv":
        return etcd(address, "put", WRITE_SECONDS, key=key, value=key)["header"]["revision"]
    if workload == "postgres":
        return query(address, "INSERT INTO writes VALUES (%s) RETURNING host(inet_server_addr())", key).pop()
    return request(f"{address}:8080", f"/{key}", "", WRITE_SECONDS)


def stored_keys(workload: str, address: str) -> set[str]:
    if workload == "kv":
        pairs = etcd(address, "range", READ_SECONDS, key="\0", range_end="\0").get("kvs", [])
        return {base64.b64decode(pair["key"]).decode() for pair in pairs}
    if workload == "postgres":
        return query(address, "SELECT key FROM writes")
    return set(request(f"{address}:8080", "/", None, READ_SECONDS).split())


def keep_writing(workload: str, address: str) -> None:
    while True:
        key = str(time.time_ns())
        try:
            answer = write(workload, address, key)
            print(time.time_ns() // 1_000_000, key, answer, flush=True)
        except (OSError, HTTPException, psycopg2.Error) as error:
            print(time.time_ns() // 1_000_000, workload, repr(error), file=sys.stderr)
        time.sleep(INTERVAL_SECONDS)


def verify(workload: str, address: str) -> None:
    acknowledged = {line.split()[1] for line in sys.stdin}
    if not acknowledged:
        sys.exit(f"{workload} has acknowledged no write.")
    lost = acknowledged - stored_keys(workload, address)
    if lost:
        sys.exit(f"{workload} at {address} has lost {len(lost)} of {len(acknowledged)} writes, from {min(lost)} to {max(lost)}.")
    print(len(acknowledged))


if __name__ == "__main__":
    {"write": keep_writing, "verify": verify}[sys.argv[1]](*sys.argv[2:])
