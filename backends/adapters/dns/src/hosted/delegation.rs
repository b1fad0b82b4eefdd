//! Determines whether clients still query a provider for a zone whose names have all moved to another provider.

use super::{HostedAdapter, HostedZone, HostedZoneApi};
use crate::adapter::without_last_dot;
use crate::rfc2136::name_servers;
use hickory_proto::rr::Name;
use quorate_model::call::{ApiError, ProviderResource};
use std::collections::BTreeMap;

/// Returns this machine's resolver, from `/etc/resolv.conf`.
#[must_use]
pub fn system_resolver() -> Option<String> {
    first_resolver(&std::fs::read_to_string("/etc/resolv.conf").ok()?)
}

fn first_resolver(text: &str) -> Option<String> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| {
        let is_resolver = words.next()? == "nameserver";
        words.next().filter(|_| is_resolver).map(str::to_owned)
    })
}

impl<A: HostedZoneApi> HostedAdapter<A> {
    /// Lists our record sets. A record set in a zone of an earlier manifest reports whether that zone is still
    /// delegated to this provider.
    pub(super) async fn list(&self) -> Result<Vec<ProviderResource>, ApiError> {
        let mut delegated: BTreeMap<Name, bool> = BTreeMap::new();
        let mut resources = Vec::new();
        for found in self.all_names().await? {
            let Some(ours) = &found.ours else { continue };
            let mut resource = self.observed(ours);
            if self.zones.former.contains(&ours.zone) && self.zones.resolver.is_some() {
                let cached = delegated.get(&ours.zone).copied();
                let is_delegated = match cached {
                    Some(is_delegated) => is_delegated,
                    None => self.is_delegated(&ours.zone, &found.zone).await,
                };
                delegated.insert(ours.zone.clone(), is_delegated);
                let field = ProviderResource::DELEGATED.to_owned();
                resource.fields.insert(field, is_delegated.to_string());
            }
            resources.push(resource);
        }
        Ok(resources)
    }

    /// Returns `true` if the delegation is unknown, so that no name is deleted while clients may still query it.
    async fn is_delegated(&self, origin: &Name, zone: &HostedZone) -> bool {
        match self.query_delegation(origin, zone).await {
            Ok(is_delegated) => is_delegated,
            Err(error) => {
                tracing::debug!(zone = %origin, %error, "its delegation is not known");
                true
            }
        }
    }

    async fn query_delegation(&self, origin: &Name, zone: &HostedZone) -> Result<bool, ApiError> {
        let resolver = self.zones.resolver.as_deref().unwrap_or_default();
        let delegated_to = name_servers(resolver, origin).await?;
        let our_servers = self.api.name_servers(zone).await?;
        Ok(delegated_to
            .iter()
            .any(|server| our_servers.contains(&without_last_dot(server))))
    }
}

#[cfg(test)]
mod tests {
    use super::first_resolver;

    #[test]
    fn first_resolver_skips_comments_and_options() {
        let text = "# nameserver 192.0.2.1\nsearch lan\n\nnameserver 192.0.2.53\nnameserver ::1\n";
        assert_eq!(first_resolver(text).as_deref(), Some("192.0.2.53"));
        assert_eq!(first_resolver("options edns0\nnameserver\n"), None);
    }
}
