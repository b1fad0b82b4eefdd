//! Certificates as texts that say who has signed them: `SUBJECT by AUTHORITY #NUMBER`. An authority is one word.

use super::SimNode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_node::paths;

const KEY_OF: &str = "key of ";

/// The authorities, by their paths without `.crt` and `.key`.
pub(crate) const AUTHORITIES: [&str; 3] = ["ca", "etcd/ca", "front-proxy-ca"];

const SERVER_CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";
const SERVER_KEY: &str = "/etc/kubernetes/pki/apiserver.key";
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// The PEM of authorities with these names.
#[must_use]
pub fn authorities_pem(names: &[&str]) -> String {
    let pem = |name: &&str| {
        [
            "-----BEGIN CERTIFICATE-----\n",
            name,
            "\n-----END CERTIFICATE-----\n",
        ]
        .concat()
    };
    names.iter().map(pem).collect()
}

/// Their names again.
pub(crate) fn authority_names(pem: &str) -> impl Iterator<Item = &str> {
    pem.lines().filter(|line| !line.starts_with("-----"))
}

/// The authority that has signed a certificate.
pub(crate) fn signer(certificate: &str) -> Option<&str> {
    certificate.rsplit_once(" by ")?.1.split(' ').next()
}

/// A kubeconfig, as JSON.
pub(crate) fn kubeconfig(server: &str, authorities: &str, client: &str) -> String {
    let (authorities, client) = (STANDARD.encode(authorities), STANDARD.encode(client));
    format!(
        r#"{{"clusters":[{{"cluster":{{"server":"{server}","certificate-authority-data":"{authorities}"}}}}],"users":[{{"user":{{"client-certificate-data":"{client}","client-key-data":"IGtleQ=="}}}}]}}"#
    )
}

impl SimNode {
    /// A new certificate, by the authority whose key the node has.
    pub(crate) fn sign(&mut self, subject: &str) -> String {
        self.serial += 1;
        let key = self.read(&format!("{}/ca.key", paths::PKI));
        let authority = key.trim().trim_start_matches(KEY_OF);
        format!("{subject} by {authority} #{}", self.serial)
    }

    /// kubeadm makes only what is missing.
    pub(crate) fn make_authority(&mut self, folder: &str, path: &str, name: &str) {
        let certificate = format!("{folder}/{path}.crt");
        if !self.files().exists(&certificate) {
            self.put(
                &format!("{folder}/{path}.key"),
                &format!("{KEY_OF}{name}\n"),
            );
            self.put(&certificate, &authorities_pem(&[name]));
        }
    }

    /// Issues the API server's certificate for names without spaces.
    pub(crate) fn issue_server_certificate(&mut self, folder: &str, names: &str) {
        let certificate = self.sign(names);
        let key = format!("{KEY_OF}{certificate}");
        self.put(&format!("{folder}/apiserver.key"), &key);
        self.put(&format!("{folder}/apiserver.crt"), &certificate);
    }

    pub(crate) fn renew_server_certificate(&mut self) {
        let names = self.server_certificate().split(' ').next();
        let names = names.unwrap_or_default().to_owned();
        self.issue_server_certificate(paths::PKI, &names);
    }

    pub(crate) fn server_certificate(&self) -> &str {
        self.read(SERVER_CERTIFICATE)
    }

    pub(crate) fn has_key_of_certificate(&self) -> bool {
        self.read(SERVER_KEY).strip_prefix(KEY_OF) == Some(self.server_certificate())
    }

    pub(crate) fn kubelet_certificate(&self) -> &str {
        self.read(KUBELET_CERTIFICATE)
    }

    /// The cluster signs with the first authority that its nodes trust.
    pub(crate) fn issue_kubelet_certificate(&mut self) {
        let authority = authority_names(self.read(paths::CA)).next();
        let certificate = format!("kubelet by {} #0", authority.unwrap_or_default());
        self.put(KUBELET_CERTIFICATE, &certificate);
    }

    /// Writes a kubeconfig of a control plane, such as `admin`. It gets only the first authority.
    pub(crate) fn write_kubeconfig(&mut self, name: &str, server: &str) {
        let client = self.sign(name);
        let first = authority_names(self.read(paths::CA)).take(1);
        let first = authorities_pem(&first.collect::<Vec<_>>());
        let path = format!("{}/{name}.conf", paths::KUBERNETES);
        self.put(&path, &kubeconfig(server, &first, &client));
    }
}
