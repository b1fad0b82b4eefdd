//! Verifies a machine's credentials against the cluster that is recorded in the state.
//!
//! Does not store anything: the engine records the certificate authorities that it observes.

use super::{ClusterAccess, ClusterCredentials, credentials};
use quorate_hosts::JobRunner;
use quorate_manifest::manifest::Role;
use quorate_model::call::{ApiError, ClusterCa, ErrorClass};
use quorate_model::resource::ResourceId;
use quorate_node::InitialCas;
use std::collections::BTreeSet;
use std::sync::{MutexGuard, PoisonError};

/// The facts that the state records about a cluster.
#[derive(Debug, Clone, Default)]
pub struct KnownCluster {
    /// The cluster's CAs. If `None`, the CAs of the first control plane node that responds are used.
    pub ca: Option<ClusterCa>,
    /// The CAs that are about to replace `ca`. Until then, a machine may present both.
    pub next_ca: Option<ClusterCa>,
    /// Machines that have joined as control plane nodes, even if the manifest no longer has their pool.
    pub control_planes: BTreeSet<ResourceId>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Whether credentials may be read from a machine: it is a control plane node in the manifest, or it joined as one
    /// before its pool was removed from the manifest.
    pub(super) fn is_control_plane(&self, machine: &ResourceId) -> bool {
        self.has_role(machine, Role::ControlPlane) || self.known.control_planes.contains(machine)
    }

    /// Rejects credentials of any cluster but the known one, and removes unknown CAs from them. While no CAs are known,
    /// the machine must be one of the journal's control plane nodes, if the journal has any.
    pub(super) fn check_ca(
        &self,
        machine: &ResourceId,
        credentials: &mut ClusterCredentials,
    ) -> Result<(), ApiError> {
        let KnownCa { current, next } = *self.lock_ca();
        let presented = credentials.cluster_ca();
        let joined = &self.known.control_planes;
        let why = match current {
            None if joined.is_empty() || joined.contains(machine) => return Ok(()),
            None => format!("{machine} has not joined the cluster as a control plane node yet"),
            Some(current) => {
                let known = || std::iter::once(current).chain(next);
                let kubernetes: Vec<_> = known().map(|ca| ca.kubernetes).collect();
                let etcd: Vec<_> = known().map(|ca| ca.etcd).collect();
                if credentials.ca.retain_known(&kubernetes)
                    && credentials.etcd_ca.retain_known(&etcd)
                {
                    return Ok(());
                }
                format!(
                    "{machine} has different certificate authorities than the cluster ({} \
                     instead of {}): it was reinstalled, or another machine responds at its \
                     address. If you have replaced the CAs yourself, `quorate state forget-ca \
                     --state DIR` accepts the new ones",
                    abbreviate(presented),
                    abbreviate(current)
                )
            }
        };
        Err(ApiError::new(ErrorClass::Auth, why))
    }

    /// Records the CAs in `credentials` unless CAs are already known, and records the next CAs of a rotation. A control
    /// plane node that presents only the next CAs proves that all other nodes use them too: see
    /// `quorate_reconcile::plan`.
    pub(super) fn record_ca(&self, credentials: &ClusterCredentials) {
        let presented = credentials.cluster_ca();
        let mut known = self.lock_ca();
        let current = *known.current.get_or_insert(presented);
        if let Some(next) = credentials.next_ca {
            known.next = Some(next).filter(|next| *next != current);
        } else if known.next == Some(presented) && credentials.has_one_ca() {
            *known = KnownCa::new(presented);
        }
    }

    /// Records the CAs of a cluster that was just initialised.
    pub(crate) fn set_initial_ca(&self, cas: &InitialCas) -> Result<(), ApiError> {
        *self.lock_ca() = KnownCa::new(credentials::initial_ca(cas)?);
        Ok(())
    }

    /// Returns the cluster's CAs, if they are known, and the CAs that are about to replace them.
    pub(crate) fn cluster_ca(&self) -> (Option<ClusterCa>, Option<ClusterCa>) {
        let known = self.lock_ca();
        (known.current, known.next)
    }

    fn lock_ca(&self) -> MutexGuard<'_, KnownCa> {
        self.ca.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The CAs that machines may present.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct KnownCa {
    current: Option<ClusterCa>,
    next: Option<ClusterCa>,
}

impl KnownCa {
    fn new(ca: ClusterCa) -> Self {
        Self {
            current: Some(ca),
            next: None,
        }
    }

    pub(super) fn from_state(known: &KnownCluster) -> Self {
        Self {
            current: known.ca,
            next: known.next_ca,
        }
    }
}

/// Abbreviates both hashes for a message.
fn abbreviate(ca: ClusterCa) -> String {
    format!(
        "{:.12}/{:.12}",
        ca.kubernetes.to_string(),
        ca.etcd.to_string()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::pem::tests::pem;
    use crate::access::{Certificates, test_credentials};
    use crate::fake::access;
    use quorate_fake_cluster::control_plane;
    use quorate_model::call::CertificateHash;
    use std::sync::Arc;

    fn known(ca: Option<ClusterCa>, joined: &[u32]) -> KnownCluster {
        KnownCluster {
            ca,
            next_ca: None,
            control_planes: joined.iter().map(|number| control_plane(*number)).collect(),
        }
    }

    #[test]
    fn other_cas_are_refused() {
        let right = test_credentials().cluster_ca();
        let wrong = ClusterCa {
            etcd: CertificateHash([0xAB; 32]),
            ..right
        };
        for (known, expected) in [
            (known(None, &[]), None),
            (known(None, &[1, 2]), None),
            (known(Some(right), &[2]), None),
            (known(Some(wrong), &[1]), Some("quorate state forget-ca")),
            (known(None, &[2]), Some("has not joined")),
        ] {
            let access = access(&Arc::default()).with_known(known);
            let checked = access.check_ca(&control_plane(1), &mut test_credentials());
            let error = checked.err().map(|error| error.detail);
            assert_eq!(error.is_some(), expected.is_some(), "{error:?}");
            let error = error.unwrap_or_default();
            assert!(error.contains(expected.unwrap_or_default()), "{error}");
        }
    }

    #[test]
    fn first_cas_are_recorded() {
        let mut presented = test_credentials();
        let access = access(&Arc::default());
        access.record_ca(&presented);
        assert_eq!(access.cluster_ca(), (Some(presented.cluster_ca()), None));
        let mut initial = InitialCas {
            kubernetes: pem("CERTIFICATE", "of another cluster"),
            etcd: pem("CERTIFICATE", "of its etcd"),
        };
        access.set_initial_ca(&initial).unwrap();
        assert!(access.check_ca(&control_plane(1), &mut presented).is_err());
        initial.etcd.clear();
        assert!(access.set_initial_ca(&initial).is_err());
    }

    /// Credentials of a control plane node that trusts the CAs `trusted`, and has received the CAs `next`.
    fn credentials_with(trusted: &[&str], next: Option<&str>) -> ClusterCredentials {
        let of = |name: &str, part: &str| pem("CERTIFICATE", &format!("{name} {part}"));
        let all = |part: &str| {
            trusted
                .iter()
                .map(|name| of(name, part))
                .collect::<String>()
        };
        let read = |text: String| Certificates::parse(text.as_bytes()).unwrap();
        ClusterCredentials {
            ca: read(all("ca")),
            etcd_ca: read(all("etcd")),
            next_ca: next.map(|next| ClusterCa {
                kubernetes: read(of(next, "ca")).hash(),
                etcd: read(of(next, "etcd")).hash(),
            }),
            ..test_credentials()
        }
    }

    #[test]
    fn both_cas_are_known_until_the_rotation_completes() {
        let (old, new) = (
            credentials_with(&["old"], None),
            credentials_with(&["new"], None),
        );
        let (old, new) = (old.cluster_ca(), new.cluster_ca());
        let known = known(Some(old), &[]);
        let access = access(&Arc::default()).with_known(known);
        let show = |trusted: &[&str], next: Option<&str>| {
            let mut presented = credentials_with(trusted, next);
            access.check_ca(&control_plane(1), &mut presented).ok()?;
            access.record_ca(&presented);
            Some((presented.ca.der().count(), access.cluster_ca()))
        };
        assert_eq!(show(&["new"], None), None, "nobody has announced them");
        // The first response announces the new CAs, and later responses may use them.
        assert_eq!(
            show(&["old", "new"], Some("new")),
            Some((1, (Some(old), Some(new))))
        );
        assert_eq!(
            show(&["new", "old"], Some("new")),
            Some((2, (Some(old), Some(new))))
        );
        assert_eq!(show(&["old", "new", "x"], Some("new")).unwrap().0, 2);
        assert_eq!(show(&["new"], None), Some((1, (Some(new), None))));
        assert_eq!(
            show(&["new", "old"], Some("new")),
            Some((1, (Some(new), None)))
        );
        assert_eq!(show(&["old"], None), None, "they are forgotten");
    }
}
