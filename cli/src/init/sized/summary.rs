//! The output of `quorate init --from`: the verdict, pools, warnings, and dependencies (*ties*) on the old cloud.

use super::headline::{capacity, conditions, size_text, verdict_text, workers};
use crate::args::InitArgs;
use crate::init::design::StarterCluster;
use quorate_chaos::results::shell_word;
use quorate_impact::PortableWorkloads;
use quorate_kubernetes::ties::Ties;
use quorate_manifest::manifest::{Manifest, Resources};
use quorate_manifest::text::{list_names, plain};
use quorate_planning::sizing::SizingVerdict;
use std::collections::BTreeSet;

/// The maximum number of lines before the ties, without `--full`.
const MAX_LINES: usize = 14;

/// Renders the summary. `weaknesses` are printed directly after the verdict.
pub(super) fn text(
    weaknesses: &[String],
    cluster: &StarterCluster,
    manifest: &Manifest,
    verdict: &SizingVerdict,
    portable: &PortableWorkloads,
    ties: &Ties,
    args: &InitArgs,
) -> String {
    let spec = &manifest.spec;
    let file = plain(&shell_word(&args.file.to_string_lossy()));
    let unknown: BTreeSet<String> = spec
        .unknowns()
        .into_iter()
        .filter(|it| it.affects_verdict)
        .map(|it| it.message)
        .collect();
    let list = |title: &str, names: &BTreeSet<String>| titled_list(title, names, args.full);
    let pools = workers(manifest).map(|it| {
        format!(
            "{} ({} × {})",
            it.name,
            it.node_range().0,
            it.machine_type.as_deref().unwrap_or("existing host")
        )
    });
    let bound = if verdict.price.unknown.is_empty() {
        ""
    } else {
        "at least "
    };
    let mut lines = vec![
        verdict_text(cluster, manifest, verdict, unknown.is_empty())
            + &conditions(cluster, manifest, portable),
        format!(
            "Created {file} and its workloads file. The cluster costs {bound}{:.0} EUR per month, without your traffic.",
            verdict.price.total
        ),
        list("Worker pools", &pools.collect()),
    ];
    lines.splice(1..1, weaknesses.iter().cloned());
    if portable.old_capacity != Resources::default() {
        lines.push(format!(
            "The worker nodes have {}. Those of the old cluster have {}.",
            size_text(capacity(manifest)),
            size_text(portable.old_capacity)
        ));
    }
    let changes = portable.changes.iter();
    lines.extend(changes.map(|(change, names)| list(change, names)));
    lines.extend(verdict.risks.iter().map(|(risk, names)| list(risk, names)));
    if let Some(first) = unknown.first() {
        lines.push(if args.full {
            list("Unknown", &unknown)
        } else {
            format!("Unknown (1 of {}): {}.", unknown.len(), plain(first))
        });
    }
    lines.extend(limitations(cluster, manifest, portable, args.full));
    lines.extend(portable.notes.iter().map(|(note, names)| list(note, names)));
    if !args.full && lines.len() > MAX_LINES {
        let hidden = lines.split_off(MAX_LINES - 1).len();
        lines.push(format!("Use --full to see {hidden} more lines."));
    }
    format!(
        "{}\n\n{}\nNext, run `quorate chaos {file}` to simulate failures, and `quorate report {file}` for the costs.\n",
        lines.join("\n"),
        ties.text(args.full)
    )
}

fn titled_list(title: &str, names: &BTreeSet<String>, full: bool) -> String {
    if full {
        names
            .iter()
            .fold(format!("{title}:"), |text, it| text + "\n  " + &plain(it))
    } else {
        format!("{title}: {}.", plain(&list_names(names)))
    }
}

/// Describes the limitations of the cluster itself.
fn limitations(
    cluster: &StarterCluster,
    manifest: &Manifest,
    portable: &PortableWorkloads,
    full: bool,
) -> Vec<String> {
    let (spec, mut lines) = (&manifest.spec, Vec::new());
    if !portable.databases.is_empty() {
        let title = if cluster.sized.iter().any(|it| it.has_local_databases) {
            "Databases on local volumes (set up their backups)"
        } else {
            "Databases that Longhorn replicates again, because no system disk is large enough"
        };
        let names = portable.databases.keys();
        let names = names.map(|[_, namespace, name]| format!("{namespace}/{name}"));
        lines.push(titled_list(title, &names.collect(), full));
    }
    if spec.moves_volumes_by_force() {
        lines.push("Failover is off, so volumes move without fencing, and a network partition can lose writes.".to_owned());
    }
    if cluster.survives() != Some("provider") {
        lines.extend(
            cluster
                .survival_lines()
                .into_iter()
                .skip(usize::from(cluster.survives().is_some())),
        );
    }
    if cluster.load_balancers == 0 && !cluster.locations.is_empty() {
        lines.push("Use --zone to add load balancers. Without them, you cannot shift traffic to the cluster,".to_owned());
        lines.push(
            "and `quorate chaos` does not require it to survive the loss of a provider.".to_owned(),
        );
    }
    let unsized_disks = workers(manifest).filter(|it| {
        let local = spec.workloads.iter().any(|it| spec.has_local_volumes(it));
        (spec.storage.is_some() && spec.volume_capacity(it).bytes().is_none())
            || (local && spec.local_capacity(it).bytes().is_none())
    });
    let unsized_disks: BTreeSet<String> = unsized_disks.map(|it| it.name.clone()).collect();
    if !unsized_disks.is_empty() {
        lines.push(titled_list(
            "Check that the volumes fit on these pools' disks, whose size is unknown",
            &unsized_disks,
            full,
        ));
    }
    lines
}
