"""The vendor's own client drives the simulated DigitalOcean through the life of a small account.

    python -m contract.digitalocean [--judged] ENDPOINT SIMULATION

ENDPOINT is what the client talks to, SIMULATION the server itself, for its faults. With --judged
a validating proxy is in between: requests that are wrong on purpose are left out, because it does
not let them through.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its vendor's client relies on.
"""

import time
from importlib.metadata import version

from azure.core.exceptions import HttpResponseError, ServiceRequestError, ServiceResponseError
from pydo import Client

from .simulation import KEY, KEY_MD5, Simulation, arguments

MANY = 25


class Account:
    """The client, with plain HTTP allowed: the simulation is on loopback."""

    def __init__(self, endpoint, token="contract", retries=3):
        self.client = Client(token=token, endpoint=endpoint, timeout=120, retry_total=retries)

    def __call__(self, group, operation, *arguments, **named):
        call = getattr(getattr(self.client, group), operation)
        return call(*arguments, enforce_https=False, **named)

    def every(self, group, key, **named):
        """A listing, page by page to its last."""
        found, page = [], 1
        while True:
            answer = self(group, "list", page=page, per_page=10, **named)
            found += answer[key]
            if "next" not in answer["links"].get("pages", {}):
                assert len(found) == answer["meta"]["total"], (len(found), answer["meta"])
                return found
            page += 1


def refused(status, words, call, *arguments, **named):
    """Makes a call that has to be refused with this status, in words like these."""
    try:
        call(*arguments, **named)
    except HttpResponseError as refusal:
        assert refusal.status_code == status, f"{refusal.status_code}, not {status}: {refusal}"
        assert words in str(refusal), refusal
        return
    raise AssertionError(f"it was not refused with {status}")


def order(name, **more):
    """What a droplet is made from."""
    size, image = "s-1vcpu-1gb", "debian-12-x64"
    return {"name": name, "region": "fra1", "size": size, "image": image, **more}


def settled(account, droplet):
    """The droplet, when nothing is being done to it any more."""
    for _ in range(2_400):
        shown = account("droplets", "get", droplet_id=droplet)["droplet"]
        if not shown["locked"]:
            return shown
        time.sleep(0.05)
    raise AssertionError(f"something is done to {droplet} for ever")


def offers(account):
    assert {"fra1", "nyc3"} <= {region["slug"] for region in account.every("regions", "regions")}
    sizes = {size["slug"]: size for size in account.every("sizes", "sizes")}
    assert sizes["s-2vcpu-4gb"]["vcpus"] == 2 and "fra1" in sizes["s-2vcpu-4gb"]["regions"]
    image = account("images", "get", image_id="debian-12-x64")["image"]
    assert image["distribution"] == "Debian" and image["status"] == "available"


def foundation(account):
    """Two VPCs, of which the first is the region's default, and a key."""
    first = account("vpcs", "create", {"name": "first", "region": "fra1"})["vpc"]
    body = {"name": "net", "region": "fra1", "ip_range": "10.0.0.0/24", "description": "ours"}
    vpc = account("vpcs", "create", body)["vpc"]
    assert first["default"] and not vpc["default"] and vpc["description"] == "ours"
    key = account("ssh_keys", "create", {"name": "me", "public_key": KEY})["ssh_key"]
    assert key["fingerprint"] == KEY_MD5
    return first, vpc, key


def one_droplet(account, vpc, key):
    more = {"vpc_uuid": vpc["id"], "ssh_keys": [key["id"]], "tags": ["web"], "monitoring": False}
    made = account("droplets", "create", order("first", **more))
    droplet = made["droplet"]
    assert droplet["status"] == "new" and droplet["networks"]["v4"] == []
    action = account("actions", "get", action_id=made["links"]["actions"][0]["id"])["action"]
    assert action["type"] == "create" and action["status"] == "in-progress"
    droplet = settled(account, droplet["id"])
    addresses = {net["type"]: net["ip_address"] for net in droplet["networks"]["v4"]}
    assert droplet["status"] == "active" and addresses["private"].startswith("10.0.0.")
    assert droplet["vpc_uuid"] == vpc["id"] and droplet["tags"] == ["web"]
    members = account("vpcs", "list_members", vpc_id=vpc["id"])["members"]
    assert [member["name"] for member in members] == ["first"]
    for kind, status in [("power_off", "off"), ("power_on", "active"), ("power_cycle", "active")]:
        account("droplet_actions", "post", droplet_id=droplet["id"], body={"type": kind})
        assert settled(account, droplet["id"])["status"] == status
    return droplet


def firewall(account, droplet):
    """Its tags have to be there before it; what is left out of an update is taken off."""
    account("tags", "create", {"name": "behind"})
    sources = {"addresses": ["0.0.0.0/0", "::/0"]}
    rule = {"protocol": "tcp", "ports": "22", "sources": sources}
    body = {"name": "wall", "inbound_rules": [rule], "tags": ["behind"]}
    wall = account("firewalls", "create", body)["firewall"]
    assert wall["tags"] == ["behind"] and wall["inbound_rules"][0]["ports"] == "22"
    resources = {"resources": [{"resource_id": str(droplet["id"]), "resource_type": "droplet"}]}
    account("tags", "assign_resources", tag_id="behind", body=resources)
    assert len(account.every("droplets", "droplets", tag_name="behind")) == 1
    body = {"name": "wall", "inbound_rules": [rule], "droplet_ids": [droplet["id"]]}
    wall = account("firewalls", "update", firewall_id=wall["id"], body=body)["firewall"]
    assert wall["tags"] == [] and wall["droplet_ids"] == [droplet["id"]]
    return wall


def many_droplets(account):
    """More than fit on two pages; names need not differ."""
    for nth in range(MANY):
        name = "twin" if nth < 2 else f"many-{nth:02}"
        account("droplets", "create", order(name, tags=["db" if nth % 2 else "Web"]))
    everyone = account.every("droplets", "droplets")
    assert len({droplet["id"] for droplet in everyone}) == MANY + 1
    assert len(account.every("droplets", "droplets", name="twin")) == 2
    # The capitals of a tag are those that it had first.
    assert len(account.every("droplets", "droplets", tag_name="web")) == 14
    assert {tag["name"] for tag in account.every("tags", "tags")} == {"web", "behind", "db"}


def refusals(account, endpoint, first, vpc, wall):
    body = {"name": wall["name"], "inbound_rules": wall["inbound_rules"]}
    refused(409, "duplicate name", account, "firewalls", "create", body)
    body = {**body, "name": "other", "tags": ["nowhere"]}
    refused(422, "tags", account, "firewalls", "create", body)
    refused(422, "already in use", account, "ssh_keys", "create", {"name": "b", "public_key": KEY})
    refused(403, "default", account, "vpcs", "delete", vpc_id=first["id"])
    refused(409, "members", account, "vpcs", "delete", vpc_id=vpc["id"])
    body = {"name": "more", "region": "nyc3", "ip_range": "10.0.0.0/16"}
    refused(422, "overlaps", account, "vpcs", "create", body)
    # This refusal is described, so the client hands it on as an answer.
    assert account("droplets", "get", droplet_id=1)["id"] == "not_found"
    refused(401, "authenticate", Account(endpoint, "wrong"), "droplets", "list")


def faults(endpoint, simulation):
    account = Account(endpoint, retries=0)
    simulation.fault(**{"do": "provider.quota", "limit": 1})
    refused(422, "droplet limit", account, "droplets", "create", order("more"))
    simulation.calm()
    simulation.fault(**{"do": "provider.stock-out", "where": {"region": "fra1"}})
    refused(422, "not available", account, "droplets", "create", order("more"))
    simulation.calm()
    # Two requests, and one each hour: the third is refused.
    simulation.fault(**{"do": "provider.api-throttle", "rate": "1/h", "limit": 2})
    for _ in range(2):
        account("regions", "list")
    refused(429, "limit", account, "regions", "list")
    simulation.calm()
    simulation.fault(**{"do": "provider.api-error", "status": 502, "times": 1})
    refused(502, "response", account, "regions", "list")
    simulation.calm()


def lost_replies(endpoint, simulation):
    account = Account(endpoint, retries=0)
    creations = {"method": "POST", "path": "/droplets"}
    for name, done in [("lost-done", True), ("lost-dropped", False)]:
        simulation.fault(
            **{"do": "provider.lost-reply", "requests": creations, "times": 1, "done": done}
        )
        try:
            account("droplets", "create", order(name))
        except (ServiceRequestError, ServiceResponseError):
            pass
        else:
            raise AssertionError("there was an answer")
        assert len(account.every("droplets", "droplets", name=name)) == done
    simulation.calm()


def end(account, simulation, first):
    for droplet in account.every("droplets", "droplets"):
        settled(account, droplet["id"])
        account("droplets", "destroy", droplet_id=droplet["id"])
    # Only the first page: while droplets are deleted, the next ones change between two requests.
    for _ in range(2_400):
        if not account("droplets", "list")["droplets"]:
            break
        time.sleep(0.05)
    for wall in account.every("firewalls", "firewalls"):
        account("firewalls", "delete", firewall_id=wall["id"])
    for key in account.every("ssh_keys", "ssh_keys"):
        account("ssh_keys", "delete", ssh_key_identifier=key["id"])
    for tag in account.every("tags", "tags"):
        account("tags", "delete", tag_id=tag["name"])
    for vpc in account.every("vpcs", "vpcs"):
        if vpc["id"] != first["id"]:
            account("vpcs", "delete", vpc_id=vpc["id"])
    assert [thing["name"] for thing in simulation.things()] == ["first"], simulation.things()


def main():
    endpoint, address, judged = arguments()
    began = time.monotonic()
    account, simulation = Account(endpoint), Simulation(address)
    offers(account)
    first, vpc, key = foundation(account)
    droplet = one_droplet(account, vpc, key)
    wall = firewall(account, droplet)
    many_droplets(account)
    if not judged:
        refusals(account, endpoint, first, vpc, wall)
        lost_replies(endpoint, simulation)
    faults(endpoint, simulation)
    end(account, simulation, first)
    print(f"pydo {version('pydo')}: all as its client expects, in {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    main()
