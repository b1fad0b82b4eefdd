"""Logs in with one vendor's library in its default way, and sends one request to the mock in $MOCK."""

import contextlib
import os
import re
import sys
from typing import Any

import requests

from .. import simulation  # noqa: F401 (ends this program if a library looks for another host)

MOCK = os.environ["MOCK"]


class ToMock(requests.Session):
    """For token services whose addresses a library does not let one choose."""

    def request(self, method: str, url: str, *args: Any, **options: Any) -> requests.Response:  # type: ignore[override]
        return super().request(method, re.sub("^https://[^/]+", MOCK, url), *args, **options)


def aws() -> None:
    import botocore.exceptions
    import botocore.session

    with contextlib.suppress(botocore.exceptions.ClientError, botocore.parsers.ResponseParserError):
        botocore.session.get_session().create_client("ec2", "eu-central-1").describe_regions()


def gcp() -> None:
    import google.auth
    from google.auth.transport.requests import Request

    request = Request(ToMock())
    credentials, project = google.auth.default(["https://www.googleapis.com/auth/compute"], request)
    credentials.refresh(request)
    headers: dict[str, str] = {}
    credentials.apply(headers)
    requests.get(f"{MOCK}/compute/v1/projects/{project}", headers=headers)


def azure() -> None:
    from azure.core.pipeline.transport import RequestsTransport
    from azure.identity import DefaultAzureCredential

    credential = DefaultAzureCredential(
        transport=RequestsTransport(session=ToMock()),
        disable_instance_discovery=True,
        exclude_managed_identity_credential=True,
    )
    token = credential.get_token("https://management.azure.com/.default").token
    requests.get(f"{MOCK}/subscriptions/any", headers={"authorization": f"Bearer {token}"})


def openstack() -> None:
    import openstack

    with contextlib.suppress(openstack.exceptions.SDKException):
        openstack.connect().authorize()


{"aws": aws, "gcp": gcp, "azure": azure, "openstack": openstack}[sys.argv[1]]()
