"""The environments and files with which people and pipelines log in. `@MOCK@`, `@IAM@` and `@HOME@` are filled in."""

import hashlib
import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .mock import FAR


@dataclass
class Configuration:
    vendor: str
    name: str
    variables: dict[str, str]
    files: dict[str, str] = field(default_factory=dict)
    # If Quorate does not support it: a part of its message.
    refusal: str = ""


def aws(name: str, config: str = "", credentials: str = "", **variables: str) -> Configuration:
    session = {"accessToken": "t", "expiresAt": FAR, "startUrl": "https://sso.example", "region": "eu-central-1"}
    printed = {"Version": 1, "AccessKeyId": "process", "SecretAccessKey": "s"}
    files = {
        ".aws/config": config,
        ".aws/credentials": credentials,
        "token": "oidc",
        "other": key("default", "other-file"),
        "bin/print-key": f"#!/bin/sh\necho '{json.dumps(printed)}'",
    }
    for cached in ("company", "https://sso.example"):
        files[f".aws/sso/cache/{hashlib.sha1(cached.encode()).hexdigest()}.json"] = json.dumps(session)
    return Configuration("aws", name, variables, files)


def key(section: str, name: str) -> str:
    return f"[{section}]\naws_access_key_id = {name}\naws_secret_access_key = s\n"


def role(name: str, source: str) -> str:
    return f"[profile {name}]\nrole_arn = arn:aws:iam::123456789012:role/{name}\n{source}\n"


KEYS = key("default", "default") + key("prod", "base")
KEY_VARIABLES = {"AWS_ACCESS_KEY_ID": "variables", "AWS_SECRET_ACCESS_KEY": "s"}
WEB = {"AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/job", "AWS_WEB_IDENTITY_TOKEN_FILE": "@HOME@/token"}
SSO_ROLE = "[profile sso]\nsso_account_id = 123456789012\nsso_role_name = admin\n"
SSO_START = "sso_start_url = https://sso.example\nsso_region = eu-central-1\n"
SSO = f"{SSO_ROLE}sso_session = company\n[sso-session company]\n{SSO_START}"
PROCESS = "[default]\ncredential_process = print-key\n"
AWS = [
    aws("the default profile", "", KEYS),
    aws("a named profile", "", KEYS, AWS_PROFILE="prod"),
    aws("the older variable for the profile", "", KEYS, AWS_DEFAULT_PROFILE="prod"),
    aws("variables beside a profile", "", KEYS, AWS_PROFILE="prod", **KEY_VARIABLES),
    aws("a key in the config file", key("profile prod", "config"), AWS_PROFILE="prod"),
    aws("a key in both files", key("default", "config"), KEYS),
    aws("another credentials file", "", KEYS, AWS_SHARED_CREDENTIALS_FILE="@HOME@/other"),
    aws("capitals and CRLF", "", "[default]\r\nAWS_ACCESS_KEY_ID=caps\r\nAWS_SECRET_ACCESS_KEY=s\r\n"),
    aws("a role that is its own source", role("prod", "source_profile = prod"), KEYS, AWS_PROFILE="prod"),
    aws("a role with another source", role("ops", "source_profile = default"), KEYS, AWS_PROFILE="ops"),
    aws("a chain of roles", role("a", "source_profile = prod") + role("b", "source_profile = a"), KEYS, AWS_PROFILE="b"),
    aws("a role beside variables", role("ops", "credential_source = Environment"), AWS_PROFILE="ops", **KEY_VARIABLES),
    aws("a web identity", **WEB),
    aws("a web identity beside a key", "", KEYS, **WEB),
    aws("a web identity in a profile", role("ci", "web_identity_token_file = @HOME@/token"), KEYS, AWS_PROFILE="ci"),
    aws("single sign-on", SSO, KEYS, AWS_PROFILE="sso"),
    aws("the older single sign-on, beside a key", SSO_ROLE + SSO_START, key("sso", "stale"), AWS_PROFILE="sso"),
    aws("a role after single sign-on", role("ops", "source_profile = sso") + SSO, AWS_PROFILE="ops"),
    aws("a process", PROCESS),
    aws("a process beside a key", PROCESS, KEYS),
]


def gcp(name: str, credentials: dict[str, Any], refusal: str = "", **variables: str) -> Configuration:
    """The project is in a variable, unless the credentials have one."""
    if "project_id" not in credentials:
        variables = variables or {"GOOGLE_CLOUD_PROJECT": "prod"}
    files = {
        "key.json": json.dumps(credentials),
        ".config/gcloud/application_default_credentials.json": json.dumps({**USER, "refresh_token": "gcloud"}),
        "token": "file",
        "token.json": '{"id": "field"}',
    }
    return Configuration("gcp", name, {"GOOGLE_APPLICATION_CREDENTIALS": "@HOME@/key.json", **variables}, files, refusal)


def federated(**source: Any) -> dict[str, Any]:
    return {
        "type": "external_account",
        "audience": "//iam.googleapis.com/projects/1/locations/global/workloadIdentityPools/ci/providers/ci",
        "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
        "token_url": "@MOCK@/token",
        "credential_source": source,
    }


USER = {"type": "authorized_user", "client_id": "c", "client_secret": "s", "refresh_token": "alice"}
SERVICE_ACCOUNT = {
    "type": "service_account",
    "project_id": "own",
    "client_email": "robot@own.iam.gserviceaccount.com",
    "token_uri": "@MOCK@/token",
    "private_key": (Path(__file__).parents[4] / "backends/testing/support/src/rsa_key.pem").read_text(),
}
ACTS = {
    "service_account_impersonation_url": "@IAM@/v1/projects/-/serviceAccounts/"
    "deployer@prod.iam.gserviceaccount.com:generateAccessToken"
}
IMPERSONATED = {"type": "impersonated_service_account", **ACTS}
JOB = {"url": "@MOCK@/job?audience=pool", "headers": {"Authorization": "Bearer github"}}
GCP = [
    gcp("a user", USER),
    gcp("the login of gcloud", USER, GOOGLE_APPLICATION_CREDENTIALS="", GCLOUD_PROJECT="older"),
    gcp("a quota project", {**USER, "quota_project_id": "sandbox"}),
    gcp("two quota projects", {**USER, "quota_project_id": "a"}, GOOGLE_CLOUD_PROJECT="p", GOOGLE_CLOUD_QUOTA_PROJECT="b"),
    gcp("two variables for the project", USER, GOOGLE_CLOUD_PROJECT="newer", GCLOUD_PROJECT="older"),
    gcp("a service account", SERVICE_ACCOUNT),
    gcp("a service account in another project", SERVICE_ACCOUNT, GOOGLE_CLOUD_PROJECT="prod"),
    gcp("federation with a file", federated(file="@HOME@/token")),
    gcp("federation with a field", federated(file="@HOME@/token.json", format={"type": "json", "subject_token_field_name": "id"})),
    gcp("GitHub Actions", {**federated(**JOB, format={"type": "json", "subject_token_field_name": "value"}), **ACTS}),
    gcp("federation with text from a URL", federated(**JOB), "neither from a file"),
    gcp("a user as a service account", {**IMPERSONATED, "source_credentials": USER, "quota_project_id": "q"}),
    gcp("impersonation with delegates", {**IMPERSONATED, "source_credentials": SERVICE_ACCOUNT, "delegates": ["via"]}),
]


def azure(name: str, refusal: str = "", **variables: str) -> Configuration:
    """The Azure CLI is a stand-in, because it takes tokens only from Microsoft."""
    files = {
        "token": "federated",
        "bin/az": """#!/bin/sh\necho '{"accessToken": "cli", "expires_on": 4070908800}'""",
        ".azure/azureProfile.json": '\ufeff{"subscriptions": [{"id": "s-1", "isDefault": true}]}',
    }
    return Configuration("azure", name, variables, files, refusal)


IDS = {"AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "client", "AZURE_SUBSCRIPTION_ID": "s-1"}
TOKEN_FILE = {"AZURE_FEDERATED_TOKEN_FILE": "@HOME@/token", "AZURE_AUTHORITY_HOST": "login.microsoftonline.com"}
AZURE = [
    azure("a client secret", AZURE_CLIENT_SECRET="secret", **IDS),
    azure("a federated token", **IDS, **TOKEN_FILE),
    azure("a secret beside a federated token", AZURE_CLIENT_SECRET="secret", **IDS, **TOKEN_FILE),
    azure("az login"),
    azure("az login beside the ids of a principal", **IDS),
    azure("a user's password", "does not support", AZURE_USERNAME="alice", AZURE_PASSWORD="p", **IDS),
]


def openstack(name: str, refusal: str = "", clouds: Any = None, secure: Any = None, **settings: str) -> Configuration:
    """Without `clouds`, the settings are those of an openrc file."""
    variables = {f"OS_{setting.upper()}": value for setting, value in settings.items()}
    if clouds is None:
        variables["OS_AUTH_URL"] = "@MOCK@/v3"
    named = {"clouds": clouds, "secure": secure}
    files = {f".config/openstack/{file}.yaml": json.dumps({"clouds": it}) for file, it in named.items() if it}
    return Configuration("openstack", name, variables, files, refusal)


def cloud(**auth: str) -> dict[str, Any]:
    return {"auth": {"auth_url": "@MOCK@/v3", **auth}}


ALICE = {"username": "alice", "password": "p"}
DOMAINS = {"user_domain_name": "people", "project_domain_name": "teams"}
APPLICATION = {"application_credential_id": "a", "application_credential_secret": "s"}
TWO = {name: cloud(project_name=name, **ALICE, **DOMAINS) for name in ("prod", "test")}
OPENSTACK = [
    openstack("an openrc file", project_name="prod", **ALICE, **DOMAINS),
    openstack("a project's id and name", project_id="1", project_name="prod", **ALICE, **DOMAINS),
    openstack("the older names", tenant_id="1", tenant_name="prod", **ALICE, **DOMAINS),
    openstack("older and newer names", tenant_name="old", project_name="new", **ALICE, **DOMAINS),
    openstack("one domain for user and project", project_name="prod", domain_name="company", **ALICE),
    openstack("a default domain", project_name="prod", default_domain_name="company", **ALICE),
    openstack("an application credential", auth_type="v3applicationcredential", **APPLICATION),
    openstack("a password beside an application credential", auth_type="password", project_id="1", **ALICE, **DOMAINS, **APPLICATION),
    openstack("a token beside a password", "auth_type", auth_type="v3token", token="t", project_id="1", **ALICE),
    openstack("a trust", "trust_id", auth_type="v3password", trust_id="t", user_domain_name="people", **ALICE),
    openstack("one of two clouds", clouds=TWO, cloud="test"),
    openstack("a cloud beside variables", clouds=TWO, cloud="test", project_name="other", username="bob"),
    openstack("secure.yaml", clouds=TWO, secure={"prod": {"auth": {"password": "secure"}}}, cloud="prod"),
]

CONFIGURATIONS = AWS + GCP + AZURE + OPENSTACK
