"""An HTTP and SOCKS5 proxy on loopback that forwards every connection to one port."""

import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Iterator


@contextlib.contextmanager
def proxy_to(port: int, protocols: set[str]) -> Iterator[str]:
    """Yields its address, and notes the protocols that clients use."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            client = self.request
            if client.recv(4096).startswith(b"CONNECT "):
                protocols.add("http")
                client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
            else:
                protocols.add("socks5")
                client.sendall(b"\x05\x00")
                client.recv(4096)
                client.sendall(b"\x05\x00\x00\x01" + bytes(6))
            with socket.create_connection(("127.0.0.1", port)) as server, contextlib.suppress(ConnectionError):
                other = {client: server, server: client}
                while data := (sender := select.select(list(other), [], [])[0][0]).recv(65536):
                    other[sender].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{proxy.server_address[1]}"
        proxy.shutdown()
