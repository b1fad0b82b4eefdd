"""OpenStack's own client drives the simulated cloud through the life of a small project.

    python -m contract.openstack ENDPOINT SIMULATION

ENDPOINT is Keystone's address, SIMULATION the server itself, for its faults.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its client relies on.
"""

import base64
import time
from importlib.metadata import version

import openstack
from keystoneauth1.exceptions import ConnectFailure, Unauthorized
from openstack import exceptions

from .simulation import KEY, KEY_MD5, Simulation, arguments


def cloud_of(endpoint, password="contract", retries=2):
    """A connection whose settings come from here, and from no file or variable."""
    return openstack.connect(
        load_yaml_config=False,
        load_envvars=False,
        auth_type="password",
        auth={
            "auth_url": endpoint,
            "username": "quorate",
            "password": password,
            "project_name": "quorate",
            "user_domain_id": "default",
            "project_domain_id": "default",
        },
        region_name="RegionOne",
        app_name="contract",
        api_timeout=120,
        status_code_retries=retries,
    )


def refused(kind, words, call, *arguments, **named):
    """Makes a call that has to be refused with this exception, in words like these."""
    try:
        call(*arguments, **named)
    except kind as refusal:
        assert words in str(refusal), refusal
        return
    raise AssertionError(f"it was not refused with {kind.__name__}")


def offers(cloud):
    flavor = cloud.compute.find_flavor("m1.small", ignore_missing=False)
    assert flavor.vcpus == 1 and flavor.ram == 2048
    image = cloud.image.find_image("debian-12", ignore_missing=False)
    assert image.status == "active"
    assert cloud.compute.find_flavor("m9.huge") is None and cloud.image.find_image("none") is None
    return flavor, image


def foundation(cloud):
    """A network with a way out, a security group and a key."""
    net = cloud.network.create_network(name="net", description="ours")
    assert net.status == "ACTIVE" and net.description == "ours"
    subnet = {"network_id": net.id, "ip_version": 4, "name": "sub"}
    sub = cloud.network.create_subnet(cidr="10.0.0.0/24", **subnet)
    assert sub.gateway_ip == "10.0.0.1"
    badly = exceptions.BadRequestException
    refused(badly, "overlaps", cloud.network.create_subnet, cidr="10.0.0.0/25", **subnet)
    [outside] = cloud.network.networks(is_router_external=True)
    router = cloud.network.create_router(
        name="way out", external_gateway_info={"network_id": outside.id}
    )
    cloud.network.add_interface_to_router(router, subnet_id=sub.id)
    wall = cloud.network.create_security_group(name="wall", description="ours")
    assert len(wall.security_group_rules) == 2
    rule = {"security_group_id": wall.id, "direction": "ingress", "ethertype": "IPv4"}
    rule |= {"protocol": "tcp", "port_range_min": 22, "port_range_max": 22}
    made = cloud.network.create_security_group_rule(**rule, remote_ip_prefix="192.0.2.0/24")
    assert made.port_range_min == 22
    twice = exceptions.ConflictException
    again = {**rule, "remote_ip_prefix": "192.0.2.0/24"}
    refused(twice, "exists", cloud.network.create_security_group_rule, **again)
    key = cloud.compute.create_keypair(name="me", public_key=KEY)
    assert key.fingerprint == KEY_MD5
    refused(twice, "exists", cloud.compute.create_keypair, name="me", public_key=KEY)
    return outside, net, sub, router, wall


def order(flavor, image, name, **more):
    return {"name": name, "flavor_id": flavor.id, "image_id": image.id, "key_name": "me", **more}


def one_server(cloud, flavor, image, outside, net, wall):
    """A server at a port of its own, which only one server can have."""
    port = cloud.network.create_port(network_id=net.id, security_group_ids=[wall.id], name="first")
    address = port.fixed_ips[0]["ip_address"]
    data = base64.b64encode(b"#cloud-config\n").decode()
    wanted = order(flavor, image, "first", networks=[{"port": port.id}], metadata={"role": "web"})
    server = cloud.compute.create_server(**wanted, user_data=data)
    # Nova knows no ids of requests: the port is what makes nothing twice.
    refused(exceptions.ConflictException, "in use", cloud.compute.create_server, **wanted)
    server = cloud.compute.wait_for_server(server, interval=0.2, wait=120)
    assert server.status == "ACTIVE" and server.metadata == {"role": "web"}
    assert server.addresses["net"][0]["addr"] == address, server.addresses
    floating = cloud.network.create_ip(floating_network_id=outside.id, port_id=port.id)
    assert floating.fixed_ip_address == address and floating.floating_ip_address
    assert [one.id for one in cloud.compute.servers(name="first")] == [server.id]
    assert cloud.compute.find_server("first").id == server.id
    assert cloud.compute.get_server(server.id).flavor.original_name == "m1.small"
    return server, port, floating


def power(cloud, server):
    """Each way to stop a server has its own way back. The addresses stay."""
    compute, before = cloud.compute, cloud.compute.get_server(server.id).addresses

    def reaches(status):
        return compute.wait_for_server(compute.get_server(server.id), status, interval=0.1, wait=120)

    for stop, status, start in [
        (compute.stop_server, "SHUTOFF", compute.start_server),
        (compute.pause_server, "PAUSED", compute.unpause_server),
        (compute.suspend_server, "SUSPENDED", compute.resume_server),
        (compute.shelve_server, "SHELVED_OFFLOADED", compute.unshelve_server),
    ]:
        refused(exceptions.ConflictException, "while it is in", start, server)
        stop(server)
        reaches(status)
        start(server)
        reaches("ACTIVE")
    compute.reboot_server(server, "HARD")
    after = reaches("ACTIVE")
    assert after.addresses == before and after.launched_at


def simple_server(cloud, flavor, image, net, wall):
    """As most users make one: in a network and with a security group; the port is Nova's."""
    wanted = {"image": image.id, "flavor": flavor.id, "network": net.id, "auto_ip": False}
    server = cloud.create_server("simple", **wanted, security_groups=[wall.name])
    server = cloud.compute.wait_for_server(server, interval=0.2, wait=120)
    assert server.addresses["net"][0]["addr"].startswith("10.0.0."), server.addresses
    [port] = cloud.network.ports(device_id=server.id)
    assert port.security_group_ids == [wall.id]
    assert cloud.delete_server("simple")
    cloud.compute.wait_for_delete(server, interval=0.2, wait=120)
    assert cloud.network.find_port(port.id) is None


def refusals(cloud, endpoint, flavor, image, net, sub, wall, port):
    missing, badly = exceptions.NotFoundException, exceptions.BadRequestException
    nowhere = "00000000-0000-4000-8000-000000000000"
    refused(missing, "could not be found", cloud.compute.get_server, nowhere)
    refused(missing, "could not be found", cloud.network.get_network, nowhere)
    wanted = order(flavor, image, "x", networks=[{"port": port.id}])
    refused(badly, "Flavor", cloud.compute.create_server, **{**wanted, "flavor_id": "99"})
    twice = exceptions.ConflictException
    refused(twice, "in use", cloud.network.delete_network, net)
    refused(twice, "in use", cloud.network.delete_subnet, sub)
    refused(twice, "in use", cloud.network.delete_security_group, wall)
    refused(Unauthorized, "authentication", lambda: cloud_of(endpoint, "wrong").auth_token)


def faults(cloud, simulation, flavor, image, net):
    wanted = order(flavor, image, "more", networks="none")
    port = cloud.network.create_port(network_id=net.id)
    wanted["networks"] = [{"port": port.id}]
    simulation.fault(**{"do": "provider.quota", "limit": 1})
    refused(exceptions.ForbiddenException, "Quota", cloud.compute.create_server, **wanted)
    simulation.calm()
    # A server for which there is no room is accepted first.
    simulation.fault(**{"do": "provider.stock-out", "where": {"region": "RegionOne"}})
    failed = cloud.compute.create_server(**wanted)
    wait = cloud.compute.wait_for_server
    refused(exceptions.ResourceFailure, "ERROR", wait, failed, interval=0.1)
    assert "No valid host" in cloud.compute.get_server(failed.id).fault["message"]
    simulation.calm()
    cloud.compute.delete_server(failed)
    cloud.compute.wait_for_delete(failed, interval=0.1, wait=120)
    # What the client is to try again, it does.
    simulation.fault(**{"do": "provider.api-error", "status": 503, "times": 1})
    assert list(cloud.network.networks())
    simulation.calm()
    creations = {"method": "POST", "path": "/compute/v2.1/servers"}
    lost = {"do": "provider.lost-reply", "requests": creations, "times": 1, "done": True}
    simulation.fault(**lost)
    refused(ConnectFailure, "", cloud.compute.create_server, **wanted)
    simulation.calm()
    assert len(list(cloud.compute.servers(name="more"))) == 1
    return port


def end(cloud, simulation, sub, router, floating, ports):
    cloud.network.delete_ip(floating)
    servers = list(cloud.compute.servers())
    for server in servers:
        cloud.compute.delete_server(server)
    for server in servers:
        cloud.compute.wait_for_delete(server, interval=0.1, wait=120)
    for port in ports:
        cloud.network.delete_port(port)
    cloud.network.remove_interface_from_router(router, subnet_id=sub.id)
    cloud.network.delete_router(router)
    cloud.network.delete_network(sub.network_id)
    cloud.delete_security_group("wall")
    cloud.compute.delete_keypair("me")
    assert simulation.things() == [], simulation.things()


def main():
    endpoint, address, _ = arguments()
    began = time.monotonic()
    cloud, simulation = cloud_of(endpoint), Simulation(address)
    flavor, image = offers(cloud)
    outside, net, sub, router, wall = foundation(cloud)
    server, port, floating = one_server(cloud, flavor, image, outside, net, wall)
    power(cloud, server)
    simple_server(cloud, flavor, image, net, wall)
    refusals(cloud, endpoint, flavor, image, net, sub, wall, port)
    other = faults(cloud, simulation, flavor, image, net)
    end(cloud, simulation, sub, router, floating, [port, other])
    seconds = time.monotonic() - began
    print(f"openstacksdk {version('openstacksdk')}: all as its client expects, in {seconds:.1f} s")


if __name__ == "__main__":
    main()
