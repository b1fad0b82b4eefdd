"""The vendor's own clients drive the simulated Azure through the life of a small resource group.

    python -m contract.azure ENDPOINT SIMULATION

ENDPOINT is what the clients talk to, SIMULATION the server itself, for its faults.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its vendor's clients rely on.
"""

import base64
import time
from importlib.metadata import version

from azure.core.credentials import AccessToken, AccessTokenInfo
from azure.core.exceptions import (
    ClientAuthenticationError,
    HttpResponseError,
    ResourceExistsError,
    ResourceNotFoundError,
    ServiceRequestError,
    ServiceResponseError,
)
from azure.mgmt.compute import ComputeManagementClient
from azure.mgmt.network import NetworkManagementClient
from azure.mgmt.resource.resources import ResourceManagementClient

from .simulation import KEY, Simulation, arguments

SUBSCRIPTION = "5ca1ab1e-0000-4000-8000-000000000001"
REGION, GROUP = "westeurope", "lab"
CLOUD_INIT = base64.b64encode(b"#cloud-config\n").decode()


class Token:
    """A credential that asks nobody for its token."""

    def __init__(self, text):
        self.text = text

    def get_token(self, *scopes, **named):
        return AccessToken(self.text, int(time.time()) + 3600)

    def get_token_info(self, *scopes, options=None):
        return AccessTokenInfo(self.text, int(time.time()) + 3600)


class Operations:
    """The operations on one type of object, with plain HTTP allowed, which stays on loopback."""

    def __init__(self, operations):
        self.operations = operations

    def __getattr__(self, name):
        call = getattr(self.operations, name)
        return lambda *arguments, **named: call(*arguments, enforce_https=False, **named)


class Cloud:
    """`groups`, `machines` and the like."""

    def __init__(self, endpoint, token="contract", retries=3):
        named = {"base_url": endpoint, "credential_scopes": ["any"], "polling_interval": 0}
        named |= {"retry_total": retries, "retry_backoff_factor": 0.1}
        clients = [ResourceManagementClient, NetworkManagementClient, ComputeManagementClient]
        resource, network, compute = [one(Token(token), SUBSCRIPTION, **named) for one in clients]
        self.groups = Operations(resource.resource_groups)
        self.networks = Operations(network.virtual_networks)
        self.subnets = Operations(network.subnets)
        self.walls = Operations(network.network_security_groups)
        self.interfaces = Operations(network.network_interfaces)
        self.addresses = Operations(network.public_ip_addresses)
        self.machines = Operations(compute.virtual_machines)
        self.sizes = Operations(compute.resource_skus)
        self.images = Operations(compute.virtual_machine_images)


def refused(kind, code, call, *arguments, **named):
    """Makes a call that has to be refused with this exception and Azure's code."""
    try:
        call(*arguments, **named)
    except HttpResponseError as refusal:
        assert type(refusal) is kind and refusal.error.code == code, repr(refusal)
        return
    raise AssertionError(f"it was not refused with {code}")


def offers(cloud):
    sizes = {size.name: size for size in cloud.sizes.list(filter=f"location eq '{REGION}'")}
    able = {one.name: one.value for one in sizes["Standard_B2s"].capabilities}
    assert able["vCPUs"] == "2" and sizes["Standard_B2s"].restrictions == []
    [newest] = cloud.images.list(REGION, "Debian", "debian-12", "12-gen2")
    image = cloud.images.get(REGION, "Debian", "debian-12", "12-gen2", newest.name)
    assert image.architecture == "x64"


def foundation(cloud):
    """A network with a subnet, and a security group."""
    group = cloud.groups.create_or_update(GROUP, {"location": REGION, "tags": {"owner": "lab"}})
    assert group.properties.provisioning_state == "Succeeded" and group.tags == {"owner": "lab"}
    space = {"addressPrefixes": ["10.0.0.0/16"]}
    net = {"location": REGION, "properties": {"addressSpace": space}}
    made = cloud.networks.begin_create_or_update(GROUP, "net", net).result()
    assert made.address_space.address_prefixes == ["10.0.0.0/16"] and made.location == REGION
    sub = {"properties": {"addressPrefix": "10.0.1.0/24"}}
    sub = cloud.subnets.begin_create_or_update(GROUP, "net", "sub", sub).result()
    assert cloud.subnets.get(GROUP, "net", "sub").address_prefix == "10.0.1.0/24"
    assert [one.id for one in cloud.networks.get(GROUP, "net").subnets] == [sub.id]
    rule = {"access": "Allow", "direction": "Inbound", "protocol": "Tcp", "priority": 100}
    rule |= {"sourceAddressPrefixes": ["192.0.2.0/24"], "sourcePortRange": "*"}
    rule |= {"destinationAddressPrefix": "*", "destinationPortRange": "22"}
    rules = [{"name": "ssh", "properties": rule}]
    wall = {"location": REGION, "properties": {"securityRules": rules}}
    wall = cloud.walls.begin_create_or_update(GROUP, "wall", wall).result()
    [shown] = wall.security_rules
    assert shown.priority == 100 and shown.source_address_prefixes == ["192.0.2.0/24"]
    rules += [{**rules[0], "name": "twice"}]
    twice = {"location": REGION, "properties": {"securityRules": rules}}
    change = cloud.walls.begin_create_or_update
    refused(HttpResponseError, "SecurityRuleConflict", change, GROUP, "wall", twice)
    return sub, wall


def order(network, **more):
    """What a machine is made from."""
    image = {"publisher": "Debian", "offer": "debian-12", "sku": "12-gen2", "version": "latest"}
    ssh = {"publicKeys": [{"path": "/home/me/.ssh/authorized_keys", "keyData": KEY}]}
    linux = {"disablePasswordAuthentication": True, "ssh": ssh}
    user = {"adminUsername": "me", "computerName": "lab", "linuxConfiguration": linux}
    properties = {
        "hardwareProfile": {"vmSize": "Standard_B2s"},
        "storageProfile": {"imageReference": image, "osDisk": {"createOption": "FromImage"}},
        "osProfile": {**user, "customData": CLOUD_INIT},
        "networkProfile": network,
    }
    return {"location": REGION, "tags": {"role": "web"}, "properties": {**properties, **more}}


def with_machine(sub, wall, name):
    """An interface and a public address that come and go with their machine."""
    gone = {"deleteOption": "Delete"}
    address = {"name": f"{name}-ip", "sku": {"name": "Standard"}, "properties": gone}
    inner = {"subnet": {"id": sub.id}, "publicIPAddressConfiguration": address}
    inner = [{"name": "main", "properties": inner}]
    one = {"networkSecurityGroup": {"id": wall.id}, "ipConfigurations": inner, "primary": True}
    one = {"name": name, "properties": {**one, **gone}}
    return {"networkApiVersion": "2022-11-01", "networkInterfaceConfigurations": [one]}


def one_machine(cloud, sub, wall):
    """The same request again makes nothing new; another one with its name is refused."""
    wanted = order(with_machine(sub, wall, "first"))
    work = cloud.machines.begin_create_or_update(GROUP, "first", wanted)
    again = cloud.machines.begin_create_or_update(GROUP, "first", wanted)
    machine = work.result()
    assert again.result().id == machine.id and machine.provisioning_state == "Succeeded"
    assert machine.tags == {"role": "web"} and machine.hardware_profile.vm_size == "Standard_B2s"
    other = order(with_machine(sub, wall, "first"))
    other["properties"]["osProfile"]["customData"] = "AAAA"
    change = cloud.machines.begin_create_or_update
    refused(ResourceExistsError, "PropertyChangeNotAllowed", change, GROUP, "first", other)
    view = cloud.machines.get(GROUP, "first", expand="instanceView").instance_view
    assert "PowerState/running" in [one.code for one in view.statuses]
    [reference] = machine.network_profile.network_interfaces
    interface = cloud.interfaces.get(GROUP, reference.id.rsplit("/", 1)[1])
    [configuration] = interface.ip_configurations
    assert configuration.private_ip_address.startswith("10.0.1.")
    address = configuration.public_ip_address.id.rsplit("/", 1)[1]
    assert cloud.addresses.get(GROUP, address).ip_address
    assert [one.name for one in cloud.machines.list(GROUP)] == ["first"]
    assert [one.name for one in cloud.machines.list_all()] == ["first"]


def power(cloud, simulation):
    """A start without capacity fails, and leaves the machine deallocated."""

    def codes():
        view = cloud.machines.get(GROUP, "first", expand="instanceView").instance_view
        return [one.code for one in view.statuses]

    def act(action):
        getattr(cloud.machines, f"begin_{action}")(GROUP, "first").result()

    steps = [("restart", "running"), ("power_off", "stopped"), ("start", "running")]
    for action, state in [*steps, ("deallocate", "deallocated")]:
        act(action)
        assert codes() == ["ProvisioningState/succeeded", f"PowerState/{state}"], action
    refused(ResourceExistsError, "OperationNotAllowed", act, "restart")
    simulation.fault(do="provider.stock-out")
    refused(HttpResponseError, "AllocationFailed", act, "start")
    assert codes() == ["ProvisioningState/failed", "PowerState/deallocated"]
    simulation.calm()
    act("start")
    assert codes() == ["ProvisioningState/succeeded", "PowerState/running"]


def own_interface(cloud, sub):
    """A machine at an interface and an address that were there before, and stay."""
    wanted = {"location": REGION, "sku": {"name": "Standard"}}
    wanted["properties"] = {"publicIPAllocationMethod": "Static"}
    address = cloud.addresses.begin_create_or_update(GROUP, "own", wanted).result()
    inner = {"subnet": {"id": sub.id}, "publicIPAddress": {"id": address.id}}
    inner = {"ipConfigurations": [{"name": "main", "properties": inner}]}
    wanted = {"location": REGION, "properties": inner}
    interface = cloud.interfaces.begin_create_or_update(GROUP, "own", wanted).result()
    assert address.ip_address and interface.ip_configurations[0].private_ip_address
    wanted = order({"networkInterfaces": [{"id": interface.id}]})
    machine = cloud.machines.begin_create_or_update(GROUP, "own", wanted).result()
    user = cloud.interfaces.get(GROUP, "own").virtual_machine
    assert user.id == machine.id
    refused(HttpResponseError, "NicInUse", cloud.interfaces.begin_delete, GROUP, "own")
    cloud.machines.begin_delete(GROUP, "own").result()
    assert cloud.interfaces.get(GROUP, "own").virtual_machine is None
    cloud.interfaces.begin_delete(GROUP, "own").result()
    cloud.addresses.begin_delete(GROUP, "own").result()


def refusals(cloud, endpoint, sub, wall):
    refused(ResourceNotFoundError, "ResourceNotFound", cloud.machines.get, GROUP, "nobody")
    refused(ResourceNotFoundError, "ResourceGroupNotFound", cloud.machines.get, "none", "nobody")
    wrong = order(with_machine(sub, wall, "x"), hardwareProfile={"vmSize": "Standard_Z1"})
    create = cloud.machines.begin_create_or_update
    refused(HttpResponseError, "InvalidParameter", create, GROUP, "x", wrong)
    used = "InUseNetworkSecurityGroupCannotBeDeleted"
    refused(HttpResponseError, used, cloud.walls.begin_delete, GROUP, "wall")
    used = "InUseSubnetCannotBeDeleted"
    refused(HttpResponseError, used, cloud.networks.begin_delete, GROUP, "net")
    refused(HttpResponseError, used, cloud.subnets.begin_delete, GROUP, "net", "sub")
    stranger = Cloud(endpoint, "wrong").groups.get
    refused(ClientAuthenticationError, "InvalidAuthenticationToken", stranger, GROUP)


def faults(cloud, endpoint, simulation, sub, wall):
    hasty = Cloud(endpoint, retries=0)
    create = hasty.machines.begin_create_or_update
    wanted = order(with_machine(sub, wall, "more"))
    simulation.fault(**{"do": "provider.quota", "limit": 1})
    refused(ResourceExistsError, "OperationNotAllowed", create, GROUP, "more", wanted)
    simulation.calm()
    # What the client is to try again, it does.
    simulation.fault(**{"do": "provider.api-error", "status": 503, "times": 1})
    assert list(cloud.groups.list())
    simulation.calm()
    creations = {"method": "PUT"}
    lost = {"do": "provider.lost-reply", "requests": creations, "times": 1, "done": True}
    simulation.fault(**lost)
    try:
        create(GROUP, "more", wanted)
    except (ServiceRequestError, ServiceResponseError):
        pass
    else:
        raise AssertionError("there was an answer")
    simulation.calm()
    assert create(GROUP, "more", wanted).result().provisioning_state == "Succeeded"
    machines = [one["name"] for one in simulation.things() if one["kind"] == "virtualMachine"]
    assert machines == ["first", "more"], machines


def end(cloud, simulation):
    """A machine takes its parts along, and the group takes the rest."""
    cloud.machines.begin_delete(GROUP, "first").result()
    assert [one.name for one in cloud.interfaces.list(GROUP)] == [
        one["name"] for one in simulation.things() if one["kind"] == "networkInterface"
    ]
    cloud.groups.begin_delete(GROUP).result()
    assert simulation.things() == [], simulation.things()


def main():
    endpoint, address, _ = arguments()
    began = time.monotonic()
    cloud, simulation = Cloud(endpoint), Simulation(address)
    offers(cloud)
    sub, wall = foundation(cloud)
    one_machine(cloud, sub, wall)
    power(cloud, simulation)
    own_interface(cloud, sub)
    refusals(cloud, endpoint, sub, wall)
    faults(cloud, endpoint, simulation, sub, wall)
    end(cloud, simulation)
    seconds = time.monotonic() - began
    name = "azure-mgmt-compute"
    print(f"{name} {version(name)}: all as its client expects, in {seconds:.1f} s")


if __name__ == "__main__":
    main()
