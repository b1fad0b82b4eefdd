"""Compares the identity and project that Quorate chooses with those of the vendors' libraries.

`python -m contract.logins QUORATE [VENDOR]...`. For each configuration, the library and `quorate providers test` each
send requests to one mock, which notes who they claim to be. A configuration passes if the two agree. One that Quorate
does not support passes if Quorate sends no request with any identity.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from .configurations import CONFIGURATIONS, Configuration
from .mock import Mock

POOLS = {
    "aws": "region: eu-central-1, machineType: c6i.large, image: ami-0123456789abcdef0",
    "gcp": "region: europe-west3, machineType: e2-standard-2, image: ubuntu-2404-lts-amd64",
    "azure": "region: westeurope, machineType: Standard_B2s, image: 'Debian:debian-12:12-gen2:latest'",
    "openstack": "region: RegionOne, machineType: m1.medium, image: debian-12",
}
MANIFEST = """\
apiVersion: quorate.dev/v1
kind: Cluster
metadata: {{ name: shop }}
spec:
  providers: [{{ name: cloud, type: {vendor} }}]
  nodePools: [{{ name: one, provider: cloud, count: 1, {pool} }}]
"""


def identities(mock: Mock, case: Configuration, command: list[str], iam: str) -> tuple[set[str], str]:
    """Runs a command in a new home directory. Returns the identities that the mock saw, and the command's output."""
    with tempfile.TemporaryDirectory() as home:

        def filled(text: str) -> str:
            return text.replace("@MOCK@", mock.url).replace("@IAM@", iam).replace("@HOME@", home)

        manifest = MANIFEST.format(vendor=case.vendor, pool=POOLS[case.vendor])
        for name, text in {**case.files, "shop.yaml": manifest}.items():
            file = Path(home, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(filled(text))
            file.chmod(0o700)
        environment = {
            "HOME": home,
            "PWD": home,
            "PATH": f"{home}/bin:{os.environ['PATH']}",
            "PYTHONPATH": os.getcwd(),
            "PYTHONDONTWRITEBYTECODE": "1",
            "MOCK": mock.url,
            # Nothing asks a metadata server, and nothing else leaves this machine.
            "AWS_EC2_METADATA_DISABLED": "true",
            "NO_GCE_CHECK": "true",
            "HTTPS_PROXY": "http://127.0.0.1:1",
            "AWS_ENDPOINT_URL": mock.url,
            "AWS_REGION": "eu-central-1",
            "CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE": f"{mock.url}/compute/v1/",
            "AZURE_RESOURCE_MANAGER_ENDPOINT": mock.url,
            **{name: filled(value) for name, value in case.variables.items()},
        }
        mock.seen.clear()
        done = subprocess.run(command, cwd=home, env=environment, capture_output=True, text=True, timeout=120)
        return set(mock.seen), done.stdout + done.stderr


def main(quorate: str, vendors: list[str]) -> bool:
    mock, failed = Mock(), 0
    cases = [case for case in CONFIGURATIONS if not vendors or case.vendor in vendors]
    for case in cases:
        # google-auth refuses any other address for impersonation. Its requests are redirected to the mock.
        library = [sys.executable, "-m", "contract.logins.libraries", case.vendor]
        theirs, their_output = identities(mock, case, library, "https://iamcredentials.googleapis.com")
        ours, our_output = identities(mock, case, [quorate, "providers", "test", "shop.yaml"], mock.url)
        is_refused = not ours and case.refusal in our_output
        passes = len(theirs) == 1 and (is_refused if case.refusal else ours == theirs)
        print("ok    " if passes else "FAILED", f"{case.vendor}: {case.name}:", *(sorted(ours) or ["refused"]), flush=True)
        if not passes:
            failed += 1
            print(f"the library: {sorted(theirs)}\n{their_output[-800:]}\nQuorate:\n{our_output[-800:]}")
    print(f"{len(cases)} configurations, {failed} failed")
    return failed == 0


sys.exit(not main(sys.argv[1], sys.argv[2:]))
