"""What the cloud of ci/vendors/openstack begins with: `identity` before the services start, `cloud` afterwards."""
import sys

import openstack

cloud = openstack.connect(
    auth={
        "auth_url": "http://127.0.0.1:5000/v3",
        "username": "admin",
        "password": "quorate",
        "project_name": "admin",
        "user_domain_id": "default",
        "project_domain_id": "default",
    },
    region_name="RegionOne",
)

SERVICES = {
    "nova": ("compute", "http://127.0.0.1:8774/v2.1"),
    "placement": ("placement", "http://127.0.0.1:8778"),
    "neutron": ("network", "http://127.0.0.1:9696"),
    "glance": ("image", "http://127.0.0.1:9292"),
}


def identity():
    """Users of the services, their addresses, and alice, who may do what a tenant may."""
    api = cloud.identity

    def role(name):
        return api.find_role(name) or api.create_role(name=name)

    def user(name):
        return api.create_user(name=name, password="quorate", domain_id="default")

    service = api.create_project(name="service", domain_id="default")
    for name, (kind, url) in SERVICES.items():
        person = user(name)
        for right in (role("admin"), role("service")):
            api.assign_project_role_to_user(service, person, right)
        entry = api.create_service(name=name, type=kind)
        for interface in ("public", "internal", "admin"):
            api.create_endpoint(
                service_id=entry.id, interface=interface, url=url, region_id="RegionOne"
            )
    tenant = api.create_project(name="tenant", domain_id="default")
    api.assign_project_role_to_user(tenant, user("alice"), role("member"))


def offers():
    """Flavors, an image of zeros, and an external network."""
    for number, (name, ram, disk) in enumerate((("m1.tiny", 512, 1), ("m1.small", 2048, 20)), 1):
        cloud.compute.create_flavor(name=name, ram=ram, vcpus=1, disk=disk, flavor_id=str(number))
    cloud.image.create_image(
        name="cirros",
        disk_format="raw",
        container_format="bare",
        visibility="public",
        data=b"\0" * 1024 * 1024,
        wait=True,
    )
    network = cloud.network.create_network(
        name="ext",
        is_router_external=True,
        provider_network_type="flat",
        provider_physical_network="physnet1",
    )
    cloud.network.create_subnet(
        network_id=network.id, name="ext", ip_version=4, cidr="203.0.113.0/24", is_dhcp_enabled=False
    )


{"identity": identity, "cloud": offers}[sys.argv[1]]()
