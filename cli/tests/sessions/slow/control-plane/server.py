"""Stands in for etcd's gateway and the API server, on the Unix socket `api.sock`."""

import base64
import hashlib
import json
import ssl
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingUnixStreamServer

DATABASE = bytes(4096)
SNAPSHOT = base64.b64encode(DATABASE + hashlib.sha256(DATABASE).digest()).decode()
MEMBERS = [{"ID": "1", "name": "shop-own-1", "peerURLs": ["https://10.88.0.1:2380"]}]
EMPTY_LIST = {"metadata": {}, "items": []}
RESPONSES = {
    "/v3/maintenance/status": {"header": {"member_id": "1", "revision": "5"}, "leader": "1"},
    "/v3/maintenance/snapshot": {"result": {"blob": SNAPSHOT}},
    "/v3/cluster/member/list": {"members": MEMBERS},
    "/version": {"major": "1", "minor": "35"},
}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = json.dumps(RESPONSES.get(self.path, EMPTY_LIST)).encode() + b"\n"
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("pki/server.crt", "pki/key")
ThreadingUnixStreamServer.request_queue_size = 64
server = ThreadingUnixStreamServer("api.sock", Handler)
server.socket = tls.wrap_socket(server.socket, server_side=True)
print("listening", flush=True)
server.serve_forever()
