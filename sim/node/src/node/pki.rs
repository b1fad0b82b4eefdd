//! Certificates, modelled as text that names the signer: `SUBJECT by CA #NUMBER`. A CA's name is one word.

use super::SimNode;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_node::paths;

const KEY_PREFIX: &str = "key of ";

/// The paths of the CAs, without `.crt` and `.key`.
pub(crate) const CA_PATHS: [&str; 3] = ["ca", "etcd/ca", "front-proxy-ca"];

const SERVER_CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.crt";
const SERVER_KEY: &str = "/etc/kubernetes/pki/apiserver.key";
const KUBELET_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";

/// A PEM bundle of the CAs with these names.
#[must_use]
pub fn cas_pem(names: &[&str]) -> String {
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

/// The names of the CAs in a PEM bundle.
pub(crate) fn ca_names(pem: &str) -> impl Iterator<Item = &str> {
    pem.lines().filter(|line| !line.starts_with("-----"))
}

/// The CA that signed a certificate.
pub(crate) fn signer(certificate: &str) -> Option<&str> {
    certificate.rsplit_once(" by ")?.1.split(' ').next()
}

/// A kubeconfig, as JSON.
pub(crate) fn kubeconfig(server: &str, cas: &str, client: &str) -> String {
    let (cas, client) = (STANDARD.encode(cas), STANDARD.encode(client));
    format!(
        r#"{{"clusters":[{{"cluster":{{"server":"{server}","certificate-authority-data":"{cas}"}}}}],"users":[{{"user":{{"client-certificate-data":"{client}","client-key-data":"IGtleQ=="}}}}]}}"#
    )
}

impl SimNode {
    /// Signs a new certificate with the CA whose key the node has.
    pub(crate) fn sign(&mut self, subject: &str) -> String {
        self.serial += 1;
        let key = self.read(&format!("{}/ca.key", paths::PKI));
        let ca = key.trim().trim_start_matches(KEY_PREFIX);
        format!("{subject} by {ca} #{}", self.serial)
    }

    /// Creates a CA unless it exists, because kubeadm creates only missing files.
    pub(crate) fn create_ca(&mut self, dir: &str, path: &str, name: &str) {
        let certificate = format!("{dir}/{path}.crt");
        if !self.files().exists(&certificate) {
            self.put(
                &format!("{dir}/{path}.key"),
                &format!("{KEY_PREFIX}{name}\n"),
            );
            self.put(&certificate, &cas_pem(&[name]));
        }
    }

    /// Issues the API server's certificate. `names` are its subject alternative names, as text without spaces.
    pub(crate) fn issue_server_certificate(&mut self, dir: &str, names: &str) {
        let certificate = self.sign(names);
        let key = format!("{KEY_PREFIX}{certificate}");
        self.put(&format!("{dir}/apiserver.key"), &key);
        self.put(&format!("{dir}/apiserver.crt"), &certificate);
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
        self.read(SERVER_KEY).strip_prefix(KEY_PREFIX) == Some(self.server_certificate())
    }

    pub(crate) fn kubelet_certificate(&self) -> &str {
        self.read(KUBELET_CERTIFICATE)
    }

    /// Issues the kubelet's client certificate. The cluster signs it with the first CA that its nodes trust.
    pub(crate) fn issue_kubelet_certificate(&mut self) {
        let ca = ca_names(self.read(paths::CA)).next();
        let certificate = format!("kubelet by {} #0", ca.unwrap_or_default());
        self.put(KUBELET_CERTIFICATE, &certificate);
    }

    /// Writes a kubeconfig of a control plane node, such as `admin`. It contains only the first CA.
    pub(crate) fn write_kubeconfig(&mut self, name: &str, server: &str) {
        let client = self.sign(name);
        let first_ca = ca_names(self.read(paths::CA)).take(1);
        let first_ca = cas_pem(&first_ca.collect::<Vec<_>>());
        let path = format!("{}/{name}.conf", paths::KUBERNETES);
        self.put(&path, &kubeconfig(server, &first_ca, &client));
    }
}
