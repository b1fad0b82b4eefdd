//! The zones of a cluster at one provider, and the manifest's settings for the names in them.

use hickory_proto::rr::Name;
use quorate_adapter_contract::PreflightProblem;
use quorate_name_server::check::HealthCheck;
use quorate_name_server::config::parse_fqdn;
use std::collections::{BTreeMap, BTreeSet};

/// The zones that may contain DNS records of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterZones {
    /// The zones in the current manifest.
    pub(super) current: Vec<Name>,
    /// The zones in earlier manifests. They may no longer exist at the provider.
    pub(super) former: Vec<Name>,
    /// The health check of each name.
    pub(super) checks: BTreeMap<Name, HealthCheck>,
    /// The names whose checks the provider runs. `quorate run` runs the other checks.
    pub(super) checked_by_provider: BTreeSet<Name>,
    /// The zones that are created if they do not exist at the provider.
    pub(super) to_create: Vec<Name>,
    /// The resolver that is queried for the delegation of zones.
    pub(super) resolver: Option<String>,
}

impl ClusterZones {
    /// Parses the zones of the current manifest and of earlier manifests. Invalid former zones are ignored.
    ///
    /// # Errors
    /// If a zone in the manifest is not a valid DNS name.
    pub fn new(current: &[String], former: &[String]) -> Result<Self, PreflightProblem> {
        let parse_zone = |zone: &String| {
            parse_fqdn(zone).ok_or_else(|| PreflightProblem {
                what: format!("`{zone}` is not a valid zone name"),
                fix: "write it like `example.com`".to_owned(),
            })
        };
        let current = current
            .iter()
            .map(parse_zone)
            .collect::<Result<Vec<_>, _>>()?;
        let former = former.iter().filter_map(|zone| parse_fqdn(zone));
        let former = former.filter(|zone| !current.contains(zone)).collect();
        Ok(Self {
            current,
            former,
            ..Self::default()
        })
    }

    /// Sets the zones that are created if they do not exist at the provider.
    #[must_use]
    pub fn with_to_create(mut self, zones: &[String]) -> Self {
        self.to_create = zones.iter().filter_map(|zone| parse_fqdn(zone)).collect();
        self
    }

    /// Sets the resolver (`HOST` or `HOST:PORT`) that is queried for the delegation of a zone whose names have all
    /// moved to another provider.
    #[must_use]
    pub fn with_resolver(mut self, resolver: Option<String>) -> Self {
        self.resolver = resolver;
        self
    }

    /// Sets the health check of each name.
    #[must_use]
    pub fn with_checks(mut self, checks: BTreeMap<String, HealthCheck>) -> Self {
        let checks = checks.into_iter();
        let checks = checks.filter_map(|(name, check)| Some((parse_fqdn(&name)?, check)));
        self.checks = checks.collect();
        self
    }

    /// Sets the names whose health checks the provider runs.
    #[must_use]
    pub fn with_provider_checks(mut self, names: impl Iterator<Item = String>) -> Self {
        self.checked_by_provider = names.filter_map(|name| parse_fqdn(&name)).collect();
        self
    }

    /// Returns the health check of a name if `quorate run` runs it.
    pub(super) fn local_check(&self, name: &Name) -> Option<&HealthCheck> {
        let check = self.checks.get(name);
        check.filter(|_| !self.checked_by_provider.contains(name))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Name> {
        self.current.iter().chain(&self.former)
    }
}
