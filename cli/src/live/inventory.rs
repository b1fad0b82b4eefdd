//! `quorate inventory`: prints the machines as an Ansible inventory in YAML.

use crate::args::ClusterArgs;
use crate::exit::Exit;
use crate::live::{context_at, fail};
use crate::read_manifest::read_manifest_of;
use crate::terminal;
use quorate_chaos::results::shell_word;
use quorate_hosts::{SshIdentity, SshLogin};
use quorate_manifest::manifest::Manifest;
use quorate_manifest::text::plain;
use quorate_model::resource::ResourceId;
use quorate_node::node_name;
use quorate_operations::KnownMachines;
use quorate_reconcile::journal::JournalState;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Prints the inventory. A machine without an address is omitted with a warning.
pub(super) fn run(args: &ClusterArgs) -> Exit {
    inventory(args).map_or_else(
        |exit| exit,
        |text| {
            terminal::print(&text);
            Exit::Fine
        },
    )
}

fn inventory(args: &ClusterArgs) -> Result<String, Exit> {
    let manifest = read_manifest_of(args)?;
    let machines = KnownMachines::open(&context_at(&manifest, args.live.state.as_deref(), None))
        .map_err(fail)?;
    let journal = machines.store.journal().map_err(|error| {
        terminal::error(&error.to_string());
        Exit::Failed
    })?;
    let mesh_addresses = JournalState::replay(&journal).addresses;
    let warn = |text: &str| terminal::eprint(&format!("warning: {}\n", plain(text)));
    let mut out = "all:\n  hosts:\n".to_owned();
    let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let mut has_key_text = false;
    for id in &machines.ids {
        let Ok(login) = machines.hosts.login(id) else {
            warn(&format!("{id} is omitted because it has no address yet"));
            continue;
        };
        has_key_text |= matches!(login.destination.key, SshIdentity::Text(_));
        let mut variables = login_variables(&login);
        variables.push(("quorate_machine", scalar(id.as_str())));
        let address = mesh_addresses.get(id).map(|it| scalar(&it.to_string()));
        variables.extend(address.map(|it| ("quorate_mesh_address", it)));
        let _ = writeln!(out, "    {}:", node_name(id));
        for (name, value) in variables {
            let _ = writeln!(out, "      {name}: {value}");
        }
        for group in groups_of(&manifest, id) {
            groups.entry(group).or_default().push(node_name(id));
        }
    }
    if has_key_text {
        warn(
            "the SSH key is in an environment variable, which Ansible cannot use: load it with \
             `ssh-add`",
        );
    }
    out.push_str("  children:\n");
    for (group, hosts) in groups {
        let _ = writeln!(out, "    {group}:\n      hosts:");
        for host in hosts {
            let _ = writeln!(out, "        {host}:");
        }
    }
    Ok(out)
}

/// Returns Ansible's connection variables as pairs of a name and a YAML value.
fn login_variables(login: &SshLogin) -> Vec<(&'static str, String)> {
    let target = &login.destination;
    let key = match &target.key {
        SshIdentity::File(path) => Some(std::path::absolute(path).unwrap_or_else(|_| path.clone())),
        SshIdentity::Agent | SshIdentity::Text(_) => None,
    };
    let options = login.options.iter();
    let options: Vec<_> = options.map(|it| format!("-o {}", shell_word(it))).collect();
    let options = (!options.is_empty()).then(|| options.join(" "));
    let variables = [
        ("ansible_host", Some(scalar(&target.address))),
        ("ansible_port", target.port.map(|it| it.to_string())),
        ("ansible_user", target.user.as_deref().map(scalar)),
        (
            "ansible_ssh_private_key_file",
            key.map(|it| scalar(&it.to_string_lossy())),
        ),
        ("ansible_ssh_common_args", options.as_deref().map(scalar)),
    ];
    let pairs = variables.into_iter();
    pairs.filter_map(|(name, it)| Some((name, it?))).collect()
}

/// Quotes `text` so that neither YAML nor Ansible's templating interprets it.
fn scalar(text: &str) -> String {
    let tag = if text.contains('{') { "!unsafe " } else { "" };
    format!("{tag}{}", json!(text))
}

/// Returns the groups for a machine's pool, provider and roles; only the pool's if it is no longer in the manifest.
fn groups_of(manifest: &Manifest, machine: &ResourceId) -> Vec<String> {
    let mut groups = vec![format!("pool_{}", machine.pool())];
    let mut pools = manifest.spec.node_pools.iter();
    if let Some(pool) = pools.find(|it| it.name == machine.pool()) {
        groups.push(format!("provider_{}", pool.provider));
        groups.extend(pool.roles.iter().map(ToString::to_string));
    }
    // Ansible requires group names to be identifiers.
    groups.iter().map(|it| it.replace('-', "_")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_not_interpreted_as_template_or_yaml() {
        assert_eq!(scalar("no"), r#""no""#);
        assert_eq!(scalar("/a \"b\"\n: c"), r#""/a \"b\"\n: c""#);
        assert_eq!(scalar("{{ 1 }}"), r#"!unsafe "{{ 1 }}""#);
    }
}
