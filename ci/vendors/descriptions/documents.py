"""Makes the files that the tests read from the vendors' own documents: documents.py COMMAND FROM TO."""

import ast
import json
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

DIGITALOCEAN = (
    r"/v2/(account|actions|domains|droplets|firewalls|images|load_balancers|regions|reserved_ips|sizes|tags|volumes"
    r"|vpcs)(/|$)"
)
CLOUDFLARE = r"/user/tokens/verify$|/zones(/\{zone_id\}(/dns_records(/|$)|$)|$)"


def references(node: Any) -> Iterator[str]:
    """Every text that points to a component: in `$ref`, and in the mappings of discriminators."""
    if isinstance(node, str) and node.startswith("#/components/"):
        yield node
    elif isinstance(node, (dict, list)):
        for value in node.values() if isinstance(node, dict) else node:
            yield from references(value)


def trimmed(document: Any, pattern: str) -> Any:
    """An OpenAPI document with only some paths, and with what they refer to. Prism starts sooner with it."""
    paths = {path: item for path, item in document["paths"].items() if re.match(pattern, path)}
    components = {"securitySchemes": document["components"]["securitySchemes"]}
    left = [paths]
    while left:
        for reference in references(left.pop()):
            kind, name = reference.split("/")[2:4]
            if name not in components.setdefault(kind, {}):
                components[kind][name] = document["components"][kind][name]
                left.append(components[kind][name])
    head = {field: document[field] for field in ("openapi", "info", "servers", "security") if field in document}
    return head | {"paths": paths, "components": components}


def cloudflare(document: Any) -> Any:
    """The vendor's document demands read-only fields in requests, too."""
    document = trimmed(document, CLOUDFLARE)
    schemas = document["components"]["schemas"]
    schemas["zones_zone"]["required"] = ["id", "name", "owner", "account", "meta"]
    schemas["dns-records_dns-record"]["required"] = ["type", "name", "content"]
    return document


def hetzner(document: Any) -> Any:
    """The document with the later changes of the API, for Prism, which wants ranges of statuses in capitals."""
    for step in json.loads(Path(__file__).with_name("hcloud-drift.patch.json").read_text()):
        *parents, last = (part.replace("~1", "/").replace("~0", "~") for part in step["path"].split("/")[1:])
        target = document
        for key in parents:
            target = target[key]
        if step["op"] == "remove":
            del target[last]
        else:
            target[last] = step["value"]
    return json.loads(re.sub(r'"([45])xx":', r'"\1XX":', json.dumps(document)))


def hetzner_fixtures(tests: Path, to: Path) -> None:
    """The answers with which the vendor tests its own client: each fixture of pytest that is a plain value."""
    for file in tests.rglob("*.py"):
        for function in ast.walk(ast.parse(file.read_text())):
            if isinstance(function, ast.FunctionDef) and isinstance(last := function.body[-1], ast.Return) and last.value:
                try:
                    answer = ast.literal_eval(last.value)
                except ValueError:
                    continue
                (to / f"{file.parent.name}.{function.name}.json").write_text(json.dumps(answer))


def main(command: str, source: Path, to: Path) -> None:
    if command == "hetzner-fixtures":
        hetzner_fixtures(source, to)
        return
    make = {"digitalocean": lambda it: trimmed(it, DIGITALOCEAN), "cloudflare": cloudflare, "hetzner": hetzner}
    to.write_text(json.dumps(make[command](json.loads(source.read_text()))))


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3]))
