//! The output of `quorate init`: what the cluster survives, what was assumed, and the commands to run next.

use super::SCHEMA_FILE;
use super::answers::distinct;
use super::design::{ASSUMED_HOST_PRICE, ASSUMED_LIBVIRT_PRICE, StarterCluster};
use super::locations::token_variable;
use crate::args::{DEFAULT_MANIFEST, InitArgs};
use quorate_chaos::results::shell_word;
use quorate_manifest::manifest::ProviderKind;
use quorate_manifest::text::count_text;
use quorate_pages::terminal::wrapped;
use quorate_validate::ASSUMED_CAPACITY;
use std::path::Path;

/// A command, its purpose, and whether this build has it.
const STEPS: [(&str, &str, bool); 5] = [
    ("chaos", "simulate failures", true),
    (
        "report",
        "estimate cost and availability",
        cfg!(feature = "reports"),
    ),
    ("plan --offline", "preview what will be created", true),
    (
        "providers test",
        "check your credentials",
        cfg!(feature = "live"),
    ),
    ("apply", "create the cluster", cfg!(feature = "live")),
];

pub(super) fn text(cluster: &StarterCluster, file: &Path, args: &InitArgs) -> String {
    let file = shell_word(&file.to_string_lossy());
    let mut lines = vec![format!(
        "Created {file}. The schema for your editor is in {SCHEMA_FILE}."
    )];
    lines.extend(cluster.survival_lines());
    if cluster.load_balancers == 0 && args.load_balancers.is_none() && !cluster.locations.is_empty()
    {
        lines.push(
            "To add load balancers, delete the file and run `quorate init` with `--zone`."
                .to_owned(),
        );
    }
    lines.extend(remarks(cluster).iter().flat_map(|it| wrapped(it, 78)));
    lines.push("\nNext steps:".to_owned());
    let file_arg = if file == DEFAULT_MANIFEST {
        ""
    } else {
        file.as_str()
    };
    let width = "providers test ".len() + file_arg.chars().count();
    for (command, purpose, _) in STEPS.into_iter().filter(|it| it.2) {
        let command = format!("{command} {file_arg}");
        lines.push(format!("  quorate {command:width$}  # {purpose}"));
    }
    let kinds = cluster.locations.iter().map(|location| location.kind);
    let kinds = kinds.chain(cluster.zone.as_ref().map(|it| it.1));
    let variables = distinct(kinds.filter_map(token_variable));
    if cfg!(feature = "live") && !variables.is_empty() {
        lines.push(format!(
            "For the last two steps, set {}.",
            variables.join(", ")
        ));
    }
    lines.join("\n") + "\n"
}

/// Returns the remarks on existing hosts: each is a worker node, and `init` cannot know its size.
fn host_remarks(cluster: &StarterCluster) -> Vec<String> {
    let (hosts, created) = (cluster.hosts.len(), cluster.workers as usize);
    let total_remark = (hosts > 0 && created > 0).then(|| {
        format!(
            "It has {} worker nodes: {} and {}.",
            created + hosts,
            count_text(created, "new machine"),
            count_text(hosts, "existing host")
        )
    });
    let size_remark = (hosts > 0).then(|| {
        format!(
            "Assumption: each existing host has {ASSUMED_CAPACITY}. Enter its size in `capacity`."
        )
    });
    total_remark.into_iter().chain(size_remark).collect()
}

fn remarks(cluster: &StarterCluster) -> Vec<String> {
    let mut remarks = cluster.exceeded_quotas();
    remarks.extend(host_remarks(cluster));
    if cluster.has_failover() {
        remarks.push(
            "Failover is enabled: traffic and pods move away from failed nodes sooner.".to_owned(),
        );
    }
    remarks.push("To schedule security updates and reboots, uncomment `maintenance`.".to_owned());
    let uses = |kind| cluster.locations.iter().any(|it| it.kind == kind);
    if uses(ProviderKind::Cloudrift) {
        remarks.push(
            "CloudRift is experimental, and you pay for a GPU with each of its machines."
                .to_owned(),
        );
    }
    let has_libvirt = uses(ProviderKind::Libvirt);
    for (is_used, what, price) in [
        (
            !cluster.hosts.is_empty(),
            "existing host",
            ASSUMED_HOST_PRICE,
        ),
        (has_libvirt, "libvirt machine", ASSUMED_LIBVIRT_PRICE),
    ] {
        if is_used && cluster.host_price.is_none() {
            remarks.push(format!("Assumption: each {what} costs {price} per month. Enter your own cost in `monthlyPrice`."));
        }
    }
    remarks
}

#[cfg(test)]
mod tests {
    use super::super::questions;
    use super::*;
    use crate::args::{Command, CommandLine};
    use clap::Parser as _;

    #[test]
    fn existing_hosts_are_counted_as_workers_and_their_size_is_an_assumption() {
        let line = "quorate init --provider hetzner,static --workers 3 --host 192.0.2.1,192.0.2.2";
        let Command::Init(args) = CommandLine::parse_from(line.split(' ')).command else {
            panic!("it is init");
        };
        let cluster = questions::cluster(&args, "shop".to_owned(), &mut |_| None).unwrap();
        let text = remarks(&cluster).join(" ");
        assert!(
            text.contains("5 worker nodes: 3 new machines and 2 existing hosts"),
            "{text}"
        );
        assert!(text.contains("each existing host has 2 CPUs"), "{text}");
    }
}
