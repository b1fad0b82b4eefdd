//! The administrator's credentials: read from a control plane node, kept in memory only, never printed.
//!
//! A machine's response is not trusted: only certificates and keys are extracted from it.

use super::pem::{Certificates, private_key};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_hosts::{JobOutput, MachineJob};
use quorate_model::call::{ApiError, ClusterCa, ErrorClass};
use quorate_node::{InitialCas, IssuedCertificate};
use std::fmt;
use std::time::Duration;
use zeroize::{Zeroize as _, Zeroizing};

/// Prints the credentials as lines of `NAME BASE64`. Their files exist only on control plane nodes.
const READ_SCRIPT: &str = include_str!("../../scripts/credentials.sh");

/// The size limit of one base64-encoded certificate or key. No valid one is that large.
const MAX_BYTES: usize = 64 << 10;

/// The administrator's credentials of one cluster.
pub(crate) struct ClusterCredentials {
    /// The certificate authority of Kubernetes.
    pub(crate) ca: Certificates,
    /// The administrator's certificate.
    pub(crate) certificate: Certificates,
    /// The administrator's key, in PEM.
    pub(crate) key: Zeroizing<String>,
    /// The certificate authority of etcd.
    pub(crate) etcd_ca: Certificates,
    /// Certificate and key for etcd, in PEM.
    pub(crate) etcd_identity: Zeroizing<String>,
    /// The new CAs that the control plane node has received, during a CA rotation.
    pub(super) next_ca: Option<ClusterCa>,
}

impl fmt::Debug for ClusterCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Credentials(..)")
    }
}

/// The job that reads the credentials.
pub(super) fn read_credentials(timeout: Duration) -> MachineJob<'static> {
    MachineJob::reading(
        "read the administrator's credentials",
        &[READ_SCRIPT],
        timeout,
    )
}

impl ClusterCredentials {
    /// Parses the credentials from the job's output.
    pub(super) fn from_output(mut output: JobOutput) -> Result<Self, ApiError> {
        let parsed = Self::parse(&output.stdout);
        output.stdout.zeroize();
        parsed.map_err(unreadable)
    }

    fn parse(text: &str) -> Result<Self, &'static str> {
        let key = |name| key(text, name);
        let (etcd_certificate, etcd_key) = (
            certificates(text, "etcd-certificate")?.pem(),
            key("etcd-key")?,
        );
        let length = etcd_certificate.len() + etcd_key.len();
        let mut etcd_identity = Zeroizing::new(String::with_capacity(length));
        etcd_identity.push_str(&etcd_certificate);
        etcd_identity.push_str(&etcd_key);
        Ok(Self {
            ca: certificates(text, "ca")?,
            certificate: certificates(text, "certificate")?,
            key: key("key")?,
            etcd_ca: certificates(text, "etcd-ca")?,
            etcd_identity,
            next_ca: ca(text, "next-ca", "next-etcd-ca").ok(),
        })
    }

    /// Whether each CA bundle contains only its signing CA.
    pub(super) fn has_one_ca(&self) -> bool {
        self.ca.is_single() && self.etcd_ca.is_single()
    }

    /// Returns the hashes of the signing CAs, which identify the cluster.
    pub(super) fn cluster_ca(&self) -> ClusterCa {
        ClusterCa {
            kubernetes: self.ca.hash(),
            etcd: self.etcd_ca.hash(),
        }
    }
}

/// A user's client certificate and its key.
pub(crate) struct ClientCredentials {
    pub(crate) certificate: Certificates,
    /// The key, in PEM.
    pub(crate) key: Zeroizing<String>,
}

impl ClientCredentials {
    /// Validates a certificate and key that a machine has issued.
    pub(crate) fn from_issued(mut issued: IssuedCertificate) -> Result<Self, ApiError> {
        let certificate = Certificates::parse(issued.certificate.as_bytes());
        let key = private_key(issued.key.as_bytes());
        issued.key.zeroize();
        Ok(Self {
            certificate: certificate.ok_or_else(|| unreadable("certificate"))?,
            key: key.ok_or_else(|| unreadable("key"))?,
        })
    }
}

/// The certificate authorities of a new cluster.
pub(super) fn initial_ca(cas: &InitialCas) -> Result<ClusterCa, ApiError> {
    let hash = |pem: &str, name| {
        let all = Certificates::parse(pem.as_bytes());
        all.map(|it| it.hash()).ok_or_else(|| unreadable(name))
    };
    Ok(ClusterCa {
        kubernetes: hash(&cas.kubernetes, "ca")?,
        etcd: hash(&cas.etcd, "etcd-ca")?,
    })
}

/// Hashes the CAs in the lines named `kubernetes` and `etcd`.
fn ca(text: &str, kubernetes: &'static str, etcd: &'static str) -> Result<ClusterCa, &'static str> {
    Ok(ClusterCa {
        kubernetes: certificates(text, kubernetes)?.hash(),
        etcd: certificates(text, etcd)?.hash(),
    })
}

/// The error for a missing or invalid credential. The message has only the credential's name, because the content is
/// secret.
fn unreadable(name: &'static str) -> ApiError {
    let why = format!("cannot read the credentials: {name}");
    ApiError::new(ErrorClass::Retryable, why)
}

fn certificates(text: &str, name: &'static str) -> Result<Certificates, &'static str> {
    Certificates::parse(&file(text, name)?).ok_or(name)
}

fn key(text: &str, name: &'static str) -> Result<Zeroizing<String>, &'static str> {
    private_key(&file(text, name)?).ok_or(name)
}

/// Decodes the PEM in the line that starts with `name`.
pub(super) fn file(text: &str, name: &'static str) -> Result<Zeroizing<Vec<u8>>, &'static str> {
    let mut lines = text.lines().filter_map(|line| line.split_once(' '));
    let (_, encoded) = lines.find(|(first, _)| *first == name).ok_or(name)?;
    if encoded.len() > MAX_BYTES {
        return Err(name);
    }
    let bytes = STANDARD.decode(encoded.trim_end()).map_err(|_| name)?;
    Ok(Zeroizing::new(bytes))
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::pem::tests::pem;
    use super::*;
    use std::process::Command;

    /// Dummy credentials that give access to nothing.
    pub(crate) fn test_credentials() -> ClusterCredentials {
        ClusterCredentials::from_output(output(&all())).unwrap()
    }

    fn output(lines: &[(&str, String)]) -> JobOutput {
        let line = |(name, text): &(&str, String)| format!("{name} {}\n", STANDARD.encode(text));
        JobOutput {
            stdout: lines.iter().map(line).collect(),
            stderr: String::new(),
        }
    }

    fn all() -> [(&'static str, String); 6] {
        [
            ("ca", pem("CERTIFICATE", "CA")),
            ("certificate", pem("CERTIFICATE", "ADMIN")),
            ("key", pem("RSA PRIVATE KEY", "ADMIN'S KEY")),
            ("etcd-ca", pem("CERTIFICATE", "ETCD'S CA")),
            ("etcd-certificate", pem("CERTIFICATE", "CLIENT")),
            ("etcd-key", pem("RSA PRIVATE KEY", "CLIENT'S KEY")),
        ]
    }

    #[test]
    fn credentials_parse_by_name_and_stay_out_of_debug() {
        let read = test_credentials();
        assert_eq!(read.ca.pem(), all()[0].1);
        assert_eq!(read.certificate.pem(), all()[1].1);
        assert_eq!(*read.key, all()[2].1);
        assert_eq!(read.etcd_ca.pem(), all()[3].1);
        assert_eq!(*read.etcd_identity, all()[4].1.clone() + &all()[5].1);
        assert_eq!(format!("{read:?}"), "Credentials(..)");
        let initial = initial_ca(&InitialCas {
            kubernetes: all()[0].1.clone(),
            etcd: all()[3].1.clone(),
        })
        .unwrap();
        assert_eq!(initial, read.cluster_ca());
        assert_eq!(read.next_ca, None);
        assert_ne!(initial.kubernetes, initial.etcd);
    }

    #[test]
    fn credentials_error_names_only_the_wrong_part() {
        let other_kind = |text: &str| {
            if text.contains("PRIVATE") {
                pem("CERTIFICATE", "CA")
            } else {
                pem("PRIVATE KEY", "KEY")
            }
        };
        for (at, (name, right)) in all().into_iter().enumerate() {
            let long = right.repeat(MAX_BYTES / right.len());
            for wrong in [String::new(), "x".to_owned(), other_kind(&right), long] {
                let mut some = all();
                some[at].1 = wrong;
                let error = ClusterCredentials::from_output(output(&some)).unwrap_err();
                assert_eq!(error.class, ErrorClass::Retryable);
                let expected = format!("credentials: {name}");
                assert!(error.detail.ends_with(&expected), "{name}: {error}");
            }
        }
    }

    /// Runs the job's script on a control plane node's files in a temporary directory.
    #[test]
    fn credentials_script_prints_nothing_but_certificates_and_keys() {
        let dir = tempfile::tempdir().unwrap();
        let kubernetes = dir.path().join("kubernetes");
        std::fs::create_dir_all(kubernetes.join("pki/etcd")).unwrap();
        let code = |at: usize| STANDARD.encode(&all()[at].1);
        let conf = format!(
            "clusters:\n- cluster:\n    certificate-authority-data: {}\n    server: https://a\n\
             users:\n- name: a\n  user:\n    client-certificate-data: {}\n    \
             client-key-data: {}\n    exec:\n      command: reboot\n",
            code(0),
            code(1),
            code(2)
        );
        for (path, text) in [
            ("admin.conf", &conf),
            ("pki/etcd/ca.crt", &all()[3].1),
            ("pki/apiserver-etcd-client.crt", &all()[4].1),
            ("pki/apiserver-etcd-client.key", &all()[5].1),
        ] {
            std::fs::write(kubernetes.join(path), text).unwrap();
        }
        let script = read_credentials(Duration::from_secs(1)).text();
        let script = script.replace("/etc/kubernetes", &kubernetes.display().to_string());
        let printed = Command::new("sh").args(["-c", &script]).output().unwrap();
        let message = String::from_utf8_lossy(&printed.stderr);
        let stdout = String::from_utf8(printed.stdout).unwrap();
        let mut lines: Vec<_> = stdout.lines().collect();
        lines.sort_unstable();
        let expected = output(&all()).stdout;
        let mut expected: Vec<_> = expected.lines().collect();
        expected.sort_unstable();
        assert_eq!(lines, expected, "{message}");

        // During a CA rotation, the script also prints the new CAs, but not their keys.
        std::fs::create_dir_all(kubernetes.join("pki/next/etcd")).unwrap();
        for (path, text) in [
            ("ca.crt", pem("CERTIFICATE", "NEW")),
            ("ca.key", pem("RSA PRIVATE KEY", "SECRET")),
            ("etcd/ca.crt", pem("CERTIFICATE", "NEW OF ETCD")),
        ] {
            std::fs::write(kubernetes.join("pki/next").join(path), text).unwrap();
        }
        let printed = Command::new("sh").args(["-c", &script]).output().unwrap();
        let stdout = String::from_utf8(printed.stdout).unwrap();
        assert_eq!(stdout.lines().count(), lines.len() + 2);
        let stderr = String::new();
        let read = ClusterCredentials::from_output(JobOutput { stdout, stderr }).unwrap();
        assert!(read.next_ca.is_some_and(|next| next != read.cluster_ca()));
    }
}
