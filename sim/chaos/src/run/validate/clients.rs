//! Validates the distance of clients, which is given by a known region or by a round-trip time, but never by both.

use super::ScenarioValidator;
use crate::scenario::Clients;
use quorate_manifest::diagnostic::{Path, nearest};
use quorate_manifest::manifest::{Place, ProviderKind};
use quorate_model::catalog::{self, normalize_name};

impl ScenarioValidator<'_> {
    pub(super) fn check_distance(&mut self, clients: &Clients, path: &Path) {
        let Some(location) = &clients.near else {
            return;
        };
        if clients.rtt.is_some() {
            let message = "`near` and `rtt` both set the clients' round-trip time";
            let fix = "remove one of them: with `near`, the region determines the round-trip time";
            self.error("two-distances", &path.field("rtt"), message, fix);
        }
        let regions = self.regions(location.kind);
        let name = normalize_name(&location.region);
        if !regions.contains(&name) {
            let fix = match nearest(&name, regions.iter().map(String::as_str)) {
                Some(near) => format!("did you mean `{near}`?"),
                None => "name a region of this provider type, or set the round-trip time in `rtt`"
                    .to_owned(),
            };
            let path = path.field("near").field("region");
            let message = format!("no region `{}` of this type is known", location.region);
            self.error("unknown-name", &path, message, fix);
        }
    }

    /// Regions with known distances: those of the catalogue, of pools and of measured round trips.
    fn regions(&self, kind: ProviderKind) -> Vec<String> {
        let spec = &self.manifest.spec;
        let is_kind = |name: &str| {
            let mut providers = spec.providers.iter();
            providers.any(|provider| provider.name == name && provider.kind == kind)
        };
        let pools = spec
            .node_pools
            .iter()
            .filter(|pool| is_kind(&pool.provider));
        let pools =
            pools.map(|pool| normalize_name(pool.region.as_ref().unwrap_or(&pool.provider)));
        let measured = spec.distances.iter().flat_map(|row| &row.between);
        let measured = measured.filter(|place: &&Place| place.kind == kind);
        let measured = measured.map(|place| normalize_name(&place.region));
        let known = catalog::regions(kind).iter();
        let known = known.map(|region| normalize_name(region.name));
        known.chain(pools).chain(measured).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::run::validate;
    use crate::scenario::Scenario;
    use quorate_manifest::{document, manifest};

    const CLUSTER: &str = include_str!("../../../../../scenarios/manifests/three-clouds.yaml");

    fn found(clients: &str) -> Vec<(&'static str, String)> {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m,
              clients: [{{name: app, through: web/https, rate: 9/s, {clients}}}],
              phases: [{{name: p, for: 10s}}], expect: [{{measure: elections, atMost: 9}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{found:#?}")).value;
        let cluster = manifest::load(CLUSTER.as_bytes(), None).manifest;
        let found = validate(&scenario, &cluster.expect("it is valid"));
        let shown = found
            .into_iter()
            .map(|one| (one.code, one.path.to_string()));
        shown.collect()
    }

    #[test]
    fn clients_have_one_distance_and_a_known_region() {
        for valid in [
            "rtt: 5ms",
            "near: {type: aws, region: us-east-1}",
            "near: {type: azure, region: Germany West Central}",
            "near: {type: static, region: rack}",
        ] {
            let found = found(valid);
            assert!(found.is_empty(), "{valid}: {found:?}");
        }
        let both = "near: {type: aws, region: us-east-1}, rtt: 5ms";
        let both = found(both);
        assert_eq!(both, [("two-distances", "clients[0].rtt".to_owned())]);
        for unknown in [
            "{type: aws, region: us-est-1}",
            "{type: static, region: shed}",
        ] {
            let unknown = found(&format!("near: {unknown}"));
            let place = "clients[0].near.region".to_owned();
            assert_eq!(unknown, [("unknown-name", place)]);
        }
    }
}
