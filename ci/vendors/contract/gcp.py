"""The vendor's own client drives the simulated Compute Engine through the life of a small project.

    python -m contract.gcp ENDPOINT SIMULATION

ENDPOINT is what the client talks to, SIMULATION the server itself, for its faults.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its vendor's client relies on.
"""

import time
import uuid
from importlib.metadata import version

import requests
from google.api_core import exceptions
from google.auth.exceptions import RefreshError
from google.cloud import compute_v1 as compute
from google.oauth2.credentials import Credentials

from .simulation import Simulation, arguments

PROJECT, REGION, ZONE = "lab", "europe-west3", "europe-west3-a"


class Cloud:
    """Clients whose credentials come from here, and from no file, variable or metadata."""

    def __init__(self, endpoint, token="contract"):
        self.named = {
            "credentials": Credentials(token=token),
            "client_options": {"api_endpoint": endpoint},
        }

    def __getattr__(self, kind):
        """`instances`: a client for them."""
        words = "".join(word.capitalize() for word in kind.split("_"))
        made = getattr(compute, f"{words}Client")(**self.named)
        setattr(self, kind, made)
        return made


def refused(kind, words, call, **named):
    """Makes a call that has to be refused with this exception, in words like these."""
    try:
        call(**named)
    except kind as refusal:
        assert type(refusal) is kind and words in str(refusal), repr(refusal)
        return
    raise AssertionError(f"it was not refused with {kind.__name__}")


def ended(cloud, operation):
    """Waits for an operation. If the client does it by itself, it asks the real cloud."""
    named = {"project": PROJECT, "operation": operation.name}
    if operation.zone:
        return cloud.zone_operations.wait(**named, zone=ZONE)
    if operation.region:
        return cloud.region_operations.wait(**named, region=REGION)
    return cloud.global_operations.wait(**named)


def done(cloud, operation):
    operation = ended(cloud, operation)
    assert operation.status == compute.Operation.Status.DONE and not operation.error.errors


def listed(read, count, **named):
    """A list as soon as it has so many: it knows changes only after a time."""
    for _ in range(2_400):
        found = list(read(**named))
        if len(found) == count:
            return found
        time.sleep(0.05)
    raise AssertionError(f"{len(found)} instead of {count} for {named}")


def offers(cloud):
    assert REGION in {region.name for region in cloud.regions.list(project=PROJECT)}
    zone = cloud.zones.get(project=PROJECT, zone=ZONE)
    assert zone.status == "UP" and zone.region.endswith(REGION)
    kind = cloud.machine_types.get(project=PROJECT, zone=ZONE, machine_type="e2-small")
    assert kind.guest_cpus == 2 and kind.memory_mb == 2048
    image = cloud.images.get_from_family(project="debian-cloud", family="debian-12")
    assert image.status == "READY" and image.family == "debian-12"
    return image


def foundation(cloud):
    """A network with a subnet and a firewall rule."""
    net = compute.Network(name="net", auto_create_subnetworks=False)
    done(cloud, cloud.networks.insert_unary(project=PROJECT, network_resource=net))
    twice = {"project": PROJECT, "network_resource": net}
    refused(exceptions.Conflict, "already exists", cloud.networks.insert_unary, **twice)
    net = cloud.networks.get(project=PROJECT, network="net").self_link
    sub = compute.Subnetwork(name="sub", network=net, ip_cidr_range="10.0.0.0/24")
    place = {"project": PROJECT, "region": REGION}
    done(cloud, cloud.subnetworks.insert_unary(**place, subnetwork_resource=sub))
    sub = cloud.subnetworks.get(**place, subnetwork="sub").self_link
    assert list(cloud.networks.get(project=PROJECT, network="net").subnetworks) == [sub]
    allowed = [compute.Allowed(I_p_protocol="tcp", ports=["22"])]
    wall = {"name": "wall", "network": net, "allowed": allowed, "target_tags": ["web"]}
    wall = compute.Firewall(**wall, source_ranges=["192.0.2.0/24"])
    done(cloud, cloud.firewalls.insert_unary(project=PROJECT, firewall_resource=wall))
    more = compute.Firewall(source_ranges=["192.0.2.0/24", "198.51.100.0/24"])
    named = {"project": PROJECT, "firewall": "wall"}
    done(cloud, cloud.firewalls.patch_unary(**named, firewall_resource=more))
    shown = cloud.firewalls.get(**named)
    assert len(shown.source_ranges) == 2 and shown.allowed[0].ports == ["22"], shown
    assert shown.direction == "INGRESS" and shown.priority == 1000
    return net, sub


def order(image, sub, name):
    """What an instance is made from."""
    disk = compute.AttachedDiskInitializeParams(source_image=image.self_link, disk_size_gb=10)
    outside = compute.AccessConfig(name="External NAT", type_="ONE_TO_ONE_NAT")
    return compute.Instance(
        name=name,
        machine_type=f"zones/{ZONE}/machineTypes/e2-small",
        disks=[compute.AttachedDisk(boot=True, auto_delete=True, initialize_params=disk)],
        network_interfaces=[compute.NetworkInterface(subnetwork=sub, access_configs=[outside])],
        labels={"role": "web"},
        tags=compute.Tags(items=["web"]),
        metadata=compute.Metadata(items=[compute.Items(key="user-data", value="#cloud-config\n")]),
    )


def insertion(image, sub, name):
    """A request with an id: sent again, it makes nothing new."""
    place = {"project": PROJECT, "zone": ZONE, "request_id": str(uuid.uuid4())}
    return compute.InsertInstanceRequest(**place, instance_resource=order(image, sub, name))


def one_instance(cloud, image, sub):
    wanted = insertion(image, sub, "first")
    first = cloud.instances.insert_unary(request=wanted)
    again = cloud.instances.insert_unary(request=wanted)
    assert again.name == first.name
    done(cloud, first)
    place = {"project": PROJECT, "zone": ZONE}
    shown = cloud.instances.get(**place, instance="first")
    assert shown.status == "RUNNING" and dict(shown.labels) == {"role": "web"}
    interface = shown.network_interfaces[0]
    assert interface.network_i_p.startswith("10.0.0.") and interface.access_configs[0].nat_i_p
    assert shown.metadata.items[0].value == "#cloud-config\n" and shown.creation_timestamp
    by_label = compute.ListInstancesRequest(**place, filter="labels.role = web")
    assert [one.id for one in listed(cloud.instances.list, 1, request=by_label)] == [shown.id]
    everywhere = dict(cloud.instances.aggregated_list(project=PROJECT))
    assert [one.name for one in everywhere[f"zones/{ZONE}"].instances] == ["first"]
    tags = compute.Tags(items=["web", "db"], fingerprint=shown.tags.fingerprint)
    done(cloud, cloud.instances.set_tags_unary(**place, instance="first", tags_resource=tags))
    stale = {**place, "instance": "first", "tags_resource": tags}
    refused(exceptions.PreconditionFailed, "fingerprint", cloud.instances.set_tags_unary, **stale)


def power(cloud):
    """An instance that does not run has no public address, and gets another one."""
    named = {"project": PROJECT, "zone": ZONE, "instance": "first"}

    def after(method):
        done(cloud, getattr(cloud.instances, f"{method}_unary")(**named))
        shown = cloud.instances.get(**named)
        return shown.status, shown.network_interfaces[0].access_configs[0].nat_i_p

    status, address = after("reset")
    assert status == "RUNNING" and address
    for stop, halted, start in [("stop", "TERMINATED", "start"), ("suspend", "SUSPENDED", "resume")]:
        assert after(stop) == (halted, "")
        refused(exceptions.BadRequest, "not ready", cloud.instances.reset_unary, **named)
        before, (status, address) = address, after(start)
        assert status == "RUNNING" and address not in ("", before)


def refusals(cloud, endpoint, image, sub):
    place = {"project": PROJECT, "zone": ZONE}
    missing, badly = exceptions.NotFound, exceptions.BadRequest
    refused(missing, "was not found", cloud.instances.get, **place, instance="nobody")
    wrong = order(image, sub, "Capitals")
    refused(badly, "name", cloud.instances.insert_unary, **place, instance_resource=wrong)
    region = {"project": PROJECT, "region": REGION}
    refused(badly, "used by", cloud.subnetworks.delete_unary, **region, subnetwork="sub")
    refused(badly, "used by", cloud.networks.delete_unary, project=PROJECT, network="net")
    stranger = Cloud(endpoint, "wrong")
    # After a 401 the client wants a new token.
    refused(RefreshError, "refresh", stranger.zones.get, **place)


def faults(cloud, simulation, image, sub):
    """Only the end of an operation tells whether there was quota and room."""
    simulation.fault(**{"do": "provider.quota", "limit": 1})
    full = cloud.instances.insert_unary(request=insertion(image, sub, "more"))
    full = ended(cloud, full)
    assert full.error.errors[0].code == "QUOTA_EXCEEDED" and full.http_error_status_code == 403
    simulation.calm()
    simulation.fault(**{"do": "provider.stock-out", "where": {"region": REGION}})
    sold_out = cloud.instances.insert_unary(request=insertion(image, sub, "more"))
    [why] = ended(cloud, sold_out).error.errors
    assert why.code == "ZONE_RESOURCE_POOL_EXHAUSTED", why
    simulation.calm()
    # What the client is to try again, it does.
    simulation.fault(**{"do": "provider.api-error", "status": 503, "times": 1})
    assert list(cloud.regions.list(project=PROJECT))
    simulation.calm()
    lost = {"do": "provider.lost-reply", "requests": {"method": "POST"}, "times": 1, "done": True}
    simulation.fault(**lost)
    wanted = insertion(image, sub, "lost")
    try:
        cloud.instances.insert_unary(request=wanted)
    except requests.ConnectionError:
        pass
    else:
        raise AssertionError("there was an answer")
    simulation.calm()
    done(cloud, cloud.instances.insert_unary(request=wanted))
    instances = [one["name"] for one in simulation.things() if one["kind"] == "instance"]
    assert instances == ["first", "lost"], instances


def end(cloud, simulation):
    place = {"project": PROJECT, "zone": ZONE}
    instances = listed(cloud.instances.list, 2, **place)
    for work in [cloud.instances.delete_unary(**place, instance=one.name) for one in instances]:
        done(cloud, work)
    done(cloud, cloud.firewalls.delete_unary(project=PROJECT, firewall="wall"))
    done(cloud, cloud.subnetworks.delete_unary(project=PROJECT, region=REGION, subnetwork="sub"))
    done(cloud, cloud.networks.delete_unary(project=PROJECT, network="net"))
    assert simulation.things() == [], simulation.things()


def main():
    endpoint, address, _ = arguments()
    began = time.monotonic()
    cloud, simulation = Cloud(endpoint), Simulation(address)
    image = offers(cloud)
    _, sub = foundation(cloud)
    one_instance(cloud, image, sub)
    power(cloud)
    refusals(cloud, endpoint, image, sub)
    faults(cloud, simulation, image, sub)
    end(cloud, simulation)
    seconds = time.monotonic() - began
    name = "google-cloud-compute"
    print(f"{name} {version(name)}: all as its client expects, in {seconds:.1f} s")


if __name__ == "__main__":
    main()
