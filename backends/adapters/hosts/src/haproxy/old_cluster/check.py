"""Runs the scripts of a load balancer with the real HAProxy, in a temporary directory and on loopback.

The arguments are a reserved loopback address, and two configurations: with and without the old cluster. Their listeners
are 7001 (HTTP check), 7002 (sticky), 7003 (DNS name), and 7004 (HTTPS check and PROXY protocol).
"""

import contextlib
import os
import re
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

IP, SHIFTING, DIRECT = sys.argv[1:]
SCRIPTS = Path(__file__).parents[3] / "scripts"
SECOND, THIRD = (IP.replace("127.1.", f"127.{number}.", 1) for number in (201, 202))
healthy, records, tls = {"old", "new"}, [IP, SECOND], ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)


def background(work, *arguments):
    threading.Thread(target=work, args=arguments, daemon=True).start()


def respond(peer, name):
    with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
        if stack.enter_context(peer).getsockname()[1] % 10 == 4:
            peer.recv(peer.recv(16)[-1])
            peer = stack.enter_context(tls.wrap_socket(peer, server_side=True))
        while request := peer.recv(999):
            passes = name in healthy and request.lower().startswith(b"get /up?a=%20$b http/1.1\r\n") and b"shop.test" in request
            status = f"HTTP/1.1 {200 if passes else 503} X\r\ncontent-length: 0\r\n\r\n"
            peer.sendall((name if request == b"?" else status).encode())


def serve(listener, name):
    while True:
        background(respond, listener.accept()[0], name)


def resolve(server):
    while True:
        query, client = server.recvfrom(999)
        question = query[12 : query.index(0, 12) + 5]
        found = [b"\xc0\x0c\0\1\0\1\0\0\0\1\0\4" + socket.inet_aton(it) for it in records if question[-3] == 1]
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, len(found), 0, 0, 0, 0])
        server.sendto(header + question + b"".join(found), client)


def without_waits(text):
    """Shortens the intervals of checks and lookups, and accepts the first failed check of the old cluster as final."""
    text = re.sub(r"(inter|timeout resolve|hold obsolete) \d+m?s", r"\1 300ms", text)
    return text.replace("*L[47]OK*) break", "*L[47]OK* | *L7STS*) break")


def confined(text):
    text = without_waits(text)
    text = re.sub("/etc/(quorate|needrestart)|/var/lib/quorate", sandbox, text).replace("/run/quorate-", f"{sandbox}/")
    text = re.sub(r"    bind \[::\]:.*\n", "", text).replace("bind 0.0.0.0", f"bind {IP}")
    return text.replace("/run/systemd", sandbox).replace("parse-resolv-conf", f"nameserver test {IP}:7053")


def run(script, code=0, **arguments):
    text = "".join((SCRIPTS / f"{part}.sh").read_text() for part in ("common", "haproxy_lib", "old_cluster", script))
    arguments = {f"Q_{name.upper()}": confined(value) for name, value in arguments.items()}
    variables = {**os.environ, "Q_OWNER": "test", "Q_PROXY": "balancer", **arguments}
    done = subprocess.run(["sh", "-c", confined(text)], env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == code, (script, done.returncode, done.stderr)
    return done.stdout + done.stderr


def install(config, code=0, share="0 0 0", shifted=""):
    direct = "7001 7002" if config == DIRECT else ""
    return run("install_haproxy", code, config=config, print="1", share=share, direct=direct, shifted=shifted)


def shift(share, override=""):
    return " ".join(run("set_share", share=share, override=override).split()[1:4])


def traffic(listener="http", end=""):
    return re.search(f"listener web/{listener} (.*)", run("traffic", end=end))[1]


def ask(connection):
    with contextlib.suppress(ConnectionError):
        connection.sendall(b"?")
        return connection.recv(99).decode()
    return ""


def connect(port=7001, client=1):
    return socket.create_connection((IP, port), 30, (f"127.0.0.{client}", 0))


def sides(port=7001, count=40):
    return [ask(connect(port, client + 1)) for client in range(count)]


def until(observe, expected):
    deadline = time.monotonic() + 60
    while (found := observe()) != expected:
        assert time.monotonic() < deadline, (found, expected)
        time.sleep(0.3)


def check_adding():
    install(DIRECT)
    assert "quorate apply" in run("traffic", 65, end="")
    healthy.remove("old")
    assert "wrong status 503" in install(SHIFTING, 65)
    assert set(sides()) == {"new"}
    healthy.add("old")
    install(SHIFTING)
    assert set(sides() + sides(7002)) == {"old"}


def check_shares():
    shift("5 1 30")
    before = sides(7002)
    assert set(before) == set(sides(count=100)) == {"old", "new"} and before == sides(7002)
    shift("5 2 60")
    assert ("new", "old") not in zip(before, sides(7002))
    assert shift("5 1 30") == "5 2 60"
    assert shift("1 0 0", override="yes") == shift("5 3 100") == "6 1 0"
    install(SHIFTING, share="5 3 100")
    assert set(sides()) == {"old"}
    assert "still gets 100%" in install(DIRECT, 65)


def check_health():
    healthy.remove("old")
    until(traffic, "0 1 0 1 1 0")
    shift("7 0 0")
    assert shift("1 0 0", override="yes") == "8 0 0" and set(sides()) == {"old"}
    shift("8 1 1")
    assert set(sides()) == {"new"}
    assert shift("1 0 0", override="yes") == "9 1 0" and set(sides()) == {"new"}
    shift("9 2 100")
    healthy.symmetric_difference_update({"old", "new"})
    until(traffic, "1 1 0 0 1 0")
    assert ask(kept := connect()) == "old"
    traffic(end="old")
    assert ask(kept) == "old"
    healthy.add("new")
    until(lambda: traffic("tls"), "1 1 0 1 1 0")


def check_names():
    shift("10 0 0")
    until(lambda: set(sides(7003, 8)), {"old", SECOND})
    records[:] = [SECOND, THIRD]
    until(lambda: set(sides(7003, 8)), {SECOND, THIRD})
    until(lambda: traffic("named"), "2 2 0 1 1 0")


def check_connections():
    assert ask(former := connect()) == "old"
    install(SHIFTING + "# A reload.")
    assert ask(current := connect()) == "old"
    assert traffic(end="old") == "1 1 2 1 1 0"
    shift("11 1 100")
    assert ask(new := connect()) == "new"
    left = traffic(end="old")
    assert (ask(current), ask(new)) == ("", "new")
    if ask(former):
        print("This kernel cannot close the sockets of another process, so the connection has to stay counted.")
    assert left == f"1 1 {int(ask(former) == 'old')} 1 1 1", left


def check_reload():
    """A connection is accepted before a reload and routed after it, because the frontend waits for its first byte."""
    wait = "    tcp-request inspect-delay 1m\n    tcp-request content accept if { req.len gt 0 }\n"
    install(SHIFTING.replace("    acl new_is_up", wait + "    acl new_is_up"))
    accepted = connect()
    install(SHIFTING)
    assert ask(accepted) == "new"


def check_restart_and_removal():
    os.kill(int(Path(sandbox, "balancer.pid").read_text()), 15)
    until(lambda: socket.socket().connect_ex((IP, 7001)) == 0, False)
    assert "when it starts" in run("set_share", 1, share="11 2 100", override="")
    install(SHIFTING)
    assert set(sides()) == {"new"}
    install(DIRECT)
    run("remove_haproxy")
    assert "still gets 50%" in install(DIRECT, 65, share="3 0 50", shifted="7001")


with tempfile.TemporaryDirectory() as sandbox:
    Path(sandbox, "owner").write_text("test\n")
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test -keyout key -out crt"
    subprocess.run(request.split(), cwd=sandbox, capture_output=True, check=True)
    tls.load_cert_chain(f"{sandbox}/crt", f"{sandbox}/key")
    for port in range(7001, 7005):
        background(serve, socket.create_server((IP, port + 100)), "new")
        background(serve, socket.create_server((IP, port + 200)), "old")
    for address in (SECOND, THIRD):
        background(serve, socket.create_server((address, 7203)), address)
    name_server = socket.socket(type=socket.SOCK_DGRAM)
    name_server.bind((IP, 7053))
    background(resolve, name_server)
    # A fixed first address takes the place of this computer's resolver.
    SHIFTING = SHIFTING.replace("init-addr libc", f"init-addr {IP}")
    try:
        for check in (check_adding, check_shares, check_health, check_names, check_connections, check_reload, check_restart_and_removal):
            check()
    finally:
        run("remove_haproxy")
