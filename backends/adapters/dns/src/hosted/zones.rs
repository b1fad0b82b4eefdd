//! The zones of a cluster at one provider, and what its manifest says about their names.

use hickory_proto::rr::Name;
use quorate_adapter_contract::PreflightProblem;
use quorate_name_server::check::HealthCheck;
use quorate_name_server::config::parse_fqdn;
use std::collections::{BTreeMap, BTreeSet};

/// The zones that may have names of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterZones {
    /// Those of the manifest.
    pub(super) current: Vec<Name>,
    /// Those of earlier manifests. The provider may no longer have them.
    pub(super) former: Vec<Name>,
    /// The health checks of names.
    pub(super) checks: BTreeMap<Name, HealthCheck>,
    /// Names whose checks the provider makes. `quorate run` makes the others.
    pub(super) checked_by_provider: BTreeSet<Name>,
    /// Zones that are created if the provider does not have them.
    pub(super) new: Vec<Name>,
    /// Says where zones are delegated.
    pub(super) resolver: Option<String>,
}

impl ClusterZones {
    /// # Errors
    /// A zone of the manifest is not a name.
    pub fn new(current: &[String], former: &[String]) -> Result<Self, PreflightProblem> {
        let read = |zone: &String| {
            parse_fqdn(zone).ok_or_else(|| PreflightProblem {
                what: format!("`{zone}` is not a valid zone name"),
                fix: "write it like `example.com`".to_owned(),
            })
        };
        let current = current.iter().map(read).collect::<Result<Vec<_>, _>>()?;
        let former = former.iter().filter_map(|zone| parse_fqdn(zone));
        let former = former.filter(|zone| !current.contains(zone)).collect();
        Ok(Self {
            current,
            former,
            ..Self::default()
        })
    }

    /// With zones that are created if the provider does not have them.
    #[must_use]
    pub fn with_new(mut self, zones: &[String]) -> Self {
        self.new = zones.iter().filter_map(|zone| parse_fqdn(zone)).collect();
        self
    }

    /// With a resolver (`HOST` or `HOST:PORT`), which is asked where a zone is delegated from which all
    /// names have moved to another provider.
    #[must_use]
    pub fn with_resolver(mut self, resolver: Option<String>) -> Self {
        self.resolver = resolver;
        self
    }

    /// With the health checks of names.
    #[must_use]
    pub fn with_checks(mut self, checks: BTreeMap<String, HealthCheck>) -> Self {
        let checks = checks.into_iter();
        let checks = checks.filter_map(|(name, check)| Some((parse_fqdn(&name)?, check)));
        self.checks = checks.collect();
        self
    }

    /// With names whose health checks the provider makes.
    #[must_use]
    pub fn with_provider_checks(mut self, names: impl Iterator<Item = String>) -> Self {
        self.checked_by_provider = names.filter_map(|name| parse_fqdn(&name)).collect();
        self
    }

    /// The health check of a name, if `quorate run` makes it.
    pub(super) fn check(&self, name: &Name) -> Option<&HealthCheck> {
        let check = self.checks.get(name);
        check.filter(|_| !self.checked_by_provider.contains(name))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Name> {
        self.current.iter().chain(&self.former)
    }
}
