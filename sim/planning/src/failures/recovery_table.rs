//! The failure table's times until recovery, and the data that a loss costs.

use super::impact::EntryPointImpact;
use super::{LossRow, loss_name, name_cell};
use crate::recovery::{LostEtcdData, RecoveryTimes, RestoreSource};
use quorate_manifest::manifest::Replication;
use quorate_manifest::text::count_text;
use quorate_model::domains::DomainKind;
use quorate_pages::{PageTable, TableCell, TableColumn, Tone};

/// A row for each loss.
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
        let share = match recovery.leader_lost {
            0.0 => TableCell::figure(0.0, "never"),
            share => TableCell::figure(share, format!("{:.0} %", share * 100.0)),
        };
        let share = share.in_unit("share");
        let mut entries = row.impact.api.iter().chain(&row.impact.ingress);
        let names = if entries.any(EntryPointImpact::is_half_lost) {
            "never"
        } else {
            "-"
        };
        let dns = row.impact.cluster_dns.map_or("-", |_| "never");
        table.push(vec![
            name_cell(&loss_name(&row.of)),
            share,
            recovery_cell(recovery.leader, "-"),
            recovery_cell(recovery.write, "never"),
            recovery_cell(recovery.clean, "-"),
            recovery_cell(recovery.names, names),
            recovery_cell(recovery.cluster_dns, dns),
            recovery_cell(recovery.workloads, "never"),
            recovery_cell(recovery.pods, "-"),
            data_loss_cell(row),
        ]);
    }
    table
}

/// A distribution of times, or what stands there without one.
pub(crate) fn recovery_cell(times: Option<RecoveryTimes>, without: &str) -> TableCell {
    match times {
        None => TableCell::text(without),
        Some(times) => TableCell::figure(times.p50, distribution(times)).in_unit("s"),
    }
}

/// Median, 90 and 99 % of losses.
fn distribution(RecoveryTimes { p50, p90, p99 }: RecoveryTimes) -> String {
    format!(
        "{} / {} / {}",
        duration_text(p50),
        duration_text(p90),
        duration_text(p99)
    )
}

/// `0.4 s`, `35 s`, `6m20s`, `5h24m`.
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

/// `etcd's last 3h00m / 5h24m / 5h56m (from a snapshot)`.
fn etcd_lost(LostEtcdData { from, writes }: LostEtcdData) -> String {
    let from = match from {
        RestoreSource::SurvivingDisk => "the disk of a remaining member",
        RestoreSource::Snapshot => "its last snapshot",
        RestoreSource::Nothing => return "all of etcd: no snapshot is left".to_owned(),
    };
    let last = writes.map(distribution).unwrap_or_default();
    format!("etcd's writes of the last {last} (restored from {from})")
}

/// Replicated volumes lose nothing while a replica is left, and a quorum has all acknowledged
/// writes. The last writes of a database are lost with its failover, even if the machine comes back.
fn data_loss_cell(row: &LossRow) -> TableCell {
    let gone: Vec<String> = row
        .impact
        .volumes
        .iter()
        .filter(|kept| kept.data_lost)
        .map(|kept| {
            let volumes = count_text(kept.gone as usize, "volume");
            format!("{volumes} of {}", kept.workload)
        })
        .collect();
    let mut all = gone;
    if let Some(etcd) = row.recovery.etcd_data {
        all.push(etcd_lost(etcd));
    }
    let back = match row.of[0].kind {
        DomainKind::Node => "if the machine never comes back",
        DomainKind::Spot => "if the provider reclaims them",
        _ => "if it never comes back",
    };
    let for_good = (!all.is_empty()).then(|| format!("{}, {back}", all.join(", ")));
    let late = row.impact.failovers().filter(|(_, it)| it.lag.0.0 > 0);
    let late = late.map(|(name, Replication { lag, .. })| {
        format!("{name}'s writes of the last {lag}, if its primary was there")
    });
    match late.chain(for_good).collect::<Vec<String>>() {
        lost if lost.is_empty() => TableCell::text("nothing").toned(Tone::Good),
        lost => TableCell::text(lost.join("; ")).toned(Tone::Bad),
    }
}
