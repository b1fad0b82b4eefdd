//! A cluster's certificate authorities (CAs) and its service account key. With them, a cluster that is rebuilt from an
//! etcd snapshot is still the same cluster to its users and pods.
//!
//! Neither a machine's response nor a backup is trusted: only certificates and keys are extracted from them.

use super::credentials::file;
use super::pem::{Certificates, private_key, public_key};
use super::route::MACHINE_TIMEOUT;
use super::{ClusterAccess, PublicAddresses};
use quorate_hosts::{CertificateFields, JobRunner, MachineJob};
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::ResourceId;
use std::fmt;
use std::time::{SystemTime, UNIX_EPOCH};
use zeroize::{Zeroize as _, Zeroizing};

const READ_SCRIPT: &str = include_str!("../../scripts/authorities.sh");

/// The certificates and keys of the CAs, relative to kubeadm's certificate directory.
const CA_FILES: [&str; 6] = [
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
];

/// The service account key pair, in the same directory.
const SERVICE_ACCOUNT_FILES: [&str; 2] = ["sa.key", "sa.pub"];

/// Which CAs to read from a machine.
#[derive(Clone, Copy)]
enum CaSet {
    /// The CAs in use, and the service account key.
    InUse,
    /// The newest CAs, even if nothing uses them yet.
    Newest,
}

impl CaSet {
    fn files(self) -> impl Iterator<Item = &'static str> {
        let service_accounts = match self {
            Self::InUse => &SERVICE_ACCOUNT_FILES[..],
            Self::Newest => &[],
        };
        CA_FILES.iter().chain(service_accounts).copied()
    }
}

/// The certificate authorities of a cluster, with their keys.
pub struct ClusterCas(Vec<(&'static str, Zeroizing<String>)>);

impl fmt::Debug for ClusterCas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterAuthorities(..)")
    }
}

impl ClusterCas {
    /// Reads the CAs. `contents` returns a file by its path relative to kubeadm's certificate directory.
    ///
    /// # Errors
    /// The path of a file that is missing or invalid.
    pub fn read(
        contents: impl FnMut(&'static str) -> Option<Zeroizing<Vec<u8>>>,
    ) -> Result<Self, &'static str> {
        Self::read_files(CaSet::InUse, contents)
    }

    fn read_files(
        set: CaSet,
        mut contents: impl FnMut(&'static str) -> Option<Zeroizing<Vec<u8>>>,
    ) -> Result<Self, &'static str> {
        let read = |path: &'static str| {
            let pem = contents(path).ok_or(path)?;
            let sanitized = match path.rsplit('.').next() {
                Some("key") => private_key(&pem),
                Some("pub") => public_key(&pem),
                // During a CA rotation, the key belongs to the first certificate.
                _ => Certificates::parse(&pem).and_then(|all| all.first()),
            };
            Ok((path, sanitized.ok_or(path)?))
        };
        let all: Result<_, _> = set.files().map(read).collect();
        all.map(Self)
    }

    /// Returns each file's path, relative to kubeadm's certificate directory, and its PEM.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(path, pem)| (*path, pem.as_str()))
    }

    /// The certificate of the Kubernetes CA, as PEM.
    pub(crate) fn kubernetes(&self) -> &str {
        let mut files = self.files();
        let file = files.find(|(path, _)| *path == CA_FILES[0]);
        file.map_or("", |(_, pem)| pem)
    }

    /// When the Kubernetes CA was issued, in seconds since the Unix epoch.
    fn issued_s(&self) -> Option<u64> {
        Some(fields(self.kubernetes())?.not_before_s)
    }

    /// Removes all CAs if any has expired, so that `kubeadm init` creates new ones. Returns whether they were removed.
    pub fn remove_expired(&mut self, now: SystemTime) -> bool {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let has_expired = self
            .files()
            .filter_map(|(_, pem)| fields(pem))
            .any(|fields| fields.not_after_s <= now.as_secs());
        if has_expired {
            self.0.retain(|(path, _)| !CA_FILES.contains(path));
        }
        has_expired
    }
}

/// Parses the fields of the first certificate in `pem`.
fn fields(pem: &str) -> Option<CertificateFields> {
    let all = Certificates::parse(pem.as_bytes())?;
    CertificateFields::read(all.der().next()?)
}

impl<R: JobRunner> ClusterAccess<R> {
    pub(crate) async fn read_cas(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<ClusterCas, ApiError> {
        let machine = self.route(addresses, None).await?.machine;
        self.read_cas_from(&machine, addresses, CaSet::InUse).await
    }

    /// Returns the newest CAs on any control plane node, even if nothing uses them yet. The service account key is not
    /// included.
    pub(crate) async fn newest_cas(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<ClusterCas, ApiError> {
        let mut newest: Option<(u64, ClusterCas)> = None;
        for machine in self.control_planes(addresses) {
            let found = self
                .read_cas_from(machine, addresses, CaSet::Newest)
                .await?;
            let issued_s = found
                .issued_s()
                .ok_or_else(|| unreadable(machine, CA_FILES[0]))?;
            if newest
                .as_ref()
                .is_none_or(|(newest_s, _)| *newest_s < issued_s)
            {
                newest = Some((issued_s, found));
            }
        }
        newest.map(|(_, found)| found).ok_or_else(|| {
            let message = "no control plane node has a known address yet";
            ApiError::new(ErrorClass::Retryable, message)
        })
    }

    async fn read_cas_from(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        set: CaSet,
    ) -> Result<ClusterCas, ApiError> {
        let job = read_job(set);
        let mut output = self.run(machine, addresses, job).await?;
        let cas = ClusterCas::read_files(set, |path| file(&output.stdout, path).ok());
        output.stdout.zeroize();
        cas.map_err(|path| unreadable(machine, path))
    }
}

fn unreadable(machine: &ResourceId, path: &str) -> ApiError {
    let message = format!("{machine}: cannot read the certificate authorities: {path}");
    ApiError::new(ErrorClass::Retryable, message)
}

fn read_job(set: CaSet) -> MachineJob<'static> {
    let title = "read the certificate authorities";
    let files: Vec<_> = set.files().collect();
    let newest = match set {
        CaSet::InUse => "",
        CaSet::Newest => "yes",
    };
    MachineJob::reading(title, &[READ_SCRIPT], MACHINE_TIMEOUT)
        .with("Q_FILES", files.join(" "))
        .with("Q_NEWEST", newest.to_owned())
}

#[cfg(test)]
mod tests;
