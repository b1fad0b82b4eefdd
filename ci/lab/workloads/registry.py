"""A private image registry that serves one image under every name and tag below /v2/cache/.

Usage: registry.py ADDRESS PORT IMAGE.tar DIRECTORY. The directory has `ca.pem`, `key.pem`, and `accepted` with the
USERNAME:PASSWORD for which it issues tokens.
"""

import base64
import hashlib
import json
import ssl
import sys
import tarfile
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ADDRESS, PORT, IMAGE, DIRECTORY = sys.argv[1], int(sys.argv[2]), sys.argv[3], Path(sys.argv[4])
OCI = "application/vnd.oci.image"
BLOBS: dict[str, bytes] = {}


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def member(name: str) -> bytes:
    with tarfile.open(IMAGE) as archive:
        file = archive.extractfile(name)
        assert file, name
        return file.read()


def add_blob(name: str, kind: str) -> dict[str, object]:
    content = member(name)
    BLOBS[digest(content)] = content
    return {"mediaType": f"{OCI}.{kind}", "digest": digest(content), "size": len(content)}


SAVED = json.loads(member("manifest.json"))[0]
MANIFEST = json.dumps({
    "schemaVersion": 2,
    "mediaType": f"{OCI}.manifest.v1+json",
    "config": add_blob(SAVED["Config"], "config.v1+json"),
    "layers": [add_blob(name, "layer.v1.tar") for name in SAVED["Layers"]],
}).encode()


class Registry(BaseHTTPRequestHandler):
    def respond(self, status: int, body: bytes = b"", kind: str = "application/json") -> None:
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Docker-Content-Digest", digest(body))
        if status == 401:
            self.send_header("WWW-Authenticate", f'Bearer realm="https://{ADDRESS}:{PORT}/token",service="lab"')
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_GET(self) -> None:
        login = (DIRECTORY / "accepted").read_bytes().strip()
        path, given = self.path.split("?")[0], self.headers.get("Authorization")
        if path == "/token" and given == "Basic " + base64.b64encode(login).decode():
            self.respond(200, json.dumps({"token": digest(login)}).encode())
        elif given != "Bearer " + digest(login):
            self.respond(401)
        elif not path.startswith("/v2/cache/") or path.count("/v2/") > 1:
            self.respond(404)
        elif "/manifests/" in path:
            self.respond(200, MANIFEST, f"{OCI}.manifest.v1+json")
        else:
            self.respond(200, BLOBS[path.rsplit("/", 1)[1]], "application/octet-stream")

    do_HEAD = do_GET

    def do_POST(self) -> None:
        """Without OAuth, containerd requests the token with GET."""
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.respond(404)


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(DIRECTORY / "ca.pem", DIRECTORY / "key.pem")
server = ThreadingHTTPServer((ADDRESS, PORT), Registry)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
