//! The report for each entry point (a host name or a LoadBalancer Service), and for the dependencies behind it.

use super::tables::{recovery_cell, verdict_cell};
use super::words::{tone, without_kind};
use crate::dependency::{Certainty, ChainStep};
use crate::domain::LossKind;
use crate::result::{Assessment, HostOutage, LossResult, LossVerdict};
use quorate_manifest::text::count_text;
use quorate_manifest::time::Span;
use quorate_pages::{ChainLink, PageBlock, PageSection, PageTable, TableCell, TableColumn, Tone};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The impact on one entry point of the required failures, which are those that the cluster must survive.
#[derive(Serialize)]
pub struct HostReport<'a> {
    /// `shop.example.com`, or `LoadBalancer shop/web`.
    pub host: &'a str,
    /// The worst verdict that relies on no inferred dependency.
    pub verdict: LossVerdict,
    /// The names of the worst failure and of all failures that are equally bad, worst first.
    failures: Vec<&'a str>,
    /// The worst outage, or `None` if the host stays up.
    pub(super) outage: Option<&'a HostOutage>,
    #[serde(skip)]
    loss: Option<&'a LossResult>,
}

fn rank(outage: &HostOutage) -> (LossVerdict, bool) {
    (outage.verdict, !outage.is_inferred)
}

fn severity(loss: &LossResult, outage: &HostOutage) -> impl Ord + use<> {
    let seconds = outage.back_after_seconds.unwrap_or(u64::MAX);
    (
        rank(outage),
        !outage.is_partial,
        seconds,
        Reverse(loss.kind),
    )
}

/// Returns the reports for all entry points, worst first.
pub(super) fn by_host(assessment: &Assessment) -> Vec<HostReport<'_>> {
    let mut outages = BTreeMap::<&str, Vec<_>>::new();
    for loss in assessment.losses.iter().filter(|it| it.required) {
        for outage in &loss.hosts {
            outages
                .entry(&outage.host)
                .or_default()
                .push((loss, outage));
        }
    }
    let hosts = assessment.hosts.iter().map(|host| {
        let mut host_outages = outages.remove(host.as_str()).unwrap_or_default();
        host_outages.sort_by_key(|(loss, outage)| Reverse(severity(loss, outage)));
        let certain = host_outages
            .iter()
            .filter(|it| !it.1.is_inferred)
            .map(|it| it.1.verdict);
        let equally_bad = host_outages
            .iter()
            .filter(|it| rank(it.1) == rank(host_outages[0].1));
        HostReport {
            host,
            verdict: certain.max().unwrap_or(LossVerdict::Survives),
            failures: equally_bad.map(|it| it.0.name.as_str()).collect(),
            outage: host_outages.first().map(|it| it.1),
            loss: host_outages.first().map(|it| it.0),
        }
    });
    let mut hosts: Vec<_> = hosts.collect();
    hosts.sort_by_key(|it| {
        Reverse(
            it.loss
                .zip(it.outage)
                .map(|(loss, outage)| severity(loss, outage)),
        )
    });
    hosts
}

impl HostReport<'_> {
    /// Whether the host may be down for too long, even if only through an inferred dependency.
    pub(super) fn is_at_risk(&self) -> bool {
        self.outage
            .is_some_and(|it| it.verdict != LossVerdict::Survives)
    }

    /// Describes the worst outage: `shop.example.com is down for 12m if node a1 fails: web needs postgres, whose volume
    /// is on a1.`
    pub(super) fn sentence(&self) -> Option<String> {
        let (loss, outage) = self.loss.zip(self.outage)?;
        let likely = if outage.is_inferred { "probably " } else { "" };
        let down = if outage.is_partial {
            "partly down"
        } else {
            "down"
        };
        let state = match (
            outage.back_after_seconds.map(Span::from_secs),
            outage.verdict,
        ) {
            (_, LossVerdict::Unknown) => format!("may stay {down}"),
            (Some(time), _) => format!("is {likely}{down} for {time}"),
            (None, _) => format!("{likely}stays {down}"),
        };
        let verb = match loss.kind {
            LossKind::Upgrade => "is upgraded",
            LossKind::Spot => "fail",
            _ => "fails",
        };
        Some(format!(
            "{} {state} if {} {verb}: {}.",
            self.host, loss.domain, outage.because
        ))
    }

    pub(super) fn chain(&self) -> Vec<ChainLink> {
        let first = ChainLink {
            relation: String::new(),
            name: self.host.to_owned(),
            detail: String::new(),
            is_cause: false,
        };
        let link = |step: &ChainStep| {
            let parts = step
                .service
                .iter()
                .chain([&step.evidence])
                .filter(|it| !it.is_empty());
            ChainLink {
                relation: step.relation.verb().to_owned(),
                name: step.subject.clone(),
                detail: Vec::from_iter(parts.map(String::as_str)).join(", "),
                is_cause: false,
            }
        };
        let steps = self.outage.iter().flat_map(|it| &it.chain);
        let mut links = Vec::from_iter([first].into_iter().chain(steps.map(link)));
        if let Some(last) = links.last_mut() {
            last.is_cause = true;
        }
        links
    }

    fn row(&self) -> Vec<TableCell> {
        let Some((loss, outage)) = self.loss.zip(self.outage) else {
            let (verdict, recovery) = (
                verdict_cell(self.verdict, true),
                recovery_cell(Some(0), self.verdict),
            );
            return vec![
                TableCell::text(self.host),
                TableCell::text(""),
                verdict,
                recovery,
                TableCell::text(""),
            ];
        };
        let survives = match outage.verdict {
            LossVerdict::DoesNotSurvive if outage.is_inferred => {
                TableCell::text("probably not").toned(Tone::Warn)
            }
            verdict => verdict_cell(verdict, true),
        };
        let failure = match self.failures.len() - 1 {
            0 => loss.title.clone(),
            more => format!("{} (+{more})", loss.title),
        };
        let root_cause = outage.chain.last().map_or("", |it| &it.subject);
        vec![
            TableCell::text(self.host),
            TableCell::text(failure),
            survives,
            recovery_cell(outage.back_after_seconds, outage.verdict),
            TableCell::text(without_kind(root_cause)),
        ]
    }
}

pub(super) fn host_table(hosts: &[HostReport<'_>]) -> PageTable {
    let mut columns = ["host", "failure", "survives"]
        .map(TableColumn::words)
        .to_vec();
    columns.extend([
        TableColumn::figures("recovery"),
        TableColumn::words("cause"),
    ]);
    let mut table = PageTable::new("hosts", "", columns);
    for host in hosts {
        table.push(host.row());
    }
    table
}

/// Renders the first `limit` hosts that a required failure takes down, and the number of other hosts.
pub(super) fn worst_hosts(hosts: &[HostReport<'_>], limit: usize) -> Vec<PageBlock> {
    let (down, up) = hosts.split_at(hosts.partition_point(|it| it.outage.is_some()));
    let (shown, more) = down.split_at(limit.min(down.len()));
    let footer = match (shown.len(), more.len(), up.len()) {
        (_, 0, 0) => None,
        (0, 0, 1) => Some(format!(
            "{} stays up in every required failure.",
            up[0].host
        )),
        (0, 0, all) => Some(format!(
            "All {all} hosts stay up in every required failure."
        )),
        (_, more, up) => Some(format!(
            "and {} ({more} with an outage)",
            count_text(more + up, "more host")
        )),
    };
    let table = (!shown.is_empty()).then(|| PageBlock::Table(host_table(shown)));
    table
        .into_iter()
        .chain(footer.map(PageBlock::Text))
        .collect()
}

/// Renders the table of all hosts, and the dependency chains of the first `limit` hosts.
pub(super) fn hosts_section(hosts: &[HostReport<'_>], limit: usize) -> Option<PageSection> {
    let worst = hosts.first()?;
    let mut blocks = vec![PageBlock::Table(host_table(hosts))];
    for host in hosts.iter().take(limit) {
        if let Some((sentence, outage)) = host.sentence().zip(host.outage) {
            let cause = PageBlock::Text(format!("{}.", outage.cause));
            blocks.push(PageBlock::Details(
                sentence,
                vec![PageBlock::Chain(host.chain()), cause],
            ));
        }
    }
    let down = hosts.iter().filter(|it| it.outage.is_some()).count();
    let intro = format!(
        "Required failures take down {down} of {}.",
        count_text(hosts.len(), "host")
    );
    let mut section = PageSection::new("hosts", "Hosts", intro, blocks);
    section.tone = match worst.outage {
        Some(outage) if outage.is_inferred && worst.is_at_risk() => Tone::Warn,
        _ => tone(worst.verdict),
    };
    Some(section)
}

pub(super) fn dependencies_section(assessment: &Assessment) -> Option<PageSection> {
    let rows = assessment.dependencies.iter().map(|it| {
        let effect = match it.certainty {
            Certainty::Certain => "decides",
            Certainty::Inferred => "warns",
            Certainty::Optional => "none (telemetry)",
        };
        [&*it.from, it.relation.verb(), &it.to, &it.evidence, effect].map(str::to_owned)
    });
    let mut table = PageTable::of_words(["from", "relation", "to", "evidence", "effect"], rows);
    table.id = "dependencies".into();
    let inferred = assessment
        .dependencies
        .iter()
        .filter(|it| it.certainty != Certainty::Certain)
        .count();
    let intro = format!(
        "Inferred: {inferred} of {}. To confirm or remove one, use the annotation `quorate.dev/depends-on` or `quorate.dev/independent-of`.",
        table.rows.len()
    );
    (!table.rows.is_empty()).then(|| {
        PageSection::new(
            "dependencies",
            "Dependencies",
            intro,
            vec![PageBlock::Table(table)],
        )
    })
}
