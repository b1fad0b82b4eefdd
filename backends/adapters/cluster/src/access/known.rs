//! What the state says about a cluster, and whether a machine's answer fits.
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

/// What the state says about a cluster.
#[derive(Debug, Clone, Default)]
pub struct KnownCluster {
    /// Its certificate authorities. None: those of the first control plane that answers are used.
    pub ca: Option<ClusterCa>,
    /// Those that are about to replace them. Until then, a machine may show both.
    pub next_ca: Option<ClusterCa>,
    /// Machines that have joined as control planes, also if the manifest no longer has their pool.
    pub control_planes: BTreeSet<ResourceId>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Whether a machine may be asked for credentials: a control plane of the manifest, or one that
    /// has joined before its pool left the manifest.
    pub(super) fn is_control_plane(&self, machine: &ResourceId) -> bool {
        self.has_role(machine, Role::ControlPlane) || self.known.control_planes.contains(machine)
    }

    /// Refuses credentials for another cluster than the known one, and keeps no other authorities in them
    /// than the known ones. As long as none are known, a control plane of the journal has to show them, if
    /// it has any.
    pub(super) fn check_ca(
        &self,
        machine: &ResourceId,
        credentials: &mut ClusterCredentials,
    ) -> Result<(), ApiError> {
        let KnownCa { now, next } = *self.lock_ca();
        let shown = credentials.cluster_ca();
        let joined = &self.known.control_planes;
        let why = match now {
            None if joined.is_empty() || joined.contains(machine) => return Ok(()),
            None => format!("{machine} has not joined the cluster as a control plane node yet"),
            Some(now) => {
                let known = || std::iter::once(now).chain(next);
                let kubernetes: Vec<_> = known().map(|ca| ca.kubernetes).collect();
                let etcd: Vec<_> = known().map(|ca| ca.etcd).collect();
                if credentials.ca.keep(&kubernetes) && credentials.etcd_ca.keep(&etcd) {
                    return Ok(());
                }
                format!(
                    "{machine} has different certificate authorities than the cluster ({} \
                     instead of {}): it was reinstalled, or another machine responds at its \
                     address. If you have replaced the CAs yourself, `quorate state forget-ca \
                     --state DIR` accepts the new ones",
                    short(shown),
                    short(now)
                )
            }
        };
        Err(ApiError::new(ErrorClass::Auth, why))
    }

    /// Compares later answers with these certificate authorities, unless others are known, and with those
    /// that are about to replace them. A control plane that only shows the new ones proves that all others
    /// use them, too: see `quorate_reconcile::plan`.
    pub(super) fn keep_ca(&self, credentials: &ClusterCredentials) {
        let shown = credentials.cluster_ca();
        let mut known = self.lock_ca();
        let now = *known.now.get_or_insert(shown);
        if let Some(next) = credentials.next_ca {
            known.next = Some(next).filter(|next| *next != now);
        } else if known.next == Some(shown) && credentials.has_one_ca() {
            *known = KnownCa::new(shown);
        }
    }

    /// Takes the certificate authorities of a cluster that was just initialised.
    pub(crate) fn set_initial_ca(&self, found: &InitialCas) -> Result<(), ApiError> {
        *self.lock_ca() = KnownCa::new(credentials::initial_ca(found)?);
        Ok(())
    }

    /// The certificate authorities of the cluster, once it has answered, and those that are about to
    /// replace them.
    pub(crate) fn cluster_ca(&self) -> (Option<ClusterCa>, Option<ClusterCa>) {
        let known = self.lock_ca();
        (known.now, known.next)
    }

    fn lock_ca(&self) -> MutexGuard<'_, KnownCa> {
        self.ca.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The certificate authorities that machines may show.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct KnownCa {
    now: Option<ClusterCa>,
    next: Option<ClusterCa>,
}

impl KnownCa {
    fn new(ca: ClusterCa) -> Self {
        Self {
            now: Some(ca),
            next: None,
        }
    }

    /// Those in the state.
    pub(super) fn of(known: &KnownCluster) -> Self {
        Self {
            now: known.ca,
            next: known.next_ca,
        }
    }
}

/// The beginnings of both hashes, for a message.
fn short(ca: ClusterCa) -> String {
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
    fn other_certificate_authorities_are_refused() {
        let right = test_credentials().cluster_ca();
        let wrong = ClusterCa {
            etcd: CertificateHash([0xAB; 32]),
            ..right
        };
        for (known, told) in [
            (known(None, &[]), None),
            (known(None, &[1, 2]), None),
            (known(Some(right), &[2]), None),
            (known(Some(wrong), &[1]), Some("quorate state forget-ca")),
            (known(None, &[2]), Some("has not joined")),
        ] {
            let access = access(&Arc::default()).with_known(known);
            let checked = access.check_ca(&control_plane(1), &mut test_credentials());
            let error = checked.err().map(|error| error.detail);
            assert_eq!(error.is_some(), told.is_some(), "{error:?}");
            let error = error.unwrap_or_default();
            assert!(error.contains(told.unwrap_or_default()), "{error}");
        }
    }

    #[test]
    fn first_certificate_authorities_are_kept() {
        let mut shown = test_credentials();
        let access = access(&Arc::default());
        access.keep_ca(&shown);
        assert_eq!(access.cluster_ca(), (Some(shown.cluster_ca()), None));
        let mut initial = InitialCas {
            kubernetes: pem("CERTIFICATE", "of another cluster"),
            etcd: pem("CERTIFICATE", "of its etcd"),
        };
        access.set_initial_ca(&initial).unwrap();
        assert!(access.check_ca(&control_plane(1), &mut shown).is_err());
        initial.etcd.clear();
        assert!(access.set_initial_ca(&initial).is_err());
    }

    /// Credentials of a control plane that trusts these authorities, and has got others.
    fn with(trusted: &[&str], next: Option<&str>) -> ClusterCredentials {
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
    fn both_authorities_are_known_until_one_is_forgotten() {
        let (old, new) = (with(&["old"], None), with(&["new"], None));
        let (old, new) = (old.cluster_ca(), new.cluster_ca());
        let known = known(Some(old), &[]);
        let access = access(&Arc::default()).with_known(known);
        let show = |trusted: &[&str], next: Option<&str>| {
            let mut shown = with(trusted, next);
            access.check_ca(&control_plane(1), &mut shown).ok()?;
            access.keep_ca(&shown);
            Some((shown.ca.der().count(), access.cluster_ca()))
        };
        assert_eq!(show(&["new"], None), None, "nobody has announced them");
        // The first answer announces them, and the next ones may use them.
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
