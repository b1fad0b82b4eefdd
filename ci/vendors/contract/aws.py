"""The vendor's own client drives the simulated EC2 through the life of a small account.

    python -m contract.aws ENDPOINT SIMULATION

ENDPOINT is what the client talks to, SIMULATION the server itself, for its faults.

Knows nothing of how the simulated cloud is made. An assertion that fails is a difference between
it and what its vendor's client relies on.
"""

import time

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError, HTTPClientError

from .simulation import Simulation, arguments

REGION = "eu-central-1"
OTHER_REGION = "eu-west-1"
ANYWHERE = "0.0.0.0/0"


def client_of(endpoint, service="ec2", region=REGION, key="contract", tries=4):
    """A client whose credentials come from here, and from no file, variable or metadata."""
    retries = {"mode": "standard", "total_max_attempts": tries}
    return boto3.client(
        service,
        endpoint_url=endpoint,
        region_name=region,
        aws_access_key_id=key,
        aws_secret_access_key="any",
        config=Config(retries=retries, read_timeout=120),
    )


def refused(code, call, **named):
    """Makes a call that has to be refused with this code."""
    try:
        call(**named)
    except ClientError as refusal:
        found = refusal.response["Error"]["Code"]
        assert found == code, f"{found} instead of {code}: {refusal}"
        return
    raise AssertionError(f"it was not refused with {code}")


def tags(kind, name, **more):
    pairs = {"Name": name, **more}
    pairs = [{"Key": key, "Value": value} for key, value in pairs.items()]
    return [{"ResourceType": kind, "Tags": pairs}]


def listed(read, field, **named):
    """A list as soon as it has something: it knows new objects only after a time."""
    for _ in range(2_400):
        found = read(**named)[field]
        if found:
            return found
        time.sleep(0.05)
    raise AssertionError(f"{field} stays empty for {named}")


def offers(ec2, endpoint):
    """The image that a public parameter leads to."""
    assert REGION in {region["RegionName"] for region in ec2.describe_regions()["Regions"]}
    zones = ec2.describe_availability_zones()["AvailabilityZones"]
    assert all(zone["State"] == "available" for zone in zones) and len(zones) == 3
    pages = ec2.get_paginator("describe_instance_types").paginate()
    types = {one["InstanceType"]: one for page in pages for one in page["InstanceTypes"]}
    assert types["t3.micro"]["ProcessorInfo"]["SupportedArchitectures"] == ["x86_64"]
    systems = client_of(endpoint, "ssm")
    name = "/aws/service/debian/release/12/latest/amd64"
    image = systems.get_parameter(Name=name)["Parameter"]["Value"]
    shown = ec2.describe_images(Owners=["136693071363"])["Images"]
    assert [one["ImageId"] for one in shown] == [image] and shown[0]["Architecture"] == "x86_64"
    refused("ParameterNotFound", systems.get_parameter, Name="/aws/service/nothing")
    return image


def network(ec2):
    """A VPC with a subnet and a way to the internet."""
    vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16", TagSpecifications=tags("vpc", "net"))["Vpc"]
    assert vpc["State"] == "available" and vpc["Tags"] == [{"Key": "Name", "Value": "net"}]
    vpc = vpc["VpcId"]
    ec2.get_waiter("vpc_available").wait(VpcIds=[vpc], WaiterConfig={"Delay": 1})
    order = {"VpcId": vpc, "AvailabilityZone": REGION + "a"}
    subnet = ec2.create_subnet(CidrBlock="10.0.1.0/24", **order)["Subnet"]
    assert subnet["AvailableIpAddressCount"] == 251
    refused("InvalidSubnet.Conflict", ec2.create_subnet, CidrBlock="10.0.1.128/25", **order)
    gateway = ec2.create_internet_gateway()["InternetGateway"]["InternetGatewayId"]
    ec2.attach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
    main = [{"Name": "vpc-id", "Values": [vpc]}, {"Name": "association.main", "Values": ["true"]}]
    [table] = ec2.describe_route_tables(Filters=main)["RouteTables"]
    route = {"RouteTableId": table["RouteTableId"], "DestinationCidrBlock": ANYWHERE}
    assert ec2.create_route(GatewayId=gateway, **route)["Return"] is True
    refused("RouteAlreadyExists", ec2.create_route, GatewayId=gateway, **route)
    return vpc, subnet["SubnetId"], gateway


def firewall(ec2, vpc):
    order = {"GroupName": "wall", "Description": "ours", "VpcId": vpc}
    group = ec2.create_security_group(**order)["GroupId"]
    refused("InvalidGroup.Duplicate", ec2.create_security_group, **order)
    ports = {"IpProtocol": "tcp", "FromPort": 22, "ToPort": 22}
    sources = [{"CidrIp": "192.0.2.0/24"}, {"CidrIp": "198.51.100.0/24"}]
    rules = {"GroupId": group, "IpPermissions": [{**ports, "IpRanges": sources}]}
    ec2.authorize_security_group_ingress(**rules)
    refused("InvalidPermission.Duplicate", ec2.authorize_security_group_ingress, **rules)
    [shown] = ec2.describe_security_groups(GroupIds=[group])["SecurityGroups"]
    open_to = set()
    for rule in shown["IpPermissions"]:
        assert (rule["FromPort"], rule["ToPort"]) == (22, 22)
        open_to |= {source["CidrIp"] for source in rule["IpRanges"]}
    assert open_to == {"192.0.2.0/24", "198.51.100.0/24"}, open_to
    rules["IpPermissions"] = [{**ports, "IpRanges": sources[1:]}]
    ec2.revoke_security_group_ingress(**rules)
    refused("InvalidPermission.NotFound", ec2.revoke_security_group_ingress, **rules)
    return group


def order(image, subnet, group, name, **more):
    """What an instance is made from."""
    return {
        "ImageId": image,
        "InstanceType": "t3.micro",
        "MinCount": 1,
        "MaxCount": 1,
        "SubnetId": subnet,
        "SecurityGroupIds": [group],
        "TagSpecifications": tags("instance", name, role="web"),
        **more,
    }


def one_instance(ec2, wanted):
    """The same token gives the same instance, also at the third time."""
    wanted = {**wanted, "UserData": "#cloud-config\n", "ClientToken": "one-token"}
    first = ec2.run_instances(**wanted)["Instances"][0]
    assert first["State"] == {"Code": 0, "Name": "pending"}
    for _ in range(2):
        again = ec2.run_instances(**wanted)["Instances"][0]
        assert again["InstanceId"] == first["InstanceId"]
    changed = {**wanted, "InstanceType": "t3.medium"}
    refused("IdempotentParameterMismatch", ec2.run_instances, **changed)
    by_token = [{"Name": "client-token", "Values": ["one-token"]}]
    [found] = listed(ec2.describe_instances, "Reservations", Filters=by_token)
    assert [one["InstanceId"] for one in found["Instances"]] == [first["InstanceId"]]
    ids = {"InstanceIds": [first["InstanceId"]]}
    ec2.get_waiter("instance_running").wait(**ids, WaiterConfig={"Delay": 1})
    shown = ec2.describe_instances(**ids)["Reservations"][0]["Instances"][0]
    assert shown["PrivateIpAddress"].startswith("10.0.1.") and shown["PublicIpAddress"]
    assert {"Key": "role", "Value": "web"} in shown["Tags"] and shown["LaunchTime"].year > 2000
    # On demand: the field is there only for spot instances.
    assert "InstanceLifecycle" not in shown and "StateReason" not in shown, shown
    return first["InstanceId"]


def power(ec2, instance):
    """A stopped instance has no public address, and gets another one."""
    ids, quickly = {"InstanceIds": [instance]}, {"WaiterConfig": {"Delay": 1}}

    def shown():
        return ec2.describe_instances(**ids)["Reservations"][0]["Instances"][0]

    before = shown()
    ec2.reboot_instances(**ids)
    assert shown() == before
    [stopping] = ec2.stop_instances(**ids)["StoppingInstances"]
    assert stopping["CurrentState"] == {"Code": 64, "Name": "stopping"}
    ec2.get_waiter("instance_stopped").wait(**ids, **quickly)
    assert "PublicIpAddress" not in shown()
    refused("IncorrectState", ec2.reboot_instances, **ids)
    [starting] = ec2.start_instances(**ids)["StartingInstances"]
    assert starting["PreviousState"] == {"Code": 80, "Name": "stopped"}
    ec2.get_waiter("instance_running").wait(**ids, **quickly)
    after = shown()
    assert after["PublicIpAddress"] != before["PublicIpAddress"]
    assert after["PrivateIpAddress"] == before["PrivateIpAddress"]


def refusals(ec2, endpoint, wanted, subnet, group, instance):
    refused("InvalidAMIID.NotFound", ec2.run_instances, **{**wanted, "ImageId": "ami-1"})
    refused("InvalidSubnetID.NotFound", ec2.run_instances, **{**wanted, "SubnetId": "subnet-1"})
    refused("InvalidInstanceID.NotFound", ec2.describe_instances, InstanceIds=["i-1"])
    refused("DependencyViolation", ec2.delete_subnet, SubnetId=subnet)
    refused("DependencyViolation", ec2.delete_security_group, GroupId=group)
    refused("AuthFailure", client_of(endpoint, key="wrong").describe_vpcs)
    # What is in one region does not exist in the other.
    other = client_of(endpoint, region=OTHER_REGION)
    refused("InvalidInstanceID.NotFound", other.describe_instances, InstanceIds=[instance])
    assert other.describe_vpcs()["Vpcs"] == []


def faults(ec2, endpoint, simulation, wanted):
    hasty = client_of(endpoint, tries=1)
    simulation.fault(**{"do": "provider.quota", "limit": 1})
    refused("VcpuLimitExceeded", hasty.run_instances, **wanted)
    simulation.calm()
    simulation.fault(**{"do": "provider.stock-out", "where": {"region": REGION}})
    refused("InsufficientInstanceCapacity", hasty.run_instances, **wanted)
    simulation.calm()
    # What the client is to try again, it does.
    simulation.fault(**{"do": "provider.api-error", "status": 503, "times": 2})
    refused("Unavailable", hasty.describe_vpcs)
    assert ec2.describe_vpcs()["Vpcs"]
    simulation.calm()


def lost_reply(ec2, endpoint, simulation, wanted):
    """The client sends the request again, with the token that it gave it, and has one instance."""
    runs = {"path": "/RunInstances"}
    lost = {"do": "provider.lost-reply", "requests": runs, "times": 1, "done": True}
    simulation.fault(**lost)
    made = ec2.run_instances(**wanted)["Instances"][0]["InstanceId"]
    simulation.calm()
    simulation.fault(**{**lost, "done": False})
    try:
        client_of(endpoint, tries=1).run_instances(**wanted)
    except HTTPClientError:
        pass
    else:
        raise AssertionError("there was an answer")
    simulation.calm()
    instances = [one for one in simulation.things() if one["kind"] == "instance"]
    assert len(instances) == 2 and instances[1]["id"] == int(made[2:], 16), instances


def end(ec2, simulation, vpc, subnet, gateway, group):
    named = [{"Name": "tag:role", "Values": ["web"]}]
    for _ in range(2_400):
        pages = ec2.get_paginator("describe_instances").paginate(Filters=named)
        each = [each for page in pages for each in page["Reservations"]]
        instances = [one["InstanceId"] for each in each for one in each["Instances"]]
        if len(instances) == 2:
            break
        time.sleep(0.05)
    ending = ec2.terminate_instances(InstanceIds=instances)["TerminatingInstances"]
    assert {one["CurrentState"]["Name"] for one in ending} == {"shutting-down"}
    ended = ec2.get_waiter("instance_terminated")
    ended.wait(InstanceIds=instances, WaiterConfig={"Delay": 1})
    ec2.delete_security_group(GroupId=group)
    ec2.detach_internet_gateway(InternetGatewayId=gateway, VpcId=vpc)
    ec2.delete_internet_gateway(InternetGatewayId=gateway)
    ec2.delete_subnet(SubnetId=subnet)
    ec2.delete_vpc(VpcId=vpc)
    assert simulation.things() == [], simulation.things()


def main():
    endpoint, address, _ = arguments()
    began = time.monotonic()
    ec2, simulation = client_of(endpoint), Simulation(address)
    image = offers(ec2, endpoint)
    vpc, subnet, gateway = network(ec2)
    group = firewall(ec2, vpc)
    wanted = order(image, subnet, group, "first")
    instance = one_instance(ec2, wanted)
    power(ec2, instance)
    refusals(ec2, endpoint, wanted, subnet, group, instance)
    faults(ec2, endpoint, simulation, wanted)
    lost_reply(ec2, endpoint, simulation, wanted)
    end(ec2, simulation, vpc, subnet, gateway, group)
    seconds = time.monotonic() - began
    print(f"boto3 {boto3.__version__}: all as its client expects, in {seconds:.1f} s")


if __name__ == "__main__":
    main()
