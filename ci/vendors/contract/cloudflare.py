"""The vendor's own client drives the simulated Cloudflare through the life of a zone.

    python -m contract.cloudflare ENDPOINT SIMULATION

ENDPOINT is what the client talks to, SIMULATION the server itself, for its faults.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its vendor's client relies on.
"""

import time

import cloudflare
from cloudflare import APIConnectionError, APIStatusError, Cloudflare

from .simulation import Simulation, arguments

MANY = 120


def client_of(endpoint, token="contract", retries=0):
    return Cloudflare(api_token=token, base_url=endpoint, max_retries=retries, timeout=120)


def refused(kind, code, call, *arguments, **named):
    """Makes a call that has to be refused with this exception and Cloudflare's code."""
    try:
        call(*arguments, **named)
    except APIStatusError as refusal:
        assert type(refusal) is kind, f"{type(refusal).__name__}: {refusal}"
        assert refusal.errors[0].code == code, refusal
        return
    raise AssertionError(f"it was not refused with {code}")


def new_zone(client):
    [account] = client.accounts.list()
    zone = client.zones.create(account={"id": account.id}, name="example.com", type="full")
    assert zone.status == "active" and len(zone.name_servers) == 2
    assert client.zones.get(zone_id=zone.id).name == "example.com"
    assert [one.id for one in client.zones.list(name="example.com")] == [zone.id]
    assert list(client.zones.list(name="example.org")) == []
    again = {"account": {"id": account.id}, "name": "example.com"}
    refused(cloudflare.BadRequestError, 1061, client.zones.create, **again)
    return zone.id


def one_record(client, zone):
    """A name with two addresses is two records; the same record again is refused."""
    records = client.dns.records
    shop = {"zone_id": zone, "name": "shop.example.com", "type": "A", "ttl": 60}
    first = records.create(**shop, content="192.0.2.1", comment="ours")
    assert first.name == "shop.example.com" and first.ttl == 60 and first.comment == "ours"
    assert first.created_on.year > 2000 and first.proxied is False and first.proxiable is True
    records.create(**shop, content="192.0.2.2")
    refused(cloudflare.BadRequestError, 81058, records.create, **shop, content="192.0.2.1")
    found = records.list(zone_id=zone, name={"exact": "shop.example.com"}, type="A")
    assert {one.content for one in found} == {"192.0.2.1", "192.0.2.2"}
    changed = records.edit(first.id, **shop, content="192.0.2.3")
    assert changed.id == first.id and changed.content == "192.0.2.3" and changed.comment == "ours"
    whole = records.update(first.id, **{**shop, "ttl": 1}, content="192.0.2.3")
    assert whole.ttl == 1 and whole.comment is None
    assert records.get(first.id, zone_id=zone).content == "192.0.2.3"
    assert records.delete(first.id, zone_id=zone).id == first.id
    refused(cloudflare.NotFoundError, 81044, records.get, first.id, zone_id=zone)


def batch(client, zone):
    """All of its changes, or none."""
    records = client.dns.records
    made = [
        {"name": f"n{nth}.example.com", "type": "TXT", "content": f'"{nth}"', "ttl": 300}
        for nth in range(MANY)
    ]
    done = records.batch(zone_id=zone, posts=made)
    assert len(done.posts) == MANY and done.deletes == []
    old = [{"id": one.id} for one in done.posts[:10]]
    new = {"name": "n11.example.com", "type": "A", "content": "192.0.2.9", "ttl": 60}
    wrong = {"deletes": old, "posts": [{**new, "content": "not an address"}]}
    refused(cloudflare.BadRequestError, 9005, records.batch, zone_id=zone, **wrong)
    page = records.list(zone_id=zone, type="TXT", per_page=50)
    assert page.result_info.total_count == MANY and len(page.result) == 50
    assert len({one.id for one in page}) == MANY
    done = records.batch(zone_id=zone, deletes=old, posts=[new])
    assert len(done.deletes) == 10 and done.posts[0].content == "192.0.2.9"
    assert len(list(records.list(zone_id=zone, type="TXT"))) == MANY - 10


def refusals(client, endpoint, zone):
    records = client.dns.records
    order = {"zone_id": zone, "name": "x", "type": "A", "content": "192.0.2.1"}
    refused(cloudflare.BadRequestError, 9021, records.create, **{**order, "ttl": 5})
    refused(cloudflare.BadRequestError, 9005, records.create, **{**order, "content": "x"}, ttl=60)
    nowhere = "f" * 32
    refused(cloudflare.NotFoundError, 1001, client.zones.get, zone_id=nowhere)
    stranger = client_of(endpoint, "wrong")
    refused(cloudflare.PermissionDeniedError, 9109, stranger.zones.list)


def faults(client, endpoint, simulation, zone):
    patient = client_of(endpoint, retries=3)
    simulation.fault(**{"do": "provider.api-throttle", "rate": "1/h", "limit": 1})
    client.zones.list()
    try:
        client.zones.list()
    except cloudflare.RateLimitError:
        pass
    else:
        raise AssertionError("it was not throttled")
    simulation.calm()
    # What the client is to try again, it does.
    simulation.fault(**{"do": "provider.api-error", "status": 502, "times": 1})
    assert list(patient.zones.list())
    simulation.calm()
    # The record exists although nobody has heard of it: the second try finds it.
    creations = {"method": "POST", "path": f"/zones/{zone}/dns_records"}
    lost = {"do": "provider.lost-reply", "requests": creations, "times": 1, "done": True}
    order = {"zone_id": zone, "name": "lost.example.com", "type": "A", "ttl": 60}
    order["content"] = "192.0.2.7"
    simulation.fault(**lost)
    try:
        client.dns.records.create(**order)
    except APIConnectionError:
        pass
    else:
        raise AssertionError("there was an answer")
    simulation.calm()
    refused(cloudflare.BadRequestError, 81058, client.dns.records.create, **order)
    named = {"exact": "lost.example.com"}
    assert len(list(client.dns.records.list(zone_id=zone, name=named))) == 1


def main():
    endpoint, address, _ = arguments()
    began = time.monotonic()
    client, simulation = client_of(endpoint), Simulation(address)
    zone = new_zone(client)
    one_record(client, zone)
    batch(client, zone)
    refusals(client, endpoint, zone)
    faults(client, endpoint, simulation, zone)
    assert client.zones.delete(zone_id=zone).id == zone
    assert simulation.things() == [], simulation.things()
    seconds = time.monotonic() - began
    print(f"cloudflare {cloudflare.__version__}: all as its client expects, in {seconds:.1f} s")


if __name__ == "__main__":
    main()
