//! What `quorate init --from` prints: the verdict, the pools, what needs attention, and the ties to the old cloud.

use crate::args::InitArgs;
use crate::init::design::StarterCluster;
use quorate_chaos::results::shell_word;
use quorate_impact::PortableWorkloads;
use quorate_kubernetes::ties::Ties;
use quorate_manifest::manifest::{Manifest, NodePool, Role};
use quorate_manifest::text::{count_text, list_names, plain};
use quorate_planning::sizing::SizingVerdict;
use std::collections::BTreeSet;

/// The most lines before the ties, without `--full`.
const MOST_LINES: usize = 14;

pub(super) fn text(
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
    let list = |title: &str, names: &BTreeSet<String>| titled(title, names, args.full);
    let pools = workers(manifest).map(|it| {
        format!(
            "{} ({} × {})",
            it.name,
            it.node_range().0,
            it.machine_type.as_deref().unwrap_or_default()
        )
    });
    let bound = if verdict.price.unknown.is_empty() {
        ""
    } else {
        "at least "
    };
    let mut lines = vec![
        headline(cluster, verdict, unknown.is_empty()),
        format!(
            "Created {file} and its workloads file. The cluster costs {bound}{:.0} EUR per month, without your traffic.",
            verdict.price.total
        ),
        list("Worker pools", &pools.collect()),
    ];
    lines.extend(verdict.risks.iter().map(|(risk, names)| list(risk, names)));
    if let Some(first) = unknown.first() {
        lines.push(match args.full {
            true => list("Unknown", &unknown),
            false => format!("Unknown (1 of {}): {}.", unknown.len(), plain(first)),
        });
    }
    lines.extend(limits(cluster, manifest, args.full));
    lines.extend(portable.notes.iter().map(|(note, names)| list(note, names)));
    if !args.full && lines.len() > MOST_LINES {
        let hidden = lines.split_off(MOST_LINES - 1).len();
        lines.push(format!("Use --full to see {hidden} more lines."));
    }
    format!(
        "{}\n\n{}\nNext, run `quorate chaos {file}` to simulate failures, and `quorate report {file}` for the costs.\n",
        lines.join("\n"),
        ties.text(args.full)
    )
}

fn titled(title: &str, names: &BTreeSet<String>, full: bool) -> String {
    match full {
        true => names
            .iter()
            .fold(format!("{title}:"), |text, it| text + "\n  " + &plain(it)),
        false => format!("{title}: {}.", plain(&list_names(names))),
    }
}

fn workers(manifest: &Manifest) -> impl Iterator<Item = &NodePool> {
    let pools = manifest.spec.node_pools.iter();
    pools.filter(|it| it.roles.contains(&Role::Worker))
}

/// The limits of the cluster itself.
fn limits(cluster: &StarterCluster, manifest: &Manifest, full: bool) -> Vec<String> {
    let (spec, mut lines) = (&manifest.spec, Vec::new());
    if spec.moves_volumes_by_force() {
        lines.push("Failover is off, so volumes move without fencing, and a network partition can lose writes.".to_owned());
    }
    if cluster.survives() != Some("provider") {
        lines.extend(
            cluster
                .promise()
                .into_iter()
                .skip(usize::from(cluster.survives().is_some())),
        );
    }
    if cluster.load_balancers == 0 {
        lines.push("Use --zone to add load balancers. Without them, you cannot shift traffic to the cluster,".to_owned());
        lines.push(
            "and `quorate chaos` does not require it to survive the loss of a provider.".to_owned(),
        );
    }
    let unsized_disks = workers(manifest)
        .filter(|it| spec.storage.is_some() && spec.volume_room(it).bytes().is_none());
    let unsized_disks: BTreeSet<String> = unsized_disks.map(|it| it.name.clone()).collect();
    if !unsized_disks.is_empty() {
        lines.push(titled(
            "Check that the volumes fit on these pools' disks, whose size is unknown",
            &unsized_disks,
            full,
        ));
    }
    lines
}

fn headline(cluster: &StarterCluster, verdict: &SizingVerdict, is_known: bool) -> String {
    let (pods, nodes) = (
        count_text(verdict.pods as usize, "pod"),
        count_text(cluster.workers as usize, "worker node"),
    );
    let loss = format!(
        "the loss of any one {}",
        cluster.survives().unwrap_or("worker node")
    );
    let fits = format!("{nodes} can run the {pods}");
    match (verdict.unplaced.len(), verdict.reduced.len()) {
        (0, 0) if is_known => format!("{fits}, also after {loss}."),
        (0, 0) => format!("{fits}, but it is unknown whether all of them survive {loss}."),
        (0, reduced) => format!(
            "{fits}, but {} may lack pods after {loss}.",
            count_text(reduced, "workload")
        ),
        (unplaced, _) => format!(
            "The design is incomplete: {} cannot be scheduled.",
            count_text(unplaced, "workload")
        ),
    }
}
