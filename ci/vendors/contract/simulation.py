"""What is the same for all simulated clouds: their arguments, the way in for faults, and a key.

Knows no vendor and no vendor's client. Whoever imports it reaches only this machine: a client that
looks for another address ends the program.
"""

import json
import os
import sys
import urllib.request

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAABAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhscHR4f contract"
KEY_MD5 = "0f:a2:0a:d7:38:3e:65:45:08:6b:63:84:1c:ff:dc:ba"


def is_here(host):
    """Whether a host, as sockets and look-ups have it, is this machine."""
    host = host.decode() if isinstance(host, bytes) else host
    return host in (None, "", "localhost", "::1") or host.startswith("127.")


def stay_here(event, found):
    """Sees each connection and look-up of the program before it is made."""
    if event == "socket.getaddrinfo":
        host = found[0]
    elif event in ("socket.connect", "socket.sendto") and isinstance(found[1], tuple):
        host = found[1][0]
    else:
        return
    if not is_here(host):
        print(f"{event}: the client looks for {host}, not for the simulation", file=sys.stderr)
        sys.stderr.flush()
        os._exit(1)  # An exception could be taken for a network that is down.


sys.addaudithook(stay_here)


def arguments():
    """The client's endpoint, the simulation's address, and whether a proxy judges what is sent."""
    given = sys.argv[1:]
    judged = "--judged" in given
    endpoint, address = [one for one in given if one != "--judged"]
    return endpoint, address, judged


class Simulation:
    """What only a simulated cloud has."""

    def __init__(self, address):
        self.address = address

    def ask(self, method, path, body=None):
        data = json.dumps(body).encode() if body is not None else None
        request = urllib.request.Request(self.address + "/_quorate/" + path, data, method=method)
        with urllib.request.urlopen(request) as answer:
            text = answer.read()
            return json.loads(text) if text else None

    def things(self):
        return self.ask("GET", "things")["things"]

    def fault(self, **fault):
        return self.ask("POST", "faults", {"faults": [fault]})["ids"][0]

    def calm(self):
        self.ask("DELETE", "faults")
