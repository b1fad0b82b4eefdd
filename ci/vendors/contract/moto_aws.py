"""Quorate's adapters for EC2 and Route 53 against moto, which others have written from AWS's behaviour.

    python -m contract.moto_aws ec2|route53 COMMAND...

COMMAND is the adapter's test; it finds moto in QUORATE_MOTO. For EC2, moto checks each signature, and allows only
what the policy in docs/reference/providers.md allows. It cannot check signatures of Route 53. Afterwards boto3 reads what is
left.
"""

import io
import json
import logging
import os
import pathlib
import re
import subprocess
import sys
import threading
import urllib.parse
import urllib.request
from xml.sax.saxutils import escape

from . import simulation  # noqa: F401 - from here on, only this machine can be reached

import boto3
from botocore.exceptions import ClientError
from moto.route53.models import ChangeList
from moto.server import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import make_server

REGION = "eu-central-1"
PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/reference/providers.md"


def policy():
    """The policy for AWS, as the docs have it."""
    return re.search(r"### AWS: permissions.*?```json\n(.*?)```", PAGE.read_text(), re.S)[1]


class WithPlacementGroups:
    """moto, with the three actions for placement groups that it lacks."""

    def __init__(self, moto):
        self.moto, self.groups = moto, {}
        self.allowed = json.loads(policy())["Statement"][0]["Action"]

    def __call__(self, environ, respond):
        body = environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
        environ["wsgi.input"] = io.BytesIO(body)
        form = dict(urllib.parse.parse_qsl(body.decode()))
        action = form.get("Action", "")
        if "PlacementGroup" not in action:
            return self.moto(environ, respond)
        assert f"ec2:{action}" in self.allowed, action
        region = environ["HTTP_AUTHORIZATION"].split("/")[2]
        inner = self.answer(action, form, self.groups.setdefault(region, {}))
        respond("200 OK", [("Content-Type", "text/xml")])
        return [f"<{action}Response>{inner}</{action}Response>".encode()]

    @staticmethod
    def answer(action, form, groups):
        if action == "DescribePlacementGroups":
            return f"<placementGroupSet>{''.join(f'<item>{it}</item>' for it in groups.values())}</placementGroupSet>"
        name = form["GroupName"]
        if action == "DeletePlacementGroup":
            del groups[name]
            return "<return>true</return>"
        tags = "".join(f"<item><key>{escape(key)}</key><value>{escape(form[field[:-3] + 'Value'])}</value></item>"
                       for field, key in form.items() if field.endswith(".Key"))
        groups[name] = (f"<groupName>{name}</groupName><groupId>pg-{len(groups):017x}</groupId>"
                        f"<state>available</state><strategy>spread</strategy><tagSet>{tags}</tagSet>")
        return f"<placementGroup>{groups[name]}</placementGroup>"


def client(service, endpoint, key=None):
    key = key or {"AccessKeyId": "AKIDEXAMPLE", "SecretAccessKey": "contract"}
    return boto3.client(service, endpoint_url=endpoint, region_name=REGION, aws_access_key_id=key["AccessKeyId"],
                        aws_secret_access_key=key["SecretAccessKey"])


def check_requests(endpoint, checked):
    """Switches moto's check of signatures and policies."""
    data = b"0" if checked else b"inf"
    headers = {"Content-Type": "text/plain"}
    urllib.request.urlopen(urllib.request.Request(endpoint + "/moto-api/reset-auth", data, headers)).close()


def refused(request):
    try:
        request()
    except ClientError:
        return True
    return False


def ec2(endpoint, server, run):
    iam = client("iam", endpoint)
    iam.create_user(UserName="quorate")
    iam.put_user_policy(UserName="quorate", PolicyName="quorate", PolicyDocument=policy())
    key = iam.create_access_key(UserName="quorate")["AccessKey"]
    key = {"AccessKeyId": key["AccessKeyId"], "SecretAccessKey": key["SecretAccessKey"], "Region": REGION}
    check_requests(endpoint, True)
    assert refused(client("ec2", endpoint, key).describe_key_pairs), "moto ignores the policy"
    assert refused(client("ec2", endpoint, {**key, "SecretAccessKey": "x"}).describe_vpcs), "moto ignores signatures"
    run(QUORATE_MOTO_KEY=json.dumps(key))
    check_requests(endpoint, False)
    api = client("ec2", endpoint)
    instances = [it for some in api.describe_instances()["Reservations"] for it in some["Instances"]]
    assert [it["State"]["Name"] for it in instances] == ["terminated"], instances
    for read, field in [(api.describe_vpcs, "Vpcs"), (api.describe_subnets, "Subnets"),
                        (api.describe_security_groups, "SecurityGroups"), (api.describe_volumes, "Volumes"),
                        (api.describe_internet_gateways, "InternetGateways")]:
        left = [it for it in read()[field] if it.get("Tags")]
        assert not left, left
    assert not any(server.groups.values()), server.groups


def forget_deleted_record_sets():
    """moto looks for duplicates among all changes so far, and so refuses to create a deleted record set again."""
    remember = ChangeList.append

    def append(changes, change):
        remember(changes, change)
        if change["Action"] == "DELETE":
            changes[:] = [it for it in changes if it["ResourceRecordSet"] != change["ResourceRecordSet"]]

    ChangeList.append = append


def route53(endpoint, _, run):
    forget_deleted_record_sets()
    api = client("route53", endpoint)
    zone = api.create_hosted_zone(Name="example.test", CallerReference="contract")["HostedZone"]["Id"]
    before = api.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
    run()
    assert api.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"] == before
    assert api.list_health_checks()["HealthChecks"] == []


def main():
    service, *command = sys.argv[1:]
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    app = WithPlacementGroups(DomainDispatcherApplication(create_backend_app))
    server = make_server("127.0.0.1", 0, app, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    endpoint = f"http://127.0.0.1:{server.port}"

    def run(**more):
        done = subprocess.run(command, env={**os.environ, "QUORATE_MOTO": endpoint, **more}, text=True,
                              stdout=subprocess.PIPE)
        if done.returncode or " 1 passed" not in done.stdout:
            sys.exit(done.stdout)

    {"ec2": ec2, "route53": route53}[service](endpoint, app, run)
    print(f"moto: the adapter for {service} works, and leaves nothing")


if __name__ == "__main__":
    main()
