"""A connection to one PostgreSQL server. The port and the credentials come from libpq's environment variables."""

import ctypes
import threading
import time
from ctypes import c_char_p, c_int, c_void_p
from typing import Any, Optional

LIBRARY = ctypes.CDLL("libpq.so.5")
CONNECTION_OK, COMMAND_OK, TUPLES_OK = 0, 1, 2
RECONNECT_SECONDS = 0.2


def function(name: str, result: Any, *arguments: Any) -> Any:
    return ctypes.CFUNCTYPE(result, *arguments)((name, LIBRARY))


connect = function("PQconnectdb", c_void_p, c_char_p)
status = function("PQstatus", c_int, c_void_p)
finish = function("PQfinish", None, c_void_p)
error_message = function("PQerrorMessage", c_char_p, c_void_p)
execute = function("PQexec", c_void_p, c_void_p, c_char_p)
result_status = function("PQresultStatus", c_int, c_void_p)
row_count = function("PQntuples", c_int, c_void_p)
value = function("PQgetvalue", c_char_p, c_void_p, c_int, c_int)
clear = function("PQclear", None, c_void_p)


class DatabaseError(Exception):
    """The server refused a statement or is unreachable."""


class Server:
    """Keeps its session open, as a connection pool does. Threads take turns."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.lock = threading.Lock()
        self.connection: Optional[int] = None
        self.next_attempt = 0.0

    def query(self, statement: str) -> list[str]:
        """Returns the first column. The statement is repeated once if the session has ended."""
        with self.lock:
            for _ in range(2):
                if status(self.connection) != CONNECTION_OK:
                    self.reconnect()
                result = execute(self.connection, statement.encode())
                try:
                    if result_status(result) in (COMMAND_OK, TUPLES_OK):
                        return [value(result, row, 0).decode() for row in range(row_count(result))]
                finally:
                    clear(result)
                if status(self.connection) == CONNECTION_OK:
                    break
            raise self.error()

    def reconnect(self) -> None:
        if time.monotonic() < self.next_attempt:
            raise self.error()
        finish(self.connection)
        self.connection = connect(f"host={self.host} connect_timeout=3 gssencmode=disable".encode())
        if status(self.connection) != CONNECTION_OK:
            self.next_attempt = time.monotonic() + RECONNECT_SECONDS
            raise self.error()

    def error(self) -> DatabaseError:
        return DatabaseError(" ".join(error_message(self.connection).decode(errors="replace").split()))
