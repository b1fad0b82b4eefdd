//! The failure table as a section of a report.

use super::impact::{EntryPointImpact, ImpactLevel};
use super::recovery_table::recovery_table;
use super::{
    ClusterImpact, FailureTable, LossRow, VolumeImpact, WorkloadImpact, display_name, loss_name,
    name_cell,
};
use crate::placement::RemainingMonitors;
use quorate_pages::{PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};

impl From<ImpactLevel> for Tone {
    fn from(level: ImpactLevel) -> Self {
        match level {
            ImpactLevel::Unaffected => Self::Good,
            ImpactLevel::Degraded => Self::Warn,
            ImpactLevel::Down => Self::Bad,
        }
    }
}

impl FailureTable {
    /// Renders the table as a section of a report.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Table(impact_table(
            "failures",
            "What still works after each loss, while the loss lasts",
            &self.domains,
        ))];
        blocks.push(PageBlock::Heading("Two losses at once".to_owned()));
        let evaluated = self.pairs_looked_at;
        if self.pairs.is_empty() {
            let text = format!(
                "{evaluated} pairs of failure domains were evaluated. No pair causes an outage \
                 beyond those of its two domains alone."
            );
            blocks.push(PageBlock::Text(text));
        } else {
            blocks.push(PageBlock::Text(format!(
                "Of {evaluated} pairs of failure domains, these cause an outage that neither domain \
                 causes alone."
            )));
            let caption = "What still works after two losses at once";
            blocks.push(PageBlock::Table(impact_table(
                "failure-pairs",
                caption,
                &self.pairs,
            )));
        }
        blocks.push(PageBlock::Heading("Recovery and data loss".to_owned()));
        blocks.push(PageBlock::Table(recovery_table(&self.domains)));
        PageSection::new(
            "failures",
            "What survives which failure",
            self.lead_text(),
            blocks,
        )
    }

    /// The section's opening sentence, which names the losses that cause an outage.
    #[must_use]
    pub fn lead_text(&self) -> String {
        if self.intact.level() == ImpactLevel::Down {
            return format!(
                "Down even without a loss: {}.",
                parts_down(&self.intact).join(", ")
            );
        }
        let fatal: Vec<String> = self
            .domains
            .iter()
            .filter(|row| row.impact.level() == ImpactLevel::Down)
            .map(|row| {
                format!(
                    "{} ({})",
                    display_name(&loss_name(&row.domains)),
                    parts_down(&row.impact).join(", ")
                )
            })
            .collect();
        if fatal.is_empty() {
            return "Everything keeps working after the loss of any one failure domain.".to_owned();
        }
        format!("These losses cause an outage: {}.", fatal.join("; "))
    }
}

/// The parts that are down.
pub(crate) fn parts_down(impact: &ClusterImpact) -> Vec<String> {
    let mut down = Vec::new();
    if impact
        .etcd
        .is_some_and(|etcd| etcd.level() == ImpactLevel::Down)
    {
        down.push("etcd".to_owned());
    }
    if impact.cluster_dns == Some(ImpactLevel::Down) {
        down.push("cluster DNS".to_owned());
    }
    let addons = impact.builtin_addons.iter();
    let addons = addons.filter(|(_, level)| **level == ImpactLevel::Down);
    down.extend(addons.map(|(name, _)| name.clone()));
    let entries = impact.api.iter().chain(&impact.ingress);
    down.extend(
        entries
            .filter(|e| e.level == ImpactLevel::Down)
            .map(|e| e.name.clone()),
    );
    let workloads = impact
        .workloads
        .iter()
        .filter(|w| w.level == ImpactLevel::Down);
    down.extend(workloads.map(|w| w.workload.clone()));
    if impact.ceph_monitors.map(RemainingMonitors::level) == Some(ImpactLevel::Down) {
        down.push("Ceph's monitors".to_owned());
    }
    let volumes = impact
        .volumes
        .iter()
        .filter(|v| v.level == ImpactLevel::Down);
    down.extend(volumes.map(|v| format!("volumes of {}", v.workload)));
    down
}

fn impact_table(id: &'static str, caption: &str, rows: &[LossRow]) -> PageTable {
    let columns = vec![
        TableColumn::words("lost"),
        TableColumn::figures("nodes"),
        TableColumn::words("etcd"),
        TableColumn::words("API"),
        TableColumn::words("ingress"),
        TableColumn::words("cluster DNS"),
        TableColumn::words("workloads"),
        TableColumn::words("volumes"),
        TableColumn::words("who must act").shown_as("required action"),
    ];
    let mut table = PageTable::new(id, caption, columns);
    table.tone_words = Some(["works", "reduced", "down"]);
    for row in rows {
        let impact = &row.impact;
        let etcd = match impact.etcd {
            None => TableCell::text("none"),
            Some(etcd) => {
                let text = match etcd.failure_tolerance() {
                    tolerance @ ..0 => format!(
                        "{} of {}, {} missing for a quorum",
                        etcd.left, etcd.members, -tolerance
                    ),
                    tolerance => format!(
                        "{} of {}, tolerates {tolerance} more",
                        etcd.left, etcd.members
                    ),
                };
                let cell = TableCell::figure(etcd.failure_tolerance() as f64, text);
                cell.toned(etcd.level().into())
                    .in_unit("members that may fail")
            }
        };
        let actions = if row.actions.is_empty() {
            TableCell::text("nothing to do")
        } else {
            TableCell::text(row.actions.join("; "))
        };
        table.push(vec![
            name_cell(&loss_name(&row.domains)),
            TableCell::figure(row.nodes as f64, row.nodes.to_string()),
            etcd,
            entry_points_cell(&impact.api),
            entry_points_cell(&impact.ingress),
            cluster_dns_cell(impact.cluster_dns),
            workloads_cell(&impact.workloads),
            volumes_cell(impact),
            actions,
        ]);
    }
    table
}

fn entry_points_cell(entry_points: &[EntryPointImpact]) -> TableCell {
    let Some(worst) = entry_points.iter().map(|entry| entry.level).max() else {
        return TableCell::text("none");
    };
    let text = entry_points.iter().map(|entry| {
        let mut parts = Vec::new();
        if let Some((left, all)) = entry.load_balancers {
            let known = match entry.dns_records.1 {
                0 => "known ",
                _ => "",
            };
            parts.push(format!("{left} of {all} {known}load balancers"));
        }
        if entry.backends.0 < entry.backends.1 || entry.load_balancers.is_none() {
            parts.push(format!(
                "{} of {} backends",
                entry.backends.0, entry.backends.1
            ));
        }
        if entry.dns_records.0 < entry.dns_records.1 {
            parts.push(format!(
                "{} of {} DNS names served",
                entry.dns_records.0, entry.dns_records.1
            ));
        }
        format!("{}: {}", entry.name, parts.join(", "))
    });
    TableCell::text(text.collect::<Vec<_>>().join("; ")).toned(worst.into())
}

fn cluster_dns_cell(level: Option<ImpactLevel>) -> TableCell {
    match level {
        None => TableCell::text("none"),
        Some(ImpactLevel::Down) => TableCell::text("no answers")
            .shown_as("down")
            .toned(Tone::Bad),
        Some(level) => TableCell::text("answers")
            .shown_as("available")
            .toned(level.into()),
    }
}

fn workloads_cell(workloads: &[WorkloadImpact]) -> TableCell {
    let Some(worst) = workloads.iter().map(|workload| workload.level).max() else {
        return TableCell::text("none");
    };
    let affected = workloads
        .iter()
        .filter(|workload| workload.level != ImpactLevel::Unaffected || workload.moved > 0);
    let text = affected.map(|workload| {
        let moved = match workload.moved {
            0 => String::new(),
            moved => format!(", {moved} moved"),
        };
        let moved = match workload.stuck {
            0 => moved,
            stuck => format!("{moved}, {stuck} stuck on lost nodes"),
        };
        let range = match workload.placed_at_best {
            best if best > workload.placed => format!(" to {best}"),
            _ => String::new(),
        };
        let missing = match workload.missing_needs.as_slice() {
            [] => String::new(),
            missing => format!(", without {}", missing.join(" and ")),
        };
        let refusal = workload
            .refusal
            .as_ref()
            .map_or(String::new(), |why| format!(" ({why})"));
        format!(
            "{} {}{range} of {}{moved}{missing}{refusal}",
            workload.workload, workload.placed, workload.replicas
        )
    });
    let text = text.collect::<Vec<_>>().join("; ");
    let text = if text.is_empty() {
        "all as before".to_owned()
    } else {
        text
    };
    TableCell::text(text).toned(worst.into())
}

fn volumes_cell(impact: &ClusterImpact) -> TableCell {
    let levels = impact.volumes.iter().map(|volume| volume.level);
    let monitors = impact.ceph_monitors;
    let Some(worst) = levels.chain(monitors.map(RemainingMonitors::level)).max() else {
        return TableCell::text("none");
    };
    let monitors = monitors.map(|it| {
        let best = match it.left_at_best {
            best if best > it.left => format!(" to {best}"),
            _ => String::new(),
        };
        format!("Ceph's monitors: {}{best} of {}", it.left, it.monitors)
    });
    let text = impact.volumes.iter().map(volume_text).chain(monitors);
    TableCell::text(text.collect::<Vec<_>>().join("; ")).toned(worst.into())
}

fn volume_text(volume: &VolumeImpact) -> String {
    let (name, volumes) = (&volume.workload, volume.volumes);
    if volume.without_capacity > 0 {
        let lost = if volume.data_lost { ", data lost" } else { "" };
        return format!(
            "{name}: {} of {volumes} volumes do not fit on any disk{lost}",
            volume.without_capacity
        );
    }
    if volume.replicas == 1 && volume.gone == 0 && volume.unwritable == 0 {
        return format!("{name}: {volumes} of {volumes} volumes left");
    }
    let state = match (volume.gone, volume.unwritable) {
        (0, 0) => String::new(),
        (0, unwritable) if volume.until_rebuilt => {
            format!(", {unwritable} not writable until rebuilt")
        }
        (0, unwritable) => format!(", {unwritable} not writable"),
        (gone, _) if volume.data_lost => format!(", {gone} lost"),
        (gone, _) => return format!("{name}: {} of {volumes} volumes left", volumes - gone),
    };
    format!(
        "{name}: {} of {} replicas{state}",
        volume.fewest, volume.replicas
    )
}
