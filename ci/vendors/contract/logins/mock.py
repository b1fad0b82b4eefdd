"""The token services of four vendors, and their APIs as far as the first request.

Each token spells out how it was obtained, such as `user:alice>deployer`. The APIs note it and refuse the request.
"""

import base64
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qsl, urlsplit

Answer = tuple[int, Any]
REFUSED: Answer = (401, {})
FAR = "2099-01-01T00:00:00Z"


class Request(BaseHTTPRequestHandler):
    server: "Mock"

    def log_message(self, *_: Any) -> None:
        pass

    def do_GET(self) -> None:
        self.text = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
        url = urlsplit(self.path)
        self.fields = dict(parse_qsl(url.query) + parse_qsl(self.text))
        self.proof = self.headers.get("authorization", "").removeprefix("Bearer ")
        answers = (vendor(url.path) for vendor in (self.aws, self.google, self.azure, self.openstack))
        status, body = next(filter(None, answers), (404, {}))
        data = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        self.send_header("content-type", "text/xml" if isinstance(body, str) else "application/json")
        self.send_header("content-length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_GET

    def note(self, identity: str) -> Answer:
        self.server.seen.add(identity)
        return REFUSED

    def aws(self, path: str) -> "Answer | None":
        if path == "/federation/credentials":
            key = f"sso-{self.fields['account_id']}-{self.fields['role_name']}"
            keys = {"accessKeyId": key, "secretAccessKey": "s", "sessionToken": "t", "expiration": 4070908800000}
            return 200, {"roleCredentials": keys}
        signed = re.search("Credential=([^/]+)", self.proof)
        signer, action = signed[1] if signed else self.fields.get("WebIdentityToken"), self.fields.get("Action", "")
        if not action.startswith("AssumeRole"):
            return self.note(signer) if signer else None
        key = f"{signer}-as-{self.fields['RoleArn'].rsplit('/')[-1]}"
        credentials = (
            f"<Credentials><AccessKeyId>{key}</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
            f"<SessionToken>t</SessionToken><Expiration>{FAR}</Expiration></Credentials>"
        )
        return 200, f"<{action}Response><{action}Result>{credentials}</{action}Result></{action}Response>"

    def google(self, path: str) -> "Answer | None":
        if path == "/job":
            return 200, {"value": f"job-{self.proof}-{self.fields['audience']}"}
        if account := re.search("([^/@]+)@[^/]*:generateAccessToken$", path):
            delegates = json.loads(self.text).get("delegates") or []
            return 200, {"accessToken": ">".join([self.proof, *delegates, account[1]]), "expireTime": FAR}
        if project := re.match("/compute/v1/projects/([^/]+)", path):
            return self.note(f"{self.proof} in {project[1]}, quota {self.headers.get('x-goog-user-project')}")
        if path != "/token":
            return None
        if "assertion" in self.fields:
            token = json.loads(base64.urlsafe_b64decode(self.fields["assertion"].split(".")[1] + "=="))["iss"]
        elif "subject_token" in self.fields:
            token = f"federated:{self.fields['subject_token']}"
        else:
            token = f"user:{self.fields['refresh_token']}"
        return 200, {"access_token": token, "expires_in": 3600}

    def azure(self, path: str) -> "Answer | None":
        tenant = path.split("/")[1]
        if tenant == "subscriptions":
            return self.note(self.proof)
        if path.endswith("/openid-configuration"):
            base = f"https://login.microsoftonline.com/{tenant}"
            endpoints = {f"{name}_endpoint": f"{base}/oauth2/v2.0/{name}" for name in ("token", "authorization")}
            return 200, {"issuer": f"{base}/v2.0", **endpoints}
        if "/common/userrealm/" in path:
            return 200, {"account_type": "Managed"}
        if not path.endswith("/oauth2/v2.0/token"):
            return None
        proofs = (self.fields.get(name) for name in ("client_secret", "client_assertion", "username"))
        token = f"{tenant}:{self.fields['client_id']}:{next(filter(None, proofs))}"
        answer = {"access_token": token, "token_type": "Bearer", "expires_in": 3600}
        if "username" in self.fields:
            claims = {"iss": tenant, "sub": "1", "aud": "client", "preferred_username": self.fields["username"]}
            answer["id_token"] = f"e30.{base64.urlsafe_b64encode(json.dumps(claims).encode()).decode()}."
        return 200, answer

    def openstack(self, path: str) -> "Answer | None":
        if path.rstrip("/") == "/v3":
            links = [{"rel": "self", "href": f"{self.server.url}/v3/"}]
            return 200, {"version": {"id": "v3.14", "status": "stable", "links": links}}
        if path != "/v3/auth/tokens":
            return None
        return self.note(json.dumps(json.loads(self.text)["auth"], sort_keys=True).replace('"', ""))


class Mock(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen: set[str] = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()
