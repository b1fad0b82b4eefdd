"""Adds to the simulated cloud at the given address: Google's check of logins, and a second region of OpenStack."""

import base64
import http.client
import http.server
import json
import pathlib
import sys
import urllib.parse


def is_accepted(form):
    """Whether the file `accepted` has the ID of the key, or the token."""
    proof = form.get("refresh_token") or form.get("subject_token")
    if "assertion" in form:
        proof = json.loads(base64.urlsafe_b64decode(form["assertion"].split(".")[0] + "=="))["kid"]
    return proof in pathlib.Path("accepted").read_text().split()


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.path == "/token":
            if is_accepted(dict(urllib.parse.parse_qsl(body.decode()))):
                return 200, {"access_token": "token-of-the-test"}, ""
            return 400, {"error": "invalid_grant"}, ""
        cloud = http.client.HTTPConnection(sys.argv[1])
        cloud.request(self.command, self.path, body, dict(self.headers))
        response = cloud.getresponse()
        content = json.load(response)
        for service in content.get("catalog", []):
            service["endpoints"] += [dict(it, region_id="RegionTwo") for it in service["endpoints"]]
        return response.status, content, response.getheader("x-subject-token", "")

    def do_GET(self):
        status, content, token = self.answer()
        self.send_response(status)
        self.send_header("x-subject-token", token)
        self.end_headers()
        self.wfile.write(json.dumps(content).encode())

    do_POST = do_GET


server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print("listening", server.server_port, flush=True)
server.serve_forever()
