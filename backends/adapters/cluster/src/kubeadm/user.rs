//! Kubeconfigs for the administrator, and for individual users with a client certificate that expires.

use super::kubeconfig::{self, ApiEndpoint, KubeconfigUser};
use crate::ClusterAdapter;
use crate::access::{ClientCredentials, PublicAddresses};
use quorate_hosts::JobRunner;
use quorate_manifest::time::Span;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_node::{ClientCertificate, SHORT_TIMEOUT};
use std::time::Duration;

/// The longest name in a certificate (RFC 5280, ub-common-name).
const LONGEST_NAME: usize = 64;
/// kubeadm's own certificates are valid for a year.
const YEAR: Duration = Duration::from_secs(365 * 24 * 3_600);

/// The subject and lifetime of a client certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UserCertificate(ClientCertificate);

/// Why a user certificate cannot be issued.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUser {
    /// The name of the user or of a group is invalid.
    #[error(
        "`{}` cannot be a name in a certificate: use up to {LONGEST_NAME} letters, digits \
         and @ . : _ - + /",
        .0.escape_debug()
    )]
    Name(String),
    /// A name starts with `system:`.
    #[error(
        "`{0}` is reserved by Kubernetes, and its permissions cannot be revoked: bind a role to \
         a name of your own; without `--user` you get the administrator's credentials"
    )]
    Reserved(String),
    /// The lifetime is out of range.
    #[error("a certificate's lifetime must be from one minute to 365 days")]
    Validity,
}

impl UserCertificate {
    /// Describes a certificate for a user name and groups, to which Kubernetes roles can be bound.
    ///
    /// # Errors
    /// If a name is invalid or reserved by Kubernetes, or the lifetime is too short or too long.
    pub fn new(name: &str, groups: &[String], lifetime: Duration) -> Result<Self, InvalidUser> {
        for word in std::iter::once(name).chain(groups.iter().map(String::as_str)) {
            let is_allowed = |c: char| c.is_alphanumeric() || "@.:_-+/ ".contains(c);
            if word.trim().is_empty()
                || word.chars().count() > LONGEST_NAME
                || !word.chars().all(is_allowed)
            {
                return Err(InvalidUser::Name(word.to_owned()));
            }
            if word.starts_with("system:") {
                return Err(InvalidUser::Reserved(word.to_owned()));
            }
        }
        if lifetime < Duration::from_secs(60) || lifetime > YEAR {
            return Err(InvalidUser::Validity);
        }
        Ok(Self(ClientCertificate {
            name: name.to_owned(),
            groups: groups.to_vec(),
            validity: Span::from_secs(lifetime.as_secs()),
        }))
    }
}

impl<R: JobRunner> ClusterAdapter<R> {
    /// The administrator's kubeconfig for use outside the cluster. It has the API's DNS name if there is one, else the
    /// address of a load balancer or a control plane node.
    ///
    /// # Errors
    /// `Retryable`: no control plane node responds. `Busy`: no such address is known yet.
    pub async fn kubeconfig(&self, addresses: &PublicAddresses) -> Result<String, ApiError> {
        let endpoint = self.endpoint(addresses)?;
        let route = self.access.route(addresses, None).await?;
        let admin = KubeconfigUser {
            name: "kubernetes-admin",
            certificate: &route.credentials.certificate,
            key: &route.credentials.key,
        };
        let cluster = &self.manifest.metadata.name;
        let ca = &route.credentials.ca;
        Ok(kubeconfig::render(cluster, &endpoint, ca, &admin))
    }

    fn endpoint(&self, addresses: &PublicAddresses) -> Result<ApiEndpoint, ApiError> {
        let control_planes = self.access.control_planes(addresses);
        let endpoint = kubeconfig::api_endpoint(&self.manifest, &control_planes, addresses);
        endpoint.ok_or_else(|| {
            let message = "no load balancer or control plane node has a known address yet";
            ApiError::new(ErrorClass::Busy, message)
        })
    }

    /// A kubeconfig for a user, with a new certificate that a control plane node issues.
    ///
    /// # Errors
    /// As [`Self::kubeconfig`].
    pub async fn user_kubeconfig(
        &self,
        addresses: &PublicAddresses,
        user: &UserCertificate,
    ) -> Result<String, ApiError> {
        let endpoint = self.endpoint(addresses)?;
        let route = self.access.route(addresses, None).await?;
        let node = self.access.node(&route.machine, addresses, SHORT_TIMEOUT)?;
        let issued = Box::pin(quorate_node::issue_certificate(node, user.0.clone())).await?;
        let issued = ClientCredentials::from_issued(issued.value)?;
        let user = KubeconfigUser {
            name: &user.0.name,
            certificate: &issued.certificate,
            key: &issued.key,
        };
        let cluster = &self.manifest.metadata.name;
        let ca = &route.credentials.ca;
        Ok(kubeconfig::render(cluster, &endpoint, ca, &user))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOURS: Duration = Duration::from_secs(8 * 3_600);

    #[test]
    fn user_certificate_refuses_reserved_names_and_invalid_lifetimes() {
        let new = |name: &str, group: &str, valid| {
            UserCertificate::new(name, &[group.to_owned()], valid)
                .map(|user| user.0.validity.as_secs())
                .map_err(|error| error.to_string())
        };
        assert_eq!(new("ann@example.com", "shop:admins", HOURS), Ok(28_800));
        for (name, group) in [
            ("", "a"),
            ("ann", "a,b"),
            ("ann\n", "a"),
            ("system:admin", "a"),
            ("ann", "system:masters"),
            ("x".repeat(65).as_str(), "a"),
        ] {
            assert!(new(name, group, HOURS).is_err(), "{name} {group}");
        }
        for (wrong, advice, right) in [
            ("a,b", "digits and @ . : _ - + /", "a1@.:_-+/"),
            (&"é".repeat(65), "use up to 64 letters", &"é".repeat(64)),
            ("system:ann", "a name of your own", "ann"),
        ] {
            assert!(new(wrong, "a", HOURS).unwrap_err().contains(advice));
            assert_eq!(new(right, "a", HOURS), Ok(28_800));
        }
        for valid in [0, 59, 366 * 24 * 3_600] {
            assert!(new("ann", "a", Duration::from_secs(valid)).is_err());
        }
    }
}
