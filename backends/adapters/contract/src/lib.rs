//! The contract of all provider adapters, for machines and for DNS records: the trait that they implement, and the
//! labels that mark what they own. `quorate_testing::conformance` has the suite that they pass.
//!
//! An adapter sends a request and returns the response. It never retries or polls: the engine waits, and
//! the engine decides what an error means.

pub mod labels;
pub mod observed;
mod secret;
mod ssh_address;

pub use secret::Secret;
pub use ssh_address::SshAddress;

use quorate_manifest::manifest;
use quorate_manifest::units::Cidr;
use quorate_model::call::{AdapterLimits, Call, CallResult};
use quorate_model::resource::Resource;
use std::collections::BTreeSet;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

/// A boxed future, for use in traits.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Reports an event to the user, in one sentence.
pub type NoteHandler = Arc<dyn Fn(&str) + Send + Sync>;

/// The owner of resources: a cluster, by name and identity, and one of its provider instances.
/// Another cluster of the same name has another identity. Two instances may use the same account.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The cluster's name.
    pub cluster: String,
    /// The cluster's identity, generated at random when it is initialised and stored in its journal.
    pub uid: u64,
    /// The provider instance, by its name in the manifest.
    pub provider: String,
}

/// One provider instance of one cluster, with everything that its adapter needs.
#[derive(Debug, Clone)]
pub struct ProviderInstance {
    /// The owner of everything that the adapter creates.
    pub owner: Owner,
    /// The instance's entry in the manifest.
    pub provider: manifest::Provider,
    /// The regions in which the cluster may have machines, according to this and earlier manifests. Empty if none is
    /// known.
    pub regions: BTreeSet<String>,
    /// The cluster's own address ranges, each with its manifest field. See [`Self::ranges_of`].
    pub cluster_ranges: Vec<(&'static str, Cidr)>,
    /// A token or key, if the provider needs one.
    pub secret: Option<Secret>,
    /// The user name for SSH logins to machines.
    pub ssh_user: String,
    /// Public keys that may log in, as lines of `authorized_keys`.
    pub ssh_keys: Vec<String>,
}

impl ProviderInstance {
    /// Creates an instance without regions or SSH keys.
    #[must_use]
    pub fn new(
        cluster: &str,
        uid: u64,
        provider: manifest::Provider,
        secret: Option<Secret>,
    ) -> Self {
        Self {
            owner: Owner {
                cluster: cluster.to_owned(),
                uid,
                provider: provider.name.clone(),
            },
            provider,
            regions: BTreeSet::new(),
            cluster_ranges: Vec::new(),
            secret,
            ssh_user: "root".to_owned(),
            ssh_keys: Vec::new(),
        }
    }

    /// Returns the address ranges that no existing subnet may overlap with.
    #[must_use]
    pub fn ranges_of(manifest: &manifest::Manifest) -> Vec<(&'static str, Cidr)> {
        let mut ranges = vec![("mesh.cidr", Cidr(manifest.spec.mesh.cidr))];
        if let Some(kubernetes) = &manifest.spec.kubernetes {
            ranges.push(("kubernetes.podCidr", Cidr(kubernetes.pod_cidr)));
            ranges.push(("kubernetes.serviceCidr", Cidr(kubernetes.service_cidr)));
        }
        ranges
    }
}

/// A problem that can be found before anything is created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreflightProblem {
    /// What does not work, and where: a provider, a machine, an image.
    pub what: String,
    /// What the user can do about it.
    pub fix: String,
}

impl PreflightProblem {
    /// The fix for when the provider sent no usable response.
    pub const NO_RESPONSE_FIX: &'static str =
        "check that this machine can reach the endpoint, and run again";

    /// The fix if a policy of the account denies a request.
    pub const POLICY_FIX: &'static str = "set the manifest field that the message names, or ask the \
         account's administrators for an exemption";

    /// Creates a problem from its description and its fix.
    #[must_use]
    pub fn new(what: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            fix: fix.into(),
        }
    }
}

/// The result of the checks that run before anything is created.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PreflightReport {
    /// The problems that would make a step fail.
    pub problems: Vec<PreflightProblem>,
    /// The checks that could not run, with the reason. Notes do not block anything.
    pub notes: Vec<String>,
    /// Whether one of the problems is a missing response, so that a retry of the same checks may succeed.
    pub is_retryable: bool,
}

impl PreflightReport {
    /// Adds the results of other checks.
    pub fn merge(&mut self, other: Self) {
        self.problems.extend(other.problems);
        self.notes.extend(other.notes);
        self.is_retryable |= other.is_retryable;
    }

    /// Notes that `subject` could not be checked.
    pub fn note_unchecked(&mut self, subject: &str, reason: &str) {
        let note = format!("could not check {subject}: {reason}");
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }
}

impl From<Vec<PreflightProblem>> for PreflightReport {
    fn from(problems: Vec<PreflightProblem>) -> Self {
        Self {
            problems,
            ..Self::default()
        }
    }
}

/// Executes the engine's calls at one provider instance.
pub trait ProviderAdapter: Send + Sync {
    /// Sends one request (list, describe, create, update, start, restart or delete) and returns its response. The
    /// engine may drop the future at any time, for example at the deadline.
    fn call<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, CallResult>;

    /// Finds problems with these resources before any of them is created: no connection, no
    /// permission, an unknown image, too few addresses. Changes nothing.
    fn preflight<'a>(&'a self, desired: &'a [Arc<Resource>]) -> BoxFuture<'a, PreflightReport>;

    /// Lists all clusters that have resources at this provider. Used to adopt a cluster whose state was lost.
    fn owners(&self) -> BoxFuture<'_, Result<Vec<Owner>, quorate_model::call::ApiError>>;

    /// Identifies the account, project or subscription of the credentials, such as `project shop`. The value does not
    /// change when the account is renamed. `None` if the API does not report it.
    fn account(&self) -> BoxFuture<'_, Result<Option<String>, quorate_model::call::ApiError>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Returns warnings about risks in the account that no plan resolves, such as a low prepaid balance. Read-only.
    fn warnings(&self) -> BoxFuture<'_, Result<Vec<String>, quorate_model::call::ApiError>> {
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    /// Runs the background work of `quorate run` at this provider, such as health checks, until the future is dropped.
    /// Calls that start after this method was called take that work into account.
    fn watch(self: Arc<Self>, _note: NoteHandler) -> BoxFuture<'static, ()> {
        Box::pin(std::future::ready(()))
    }

    /// Returns the provider's limits on calls, if they are known.
    fn limit(&self) -> Option<AdapterLimits> {
        None
    }
}
