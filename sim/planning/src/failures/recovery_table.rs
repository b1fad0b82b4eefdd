//! The table of recovery times and data loss.

use super::impact::EntryPointImpact;
use super::{LossRow, loss_name, name_cell};
use crate::recovery::{LostEtcdData, RecoveryTimes, RestoreSource};
use quorate_manifest::manifest::Replication;
use quorate_manifest::text::count_text;
use quorate_model::domains::DomainKind;
use quorate_pages::{PageTable, TableCell, TableColumn, Tone};

pub(super) fn recovery_table(rows: &[LossRow]) -> PageTable {
    let columns = vec![
        TableColumn::words("lost"),
        TableColumn::figures("leader lost too").shown_as("etcd leader lost"),
        TableColumn::figures("etcd writes again").shown_as("etcd recovered"),
        TableColumn::figures("first API write"),
        TableColumn::figures("ingress clean").shown_as("ingress recovered"),
        TableColumn::figures("names clean").shown_as("DNS failover complete"),
        TableColumn::figures("cluster DNS answers").shown_as("cluster DNS recovered"),
        TableColumn::figures("workloads run again").shown_as("workloads available"),
        TableColumn::figures("pods back").shown_as("moved pods ready"),
        TableColumn::words("data lost"),
    ];
    let caption = "Recovery time (p50 / p90 / p99) and data loss";
    let mut table = PageTable::new("recovery", caption, columns);
    for row in rows {
        let recovery = &row.recovery;
        let leader_loss = match recovery.leader_lost {
            0.0 => TableCell::figure(0.0, "never"),
            leader_loss => TableCell::figure(leader_loss, format!("{:.0} %", leader_loss * 100.0)),
        };
        let leader_loss = leader_loss.in_unit("share");
        let mut entries = row.impact.api.iter().chain(&row.impact.ingress);
        let dns_placeholder = if entries.any(EntryPointImpact::is_partly_lost) {
            "never"
        } else {
            "-"
        };
        let coredns_placeholder = row.impact.cluster_dns.map_or("-", |_| "never");
        table.push(vec![
            name_cell(&loss_name(&row.domains)),
            leader_loss,
            recovery_cell(recovery.leader, "-"),
            recovery_cell(recovery.write, "never"),
            recovery_cell(recovery.clean, "-"),
            recovery_cell(recovery.names, dns_placeholder),
            recovery_cell(recovery.cluster_dns, coredns_placeholder),
            recovery_cell(recovery.workloads, "never"),
            recovery_cell(recovery.pods, "-"),
            data_loss_cell(row),
        ]);
    }
    table
}

/// A cell with a distribution of times, or with `placeholder` if there is none.
pub(crate) fn recovery_cell(times: Option<RecoveryTimes>, placeholder: &str) -> TableCell {
    match times {
        None => TableCell::text(placeholder),
        Some(times) => TableCell::figure(times.p50, distribution(times)).in_unit("s"),
    }
}

/// Formats the median, the 90th and the 99th percentile.
fn distribution(RecoveryTimes { p50, p90, p99 }: RecoveryTimes) -> String {
    format!(
        "{} / {} / {}",
        duration_text(p50),
        duration_text(p90),
        duration_text(p99)
    )
}

/// Formats seconds as `0.4 s`, `35 s`, `6m20s` or `5h24m`.
pub(crate) fn duration_text(s: f64) -> String {
    match s {
        0.0 => "0 s".to_owned(),
        ..9.95 => format!("{s:.1} s"),
        ..99.5 => format!("{s:.0} s"),
        ..7_199.5 => {
            let s = libm::round(s) as u64;
            format!("{}m{:02}s", s / 60, s % 60)
        }
        _ => {
            let minutes = libm::round(s / 60.0) as u64;
            format!("{}h{:02}m", minutes / 60, minutes % 60)
        }
    }
}

/// Describes which etcd writes are lost, and from where etcd is restored.
fn etcd_loss_text(LostEtcdData { from, writes }: LostEtcdData) -> String {
    let from = match from {
        RestoreSource::SurvivingDisk => "the disk of a remaining member",
        RestoreSource::Snapshot => "its last snapshot",
        RestoreSource::Nothing => return "all of etcd: no snapshot is left".to_owned(),
    };
    let window = writes.map(distribution).unwrap_or_default();
    format!("etcd's writes of the last {window} (restored from {from})")
}

/// Describes the data loss. Replicated volumes lose nothing while a replica is left, and an etcd quorum has all
/// acknowledged writes. A database loses its last writes in a failover, even if the machine comes back.
fn data_loss_cell(row: &LossRow) -> TableCell {
    let lost_volumes: Vec<String> = row
        .impact
        .volumes
        .iter()
        .filter(|volume| volume.data_lost)
        .map(|volume| {
            let volumes = count_text(volume.gone as usize, "volume");
            format!("{volumes} of {}", volume.workload)
        })
        .collect();
    let mut losses = lost_volumes;
    if let Some(etcd) = row.recovery.etcd_data {
        losses.push(etcd_loss_text(etcd));
    }
    let condition = match row.domains[0].kind {
        DomainKind::Node => "if the machine never comes back",
        DomainKind::Spot => "if the provider reclaims them",
        _ => "if it never comes back",
    };
    let permanent_loss =
        (!losses.is_empty()).then(|| format!("{}, {condition}", losses.join(", ")));
    let lagging = row.impact.failovers().filter(|(_, it)| it.lag.0.0 > 0);
    let lagging = lagging.map(|(name, Replication { lag, .. })| {
        format!("{name}'s writes of the last {lag}, if its primary was there")
    });
    match lagging.chain(permanent_loss).collect::<Vec<String>>() {
        lost if lost.is_empty() => TableCell::text("nothing").toned(Tone::Good),
        lost => TableCell::text(lost.join("; ")).toned(Tone::Bad),
    }
}
