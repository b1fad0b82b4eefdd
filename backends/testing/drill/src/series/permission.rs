//! Refuses a drill on machines that are neither in the lab (libvirt on this host) nor named by the user.

use super::error::SeriesError;
use super::{AllowedMachines, PreparedDrill, SeriesSettings};
use crate::machines::is_owned;
use crate::targets::DrillMachine;
use quorate_model::resource::ResourceId;
use std::collections::BTreeSet;

/// Returns the machines that the drill may not use.
fn protected_machines<'a>(
    machines: &'a [DrillMachine],
    lab: &BTreeSet<ResourceId>,
    allowed: AllowedMachines,
    named_by_user: &BTreeSet<String>,
) -> Vec<&'a DrillMachine> {
    let is_protected = |machine: &&DrillMachine| {
        let named =
            allowed == AllowedMachines::Named && named_by_user.contains(machine.id.as_str());
        !lab.contains(&machine.id) && !named
    };
    machines.iter().filter(is_protected).collect()
}

/// Fails unless every machine of the cluster belongs to the lab, or the user has named it in a file.
pub(super) async fn ensure_permitted(
    prepared: &PreparedDrill,
    settings: &SeriesSettings<'_>,
) -> Result<(), SeriesError> {
    let mut lab = BTreeSet::new();
    for machine in &prepared.targets.machines {
        if let Some(domain) = &machine.domain
            && is_owned(domain, prepared.uid, machine.id.as_str())
                .await
                .map_err(SeriesError::Libvirt)?
        {
            lab.insert(machine.id.clone());
        }
    }
    let named_by_user = (settings.named_machines)()?;
    let named_by_user = named_by_user
        .lines()
        .map(|line| line.trim().to_owned())
        .collect();
    let protected = protected_machines(
        &prepared.targets.machines,
        &lab,
        settings.allowed,
        &named_by_user,
    );
    if protected.is_empty() {
        return Ok(());
    }
    let ids = protected.iter().map(|machine| machine.id.clone());
    Err(SeriesError::NotPermitted(ids.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::net::Ipv4Addr;

    fn member(id: &str) -> DrillMachine {
        DrillMachine {
            id: ResourceId::new(id),
            label: id.to_owned(),
            node: id.to_owned(),
            pool: String::new(),
            provider: String::new(),
            region: String::new(),
            zone: String::new(),
            roles: Vec::new(),
            labels: BTreeMap::new(),
            public: None,
            private: None,
            mesh: Ipv4Addr::LOCALHOST,
            domain: None,
        }
    }

    #[test]
    fn drill_refuses_machines_that_are_not_permitted() {
        let members = [member("q/a/1"), member("q/b/1"), member("q/c/1")];
        let lab: BTreeSet<ResourceId> = [ResourceId::new("q/a/1")].into();
        let named_by_user: BTreeSet<String> = ["q/b/1".to_owned(), "q/c".to_owned()].into();
        let ids = |on, named_by_user: &BTreeSet<String>| -> Vec<String> {
            let protected = protected_machines(&members, &lab, on, named_by_user);
            protected
                .iter()
                .map(|member| member.id.to_string())
                .collect()
        };
        assert_eq!(
            ids(AllowedMachines::Lab, &named_by_user),
            ["q/b/1", "q/c/1"]
        );
        assert_eq!(ids(AllowedMachines::Named, &named_by_user), ["q/c/1"]);
        assert_eq!(
            ids(AllowedMachines::Named, &BTreeSet::new()),
            ["q/b/1", "q/c/1"]
        );
    }
}
