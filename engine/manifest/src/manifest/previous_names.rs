//! Clusters, providers and pools that were renamed in the manifest.
//!
//! Node names, labels and the identity in a state cannot be renamed once they exist. So a manifest is read as if it
//! still had the previous names, and no other code has to know the new ones.

use super::Manifest;
use std::collections::BTreeMap;

impl Manifest {
    /// Returns the manifest with each `name` replaced by its `previousName`, including all references to the name.
    #[must_use]
    pub(super) fn under_previous_names(mut self) -> Self {
        let (metadata, spec) = (&mut self.metadata, &mut self.spec);
        let cluster = PreviousNames::restore([(&mut metadata.name, &mut metadata.previous_name)]);
        let all = spec.providers.iter_mut();
        let providers = PreviousNames::restore(all.map(|it| (&mut it.name, &mut it.previous_name)));
        let all = spec.node_pools.iter_mut();
        let pools = PreviousNames::restore(all.map(|it| (&mut it.name, &mut it.previous_name)));

        let of_pools = spec.node_pools.iter_mut().map(|pool| &mut pool.provider);
        let of_dns = spec.dns.iter_mut().map(|dns| &mut dns.provider);
        let preferences = spec.workloads.iter_mut().flat_map(|it| &mut it.prefer);
        let preferred = preferences.map(|prefer| &mut prefer.provider);
        let of_orchestrator = spec.orchestrator.iter_mut().flat_map(|it| {
            let places = it.at.iter_mut().map(|place| &mut place.provider);
            places.chain(&mut it.bucket)
        });
        let backups = spec
            .kubernetes
            .iter_mut()
            .flat_map(|it| &mut it.etcd.backup);
        let of_services = of_orchestrator.chain(backups.flat_map(|it| &mut it.provider));
        let volume_backups = spec.volume_backups.iter_mut();
        let of_services = of_services.chain(volume_backups.flat_map(|it| &mut it.provider));
        for name in of_pools.chain(of_dns).chain(preferred).chain(of_services) {
            *name = providers.previous(name).to_owned();
        }
        for balancer in &mut spec.load_balancers {
            let targets = balancer
                .listeners
                .iter_mut()
                .flat_map(|it| &mut it.target_pools);
            for name in targets.chain(&mut balancer.pools) {
                *name = pools.previous(name).to_owned();
            }
        }
        for name in spec.standbys.iter_mut().flat_map(|it| &mut it.pools) {
            *name = pools.previous(name).to_owned();
        }
        let volumes = &mut spec.volumes;
        for entry in volumes
            .may_lose
            .iter_mut()
            .chain(&mut volumes.may_interrupt)
        {
            let is_number = |text: &str| text.parse::<u32>().is_ok();
            *entry = match entry.split('/').collect::<Vec<_>>()[..] {
                [pool, number] if is_number(number) => format!("{}/{number}", pools.previous(pool)),
                [owner, pool, number] => {
                    format!(
                        "{}/{}/{number}",
                        cluster.previous(owner),
                        pools.previous(pool)
                    )
                }
                _ => continue,
            };
        }
        self
    }
}

/// Maps new names to previous names.
struct PreviousNames(BTreeMap<String, String>);

impl PreviousNames {
    /// Restores the previous name of each item, and returns the mapping.
    fn restore<'a>(
        items: impl IntoIterator<Item = (&'a mut String, &'a mut Option<String>)>,
    ) -> Self {
        let renamed = items.into_iter().filter_map(|(name, previous)| {
            let previous = previous.take()?;
            Some((std::mem::replace(name, previous.clone()), previous))
        });
        Self(renamed.collect())
    }

    fn previous<'a>(&'a self, name: &'a str) -> &'a str {
        self.0.get(name).map_or(name, String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use crate::manifest::load;

    #[test]
    fn manifest_with_previous_names_is_the_one_before_the_renaming() {
        let manifest = |[cluster, provider, pool]: [&str; 3], previous: [&str; 3]| {
            let [of_cluster, of_provider, of_pool] = previous;
            let text = format!(
                "{{apiVersion: quorate.dev/v1, kind: Cluster, metadata: {{name: {cluster}, {of_cluster}}}, spec: {{
                  providers: [{{name: {provider}, type: hetzner, {of_provider}}}],
                  nodePools: [{{name: {pool}, provider: {provider}, {of_pool}}}],
                  loadBalancers: [{{name: in, pools: [{pool}],
                    roles: [{{name: web, kind: ingress, port: 80, targetPools: [{pool}]}}]}}],
                  dns: [{{provider: {provider}, zone: example.com, hostname: a, loadBalancer: in}}],
                  volumes: {{mayLose: [{pool}/2, web/data], mayInterrupt: [{cluster}/{pool}/1]}},
                  workloads: [{{name: web, prefer: {{provider: {provider}}}}}]}}}}"
            );
            let loaded = load(text.as_bytes(), None);
            loaded
                .manifest
                .unwrap_or_else(|| panic!("{:#?}", loaded.diagnostics))
        };
        let previous = ["previousName: shop", "previousName: htz", "previousName: w"];
        assert_eq!(
            manifest(["store", "hetzner", "web"], previous),
            manifest(["shop", "htz", "w"], [""; 3])
        );
    }
}
