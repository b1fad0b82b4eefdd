//! The certificate authorities of a cluster and the key of its service accounts. With them, a cluster
//! that is made anew from a snapshot of etcd is still the old one for its users and pods.
//!
//! A machine's answer is data, and so is what comes from a backup: only certificates and keys are
//! taken from them.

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

const READ: &str = include_str!("../../scripts/authorities.sh");

/// Certificates and keys of the authorities, under kubeadm's folder of certificates.
const AUTHORITY_FILES: [&str; 6] = [
    "ca.crt",
    "ca.key",
    "etcd/ca.crt",
    "etcd/ca.key",
    "front-proxy-ca.crt",
    "front-proxy-ca.key",
];

/// The key of service accounts, in the same folder.
const SERVICE_ACCOUNT_FILES: [&str; 2] = ["sa.key", "sa.pub"];

/// Which authorities of a machine are read.
#[derive(Clone, Copy)]
enum AuthoritySet {
    /// Those in use, and the key of service accounts.
    InUse,
    /// The newest ones, also if nothing uses them yet.
    Newest,
}

impl AuthoritySet {
    fn files(self) -> impl Iterator<Item = &'static str> {
        let service_accounts = match self {
            Self::InUse => &SERVICE_ACCOUNT_FILES[..],
            Self::Newest => &[],
        };
        AUTHORITY_FILES.iter().chain(service_accounts).copied()
    }
}

/// The certificate authorities of a cluster, with their keys.
pub struct ClusterAuthorities(Vec<(&'static str, Zeroizing<String>)>);

impl fmt::Debug for ClusterAuthorities {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterAuthorities(..)")
    }
}

impl ClusterAuthorities {
    /// Takes the contents of each file, by its path under kubeadm's folder of certificates.
    ///
    /// # Errors
    /// The path of a file that is missing or invalid.
    pub fn read(
        contents: impl FnMut(&'static str) -> Option<Zeroizing<Vec<u8>>>,
    ) -> Result<Self, &'static str> {
        Self::read_files(AuthoritySet::InUse, contents)
    }

    fn read_files(
        set: AuthoritySet,
        mut contents: impl FnMut(&'static str) -> Option<Zeroizing<Vec<u8>>>,
    ) -> Result<Self, &'static str> {
        let read = |path: &'static str| {
            let pem = contents(path).ok_or(path)?;
            let checked = match path.rsplit('.').next() {
                Some("key") => private_key(&pem),
                Some("pub") => public_key(&pem),
                // While authorities are replaced, the key belongs to the first one.
                _ => Certificates::parse(&pem).and_then(|all| all.first()),
            };
            Ok((path, checked.ok_or(path)?))
        };
        let all: Result<_, _> = set.files().map(read).collect();
        all.map(Self)
    }

    /// Each file's path under kubeadm's folder of certificates, and its PEM.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(path, pem)| (*path, pem.as_str()))
    }

    /// The certificate of Kubernetes' authority, as PEM.
    pub(crate) fn kubernetes(&self) -> &str {
        let mut files = self.files();
        let file = files.find(|(path, _)| *path == AUTHORITY_FILES[0]);
        file.map_or("", |(_, pem)| pem)
    }

    /// When it was issued, in seconds since the Unix epoch.
    fn issued_s(&self) -> Option<u64> {
        Some(fields(self.kubernetes())?.not_before_s)
    }

    /// Removes the authorities if one of them has ended, so that `kubeadm init` makes new ones. Says whether
    /// it has.
    pub fn remove_ended(&mut self, now: SystemTime) -> bool {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let ended = self
            .files()
            .filter_map(|(_, pem)| fields(pem))
            .any(|fields| fields.not_after_s <= now.as_secs());
        if ended {
            self.0.retain(|(path, _)| !AUTHORITY_FILES.contains(path));
        }
        ended
    }
}

/// The fields of a certificate in PEM.
fn fields(pem: &str) -> Option<CertificateFields> {
    let all = Certificates::parse(pem.as_bytes())?;
    CertificateFields::read(all.der().next()?)
}

impl<R: JobRunner> ClusterAccess<R> {
    pub(crate) async fn authorities(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<ClusterAuthorities, ApiError> {
        let machine = self.route(addresses, None).await?.machine;
        self.authorities_of(&machine, addresses, AuthoritySet::InUse)
            .await
    }

    /// The newest certificate authorities that any control plane has, also if nothing uses them yet.
    /// Without the key of service accounts.
    pub(crate) async fn newest_cas(
        &self,
        addresses: &PublicAddresses,
    ) -> Result<ClusterAuthorities, ApiError> {
        let mut newest: Option<(u64, ClusterAuthorities)> = None;
        for machine in self.control_planes(addresses) {
            let found = self
                .authorities_of(machine, addresses, AuthoritySet::Newest)
                .await?;
            let issued_s = found
                .issued_s()
                .ok_or_else(|| unreadable(machine, AUTHORITY_FILES[0]))?;
            if newest
                .as_ref()
                .is_none_or(|(known_s, _)| *known_s < issued_s)
            {
                newest = Some((issued_s, found));
            }
        }
        newest.map(|(_, found)| found).ok_or_else(|| {
            let message = "no control plane node has a known address yet";
            ApiError::new(ErrorClass::Retryable, message)
        })
    }

    async fn authorities_of(
        &self,
        machine: &ResourceId,
        addresses: &PublicAddresses,
        set: AuthoritySet,
    ) -> Result<ClusterAuthorities, ApiError> {
        let job = read_job(set);
        let mut output = self.run(machine, addresses, job).await?;
        let read = ClusterAuthorities::read_files(set, |path| file(&output.stdout, path).ok());
        output.stdout.zeroize();
        read.map_err(|path| unreadable(machine, path))
    }
}

fn unreadable(machine: &ResourceId, path: &str) -> ApiError {
    let message = format!("{machine}: cannot read the certificate authorities: {path}");
    ApiError::new(ErrorClass::Retryable, message)
}

fn read_job(set: AuthoritySet) -> MachineJob<'static> {
    let title = "read the certificate authorities";
    let files: Vec<_> = set.files().collect();
    let newest = match set {
        AuthoritySet::InUse => "",
        AuthoritySet::Newest => "yes",
    };
    MachineJob::reading(title, &[READ], MACHINE_TIMEOUT)
        .with("Q_FILES", files.join(" "))
        .with("Q_NEWEST", newest.to_owned())
}

#[cfg(test)]
mod tests;
