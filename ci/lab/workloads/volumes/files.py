"""files.py [NODE]: a web server that stores each key as a file. With NODE, it is ready only there, but accepts writes anywhere."""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from socketserver import TCPServer

WRITES = Path("/data/writes")
NODE = os.environ["NODE"]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        key = Path(self.path).name
        (WRITES / key).write_text(key)
        self.answer(200, NODE)

    def do_GET(self) -> None:
        if self.path == "/ready":
            self.answer(200 if sys.argv[1:] in ([], [NODE]) else 503, NODE)
        else:
            self.answer(200, "\n".join(file.read_text() for file in WRITES.iterdir()))

    def answer(self, code: int, text: str) -> None:
        self.send_response_only(code)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


class Server(ThreadingHTTPServer):
    def server_bind(self) -> None:
        """Skips the DNS lookup of the base class, which would add to the pause."""
        TCPServer.server_bind(self)


if __name__ == "__main__":
    WRITES.mkdir(exist_ok=True)
    Server(("", 8080), Handler).serve_forever()
