#!/usr/bin/python3
"""The node's part of a CSI driver whose volumes are empty folders: `csi.py ROOT NODE`.

It runs on the host, and ROOT is the file system of the machine. So Kubernetes' own controller attaches and detaches
volumes in the lab, whose kernel has neither iSCSI nor RBD. Messages: csi.proto, and kubelet's pluginregistration.
"""

import os
import shutil
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import grpc

REGISTRY = "/var/lib/kubelet/plugins_registry"


def message(*texts: str) -> bytes:
    """Short strings as the fields 1, 2 and so on."""
    return b"".join(bytes([number << 3 | 2, len(text)]) + text.encode() for number, text in enumerate(texts, 1))


def target(request: bytes) -> str:
    """The path at which kubelet wants the volume."""
    begin = request.index(b"/var/lib/kubelet/pods/")
    return request[begin : request.index(b"/mount", begin)].decode() + "/mount"


def main(root: str, node: str) -> None:
    def publish(request: bytes) -> bytes:
        os.makedirs(root + target(request), exist_ok=True)
        return b""

    def unpublish(request: bytes) -> bytes:
        shutil.rmtree(root + target(request), ignore_errors=True)
        return b""

    services: dict[str, dict[str, Callable[[bytes], bytes]]] = {
        "pluginregistration.Registration": {
            "GetInfo": lambda _: message("CSIPlugin", "lab.test", f"{REGISTRY}/lab.sock", "1.0.0"),
            "NotifyRegistrationStatus": lambda _: b"",
        },
        "csi.v1.Node": {
            "NodeGetInfo": lambda _: message(node),
            "NodeGetCapabilities": lambda _: b"",
            "NodePublishVolume": publish,
            "NodeUnpublishVolume": unpublish,
        },
    }
    server = grpc.server(ThreadPoolExecutor(2))
    for service, methods in services.items():
        handlers = {
            name: grpc.unary_unary_rpc_method_handler(lambda request, _, method=method: method(request))
            for name, method in methods.items()
        }
        server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(service, handlers)])
    # The whole path is too long for a socket.
    os.chdir(root + REGISTRY)
    server.add_insecure_port("unix:lab.sock")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main(*sys.argv[1:])
