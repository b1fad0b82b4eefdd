#!/usr/bin/env python3
"""Tests when the stand-in for Rook makes OSDs and pools. Needs neither Ceph nor Kubernetes."""

import contextlib
import importlib
import io
import os
import sys
import unittest
from pathlib import Path
from typing import Any
from unittest import mock

Json = dict[str, Any]

# Everything in that folder goes into the image.
sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).with_name("ceph-pods")))
sys.modules["rados"] = mock.Mock(Error=TimeoutError)
os.environ["LAB_IMAGE"] = "image"
with mock.patch("ssl.create_default_context"):
    rook: Any = importlib.import_module("rook")


class StandIn(unittest.TestCase):
    def setUp(self) -> None:
        self.nodes: Json = {}
        self.deployments: Json = {}
        self.state: Json = {"disks": []}
        self.osds: list[Json] = []
        self.refused: set[str] = set()
        self.changes: list[tuple[str, Json]] = []
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(mock.patch.object(rook, "api", self.api))
        self.restart()

    def api(self, method: str, path: str, body: Json) -> None:
        if (method, path) == ("POST", rook.DEPLOYMENTS):
            self.deployments[body["metadata"]["name"]] = body

    def ceph(self, prefix: str, **arguments: Any) -> Any:
        if prefix == "osd ok-to-stop" and arguments["ids"][0] in self.refused:
            raise rook.CephError("unsafe to stop")
        if prefix == "osd new":
            self.osds.append({"uuid": arguments["uuid"], "osd": len(self.osds)})
        if prefix.startswith("osd pool"):
            self.changes.append((prefix, arguments))
        return {
            "osd dump": {"osds": self.osds, "pools": [{"pool_name": ".mgr", "size": 3}]},
            "osd ls": self.osds,
            "osd new": {"osdid": len(self.osds) - 1},
            "osd tree": {"nodes": [{"name": "default"}]},
            "df": {"pools": []},
        }.get(prefix)

    def restart(self) -> None:
        self.operator = rook.Operator()
        vars(self.operator).update(
            nodes=self.nodes, deployments=self.deployments, state=self.state, ceph=self.ceph, save=lambda: None)

    def osds_after_join(self, *names: str, machine: str = "first") -> int:
        for name in names:
            status = {"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"machineID": name + machine}}
            self.nodes[name] = {"metadata": {"labels": {rook.HOSTNAME: name}}, "spec": {}, "status": status}
        for _ in range(3):
            self.operator.osds()
        return len(self.deployments)

    def test_worker_gets_no_osd_while_ceph_refuses_to_stop_another(self) -> None:
        self.refused = {"0"}
        self.assertEqual(self.osds_after_join("a", "b", "c"), 3)
        self.assertEqual(self.osds_after_join("d"), 4)
        self.assertEqual(self.osds_after_join("e"), 4)
        self.restart()
        self.assertEqual(self.osds_after_join(), 5)
        self.assertEqual(self.osds_after_join("f"), 5)
        self.refused = set()
        self.assertEqual(self.osds_after_join(), 6)

    def test_ceph_is_not_asked_about_fewer_than_three_osds(self) -> None:
        self.refused = {"0"}
        self.assertEqual([self.osds_after_join(name) for name in "abcd"], [1, 2, 3, 3])

    def test_successor_of_the_same_name_needs_a_restart(self) -> None:
        self.osds_after_join("a", "b", "c")
        del self.nodes["c"], self.deployments["rook-ceph-osd-2"]
        self.assertEqual(self.osds_after_join(), 2)
        self.assertEqual(self.osds_after_join("c", machine="second"), 2)
        self.restart()
        self.assertEqual(self.osds_after_join(), 3)

    def test_existing_pool_gets_another_rule_only_if_its_object_allows_it(self) -> None:
        for allows in (False, True):
            spec = {"name": ".mgr", "failureDomain": "region", "replicated": {"size": 3}, "enableCrushUpdates": allows}
            pools = {"builtin-mgr": {"metadata": {"generation": 1}, "spec": spec}}
            with mock.patch.object(rook, "listed", return_value=pools):
                self.operator.pools()
            change = ("osd pool set", {"pool": ".mgr", "var": "crush_rule", "val": "builtin-mgr"})
            self.assertEqual(change in self.changes, allows)


if __name__ == "__main__":
    unittest.main()
