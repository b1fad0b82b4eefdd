"""Asks Ceph several questions over one connection, and prints each answer as a line of JSON.

Arguments: the configuration file, the seconds to wait for a quorum, the seconds to wait for an answer,
and for each question `mon` or `mgr` and its command as JSON.
"""

import json
import sys

import rados

config, connect_timeout, answer_timeout, *questions = sys.argv[1:]
limits = {"client_mount_timeout": connect_timeout, "rados_mon_op_timeout": answer_timeout}
with rados.Rados(conffile=config, conf=limits) as cluster:
    for daemon, command in zip(questions[::2], questions[1::2]):
        ask = cluster.mgr_command if daemon == "mgr" else cluster.mon_command
        code, output, message = ask(command, b"")
        print(json.dumps({"code": code, "output": output.decode(errors="replace"), "message": message}))
