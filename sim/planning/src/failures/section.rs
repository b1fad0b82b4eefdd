//! The failure table as a section of a report.

use super::impact::{EntryPointImpact, ImpactLevel};
use super::recovery_table::recovery_table;
use super::{
    ClusterImpact, FailureTable, LossRow, VolumeImpact, WorkloadImpact, loss_name, name_cell,
    shown_name,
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
    /// The section.
    #[must_use]
    pub fn section(&self) -> PageSection {
        let mut blocks = vec![PageBlock::Table(impact_table(
            "failures",
            "What still works after each loss, while the loss lasts",
            &self.domains,
        ))];
        blocks.push(PageBlock::Heading("Two losses at once".to_owned()));
        let looked = self.pairs_looked_at;
        if self.pairs.is_empty() {
            let text = format!(
                "{looked} pairs of failure domains were evaluated. No pair causes an outage \
                 beyond those of its two domains alone."
            );
            blocks.push(PageBlock::Text(text));
        } else {
            blocks.push(PageBlock::Text(format!(
                "Of {looked} pairs of failure domains, these cause an outage that neither domain \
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
            self.lead(),
            blocks,
        )
    }

    /// The result in a sentence or two: which losses take something down.
    #[must_use]
    pub fn lead(&self) -> String {
        if self.whole.level() == ImpactLevel::Down {
            return format!(
                "Down even without a loss: {}.",
                parts_down(&self.whole).join(", ")
            );
        }
        let fatal: Vec<String> = self
            .domains
            .iter()
            .filter(|row| row.impact.level() == ImpactLevel::Down)
            .map(|row| {
                format!(
                    "{} ({})",
                    shown_name(&loss_name(&row.of)),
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
    let mut gone = Vec::new();
    if impact
        .etcd
        .is_some_and(|etcd| etcd.level() == ImpactLevel::Down)
    {
        gone.push("etcd".to_owned());
    }
    if impact.cluster_dns == Some(ImpactLevel::Down) {
        gone.push("cluster DNS".to_owned());
    }
    let addons = impact.builtin_addons.iter();
    let addons = addons.filter(|(_, level)| **level == ImpactLevel::Down);
    gone.extend(addons.map(|(name, _)| name.clone()));
    let entries = impact.api.iter().chain(&impact.ingress);
    gone.extend(
        entries
            .filter(|e| e.level == ImpactLevel::Down)
            .map(|e| e.name.clone()),
    );
    let workloads = impact
        .workloads
        .iter()
        .filter(|w| w.level == ImpactLevel::Down);
    gone.extend(workloads.map(|w| w.workload.clone()));
    if impact.ceph_monitors.map(RemainingMonitors::level) == Some(ImpactLevel::Down) {
        gone.push("Ceph's monitors".to_owned());
    }
    let volumes = impact
        .volumes
        .iter()
        .filter(|v| v.level == ImpactLevel::Down);
    gone.extend(volumes.map(|v| format!("volumes of {}", v.workload)));
    gone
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
                    slack @ ..0 => format!(
                        "{} of {}, {} missing for a quorum",
                        etcd.left, etcd.members, -slack
                    ),
                    slack => format!("{} of {}, tolerates {slack} more", etcd.left, etcd.members),
                };
                let cell = TableCell::figure(etcd.failure_tolerance() as f64, text);
                cell.toned(etcd.level().into())
                    .in_unit("members that may fail")
            }
        };
        let acts = if row.actions.is_empty() {
            TableCell::text("nothing to do")
        } else {
            TableCell::text(row.actions.join("; "))
        };
        table.push(vec![
            name_cell(&loss_name(&row.of)),
            TableCell::figure(row.nodes as f64, row.nodes.to_string()),
            etcd,
            entries(&impact.api),
            entries(&impact.ingress),
            cluster_dns(impact.cluster_dns),
            workloads(&impact.workloads),
            volumes(impact),
            acts,
        ]);
    }
    table
}

fn entries(entries: &[EntryPointImpact]) -> TableCell {
    let Some(worst) = entries.iter().map(|entry| entry.level).max() else {
        return TableCell::text("none");
    };
    let text = entries.iter().map(|entry| {
        let mut parts = Vec::new();
        if let Some((left, all)) = entry.load_balancers {
            let known = match entry.names.1 {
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
        if entry.names.0 < entry.names.1 {
            parts.push(format!(
                "{} of {} DNS names served",
                entry.names.0, entry.names.1
            ));
        }
        format!("{}: {}", entry.name, parts.join(", "))
    });
    TableCell::text(text.collect::<Vec<_>>().join("; ")).toned(worst.into())
}

fn cluster_dns(level: Option<ImpactLevel>) -> TableCell {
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

fn workloads(workloads: &[WorkloadImpact]) -> TableCell {
    let Some(worst) = workloads.iter().map(|served| served.level).max() else {
        return TableCell::text("none");
    };
    let touched = workloads
        .iter()
        .filter(|served| served.level != ImpactLevel::Unaffected || served.moved > 0);
    let text = touched.map(|served| {
        let moved = match served.moved {
            0 => String::new(),
            moved => format!(", {moved} moved"),
        };
        let moved = match served.stuck {
            0 => moved,
            stuck => format!("{moved}, {stuck} stuck on lost nodes"),
        };
        let rng = match served.placed_at_best {
            best if best > served.placed => format!(" to {best}"),
            _ => String::new(),
        };
        let lacks = match served.lacks.as_slice() {
            [] => String::new(),
            lacks => format!(", without {}", lacks.join(" and ")),
        };
        let refusal = served
            .refusal
            .as_ref()
            .map_or(String::new(), |why| format!(" ({why})"));
        format!(
            "{} {}{rng} of {}{moved}{lacks}{refusal}",
            served.workload, served.placed, served.replicas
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

fn volumes(impact: &ClusterImpact) -> TableCell {
    let levels = impact.volumes.iter().map(|kept| kept.level);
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

fn volume_text(kept: &VolumeImpact) -> String {
    let (name, volumes) = (&kept.workload, kept.volumes);
    if kept.without_room > 0 {
        let lost = if kept.data_lost { ", data lost" } else { "" };
        return format!(
            "{name}: {} of {volumes} volumes do not fit on any disk{lost}",
            kept.without_room
        );
    }
    if kept.replicas == 1 && kept.gone == 0 && kept.unwritable == 0 {
        return format!("{name}: {volumes} of {volumes} volumes left");
    }
    let state = match (kept.gone, kept.unwritable) {
        (0, 0) => String::new(),
        (0, unwritable) if kept.until_rebuilt => {
            format!(", {unwritable} not writable until rebuilt")
        }
        (0, unwritable) => format!(", {unwritable} not writable"),
        (gone, _) if kept.data_lost => format!(", {gone} lost"),
        (gone, _) => return format!("{name}: {} of {volumes} volumes left", volumes - gone),
    };
    format!(
        "{name}: {} of {} replicas{state}",
        kept.fewest, kept.replicas
    )
}
