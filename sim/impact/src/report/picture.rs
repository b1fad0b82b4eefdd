//! The picture of a cluster during its worst failures. The picture's size is independent of the cluster's size.

mod boxes;

use super::tables::{grouped_losses, verdict_cell};
use super::words::{recovery, without_kind};
use crate::domain::LossKind;
use crate::result::{Assessment, Hit, LossResult, LossVerdict};
use boxes::{Boxes, boxes};
use quorate_manifest::text::count_text;
use quorate_pages::{ItemLook, ItemShape, PictureItem, PictureRun, PictureSlot, TableCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// The maximum number of failures drawn per kind, and of workloads drawn per failure.
const MAX_RUNS: usize = 4;
const MAX_WORKLOADS: usize = 4;

/// In a cluster with at most this many pods, all pods are named.
const NAMED_PODS: usize = 30;

/// The second of the animation at which the failure occurs, and the latest second of recovery that it can show.
const FAILS_AT: u32 = 60;
const LATEST_RECOVERY: u32 = 7_200;

/// Draws the worst failures of each kind. Upgrades are omitted, because they do not lose all their nodes at one moment.
pub(super) fn runs(assessment: &Assessment) -> Vec<PictureRun> {
    let (boxes, mut counts) = (boxes(&assessment.layout), BTreeMap::new());
    let mut losses = grouped_losses(assessment);
    losses.retain(|(_, loss)| {
        let count = counts.entry(loss.kind).or_insert(0);
        *count += 1;
        *count <= MAX_RUNS && loss.kind != LossKind::Upgrade
    });
    losses.sort_by_key(|(_, loss)| !loss.required);
    let runs = losses
        .into_iter()
        .map(|(title, loss)| Scene::new(assessment, loss).run(title, &boxes));
    runs.collect()
}

/// Returns the name of a workload, without its namespace if both together are too long for a box.
fn caption(subject: &str) -> &str {
    let name = without_kind(subject);
    name.split_once('/')
        .filter(|_| name.len() > 24)
        .map_or(name, |it| it.1)
}

/// Converts seconds after the failure to a second of the animation.
fn run_second(seconds: u64) -> u32 {
    u32::try_from(seconds)
        .unwrap_or(u32::MAX)
        .saturating_add(FAILS_AT)
}

fn item(slot: &PictureSlot, shape: ItemShape, label: &str, look: ItemLook) -> PictureItem {
    PictureItem {
        slot: slot.clone(),
        shape,
        label: label.to_owned(),
        look,
        state: String::new(),
    }
}

/// The picture of one failure, while it is being drawn.
struct Scene<'a> {
    assessment: &'a Assessment,
    loss: &'a LossResult,
    /// The workload outages that are shown.
    hits: &'a [Hit],
    lost_nodes: BTreeSet<usize>,
    /// The exclusive end of the animation, in seconds.
    end: u32,
    /// The items drawn so far, each with the seconds during which it is visible.
    items: Vec<(PictureItem, Range<u32>)>,
}

impl<'a> Scene<'a> {
    fn new(assessment: &'a Assessment, loss: &'a LossResult) -> Self {
        let hits = &loss.hits[..loss.hits.len().min(MAX_WORKLOADS)];
        let times = hits.iter().filter_map(|it| it.back_after_seconds);
        let recovered_at =
            run_second(times.fold(assessment.rto_seconds, u64::max)).min(LATEST_RECOVERY);
        Self {
            assessment,
            loss,
            hits,
            lost_nodes: loss.nodes.iter().copied().collect(),
            end: recovered_at + FAILS_AT + 1,
            items: Vec::new(),
        }
    }

    fn run(mut self, title: String, boxes: &Boxes) -> PictureRun {
        for (slot, nodes) in boxes {
            self.draw_nodes(slot, nodes);
            self.draw_pods(slot, nodes);
        }
        self.draw_workloads();
        self.draw_pending();
        let loss = self.loss;
        let verdict = match (loss.verdict, loss.required) {
            (LossVerdict::Survives, _) => "survived",
            (LossVerdict::Unknown, _) => "unknown",
            (LossVerdict::DoesNotSurvive, true) => "not survived",
            (LossVerdict::DoesNotSurvive, false) => "not survived, not required",
        };
        let story = match loss.hits.as_slice() {
            [] => "Every workload keeps the pods that it needs.".to_owned(),
            [hit] => format!("{}.", hit.cause),
            [hit, rest @ ..] => format!(
                "{}. The failure affects {}.",
                hit.cause,
                count_text(rest.len(), "more workload")
            ),
        };
        let wait = self
            .hits
            .first()
            .map(|it| recovery(it.back_after_seconds, it.verdict));
        let mut marks = vec![(FAILS_AT, "failure".to_owned())];
        // Mark the RTO only in the last quarter of the animation. Earlier, its label could overlap that of the failure.
        let deadline = Some(run_second(self.assessment.rto_seconds))
            .filter(|it| (self.end * 3 / 4..self.end).contains(it));
        marks.extend(deadline.map(|it| (it, "objective".to_owned())));
        PictureRun {
            title,
            verdict: TableCell::text(verdict).toned(verdict_cell(loss.verdict, loss.required).tone),
            wait: wait.map_or("no outage".to_owned(), |it| format!("recovery: {it}")),
            story,
            command: String::new(),
            length: self.end - 1,
            first_shown: FAILS_AT,
            marks,
            success: self
                .hits
                .iter()
                .map(|it| (caption(&it.subject).to_owned(), self.strip(it)))
                .collect(),
            items: self.items,
            events: Vec::new(),
        }
    }

    fn outage(&self, hit: &Hit) -> Range<u32> {
        let is_known = hit.verdict != LossVerdict::Unknown;
        FAILS_AT
            ..hit
                .back_after_seconds
                .filter(|_| is_known)
                .map_or(self.end, run_second)
                .min(self.end)
    }

    /// Returns the subject's availability in each second, in percent, or `None` where it is unknown.
    fn strip(&self, hit: &Hit) -> Vec<Option<u8>> {
        let (outage, down) = (
            self.outage(hit),
            (hit.verdict != LossVerdict::Unknown).then_some(0),
        );
        (0..self.end)
            .map(|it| {
                if outage.contains(&it) {
                    down
                } else {
                    Some(100)
                }
            })
            .collect()
    }

    fn draw_nodes(&mut self, slot: &PictureSlot, nodes: &[usize]) {
        let lost = nodes
            .iter()
            .filter(|it| self.lost_nodes.contains(*it))
            .count();
        let state = |label: &str, look| item(slot, ItemShape::State, label, look);
        let before = if nodes.iter().any(|it| self.assessment.layout[*it].is_ready) {
            state("Ready", ItemLook::Works)
        } else {
            state("NotReady", ItemLook::Unknown)
        };
        let after = match (lost, nodes.len()) {
            (0, _) => before.clone(),
            (1, 1) => state("lost", ItemLook::Lost),
            (_, all) if lost == all => state(&format!("all {all} nodes lost"), ItemLook::Lost),
            (_, all) => state(&format!("{lost} of {all} nodes lost"), ItemLook::Waits),
        };
        self.items
            .extend([(before, 0..FAILS_AT), (after, FAILS_AT..self.end)]);
    }

    /// Draws the pods of the affected workloads by name, and the number of other pods.
    fn draw_pods(&mut self, slot: &PictureSlot, nodes: &[usize]) {
        let (assessment, loss) = (self.assessment, self.loss);
        let names = self
            .hits
            .iter()
            .map(|it| &it.subject)
            .chain(loss.waiting.iter().map(|it| &it.workload));
        let names: Vec<&str> = names
            .map(|it| without_kind(it))
            .take(MAX_WORKLOADS)
            .collect();
        let mut counts = BTreeMap::<Option<&str>, [usize; 2]>::new();
        for id in nodes {
            for workload in &assessment.layout[*id].workloads {
                let name = Some(without_kind(workload))
                    .filter(|it| assessment.pods <= NAMED_PODS || names.contains(it));
                counts.entry(name).or_default()[usize::from(self.lost_nodes.contains(id))] += 1;
            }
        }
        let noun = if counts.len() > 1 { "other pod" } else { "pod" };
        for (name, [kept, lost]) in counts {
            for (count, look, seconds) in [
                (kept + lost, ItemLook::Works, 0..FAILS_AT),
                (kept, ItemLook::Works, FAILS_AT..self.end),
                (lost, ItemLook::Lost, FAILS_AT..self.end),
            ] {
                let label = match (name, count) {
                    (_, 0) => continue,
                    (None, _) => count_text(count, noun),
                    (Some(name), 1) => caption(name).to_owned(),
                    (Some(name), _) => format!("{} ×{count}", caption(name)),
                };
                self.items
                    .push((item(slot, ItemShape::Pod, &label, look), seconds));
            }
        }
    }

    fn draw_workloads(&mut self) {
        for hit in self.hits {
            let outage = self.outage(hit);
            let (down, word) = match hit.verdict {
                LossVerdict::Unknown => (ItemLook::Unknown, "unknown"),
                _ => (ItemLook::Lost, "down"),
            };
            let pods = |count: usize, word: &str| match hit.pods {
                0 => word.to_owned(),
                all => format!("{count} of {}", count_text(all, "pod")),
            };
            let final_state = if hit.pods_at_end < hit.pods {
                (
                    outage.end..self.end,
                    ItemLook::Waits,
                    pods(hit.pods_at_end, "up"),
                )
            } else {
                (
                    outage.end..self.end,
                    ItemLook::Works,
                    "recovered".to_owned(),
                )
            };
            let states = [
                (0..FAILS_AT, ItemLook::Works, pods(hit.pods, "up")),
                (outage, down, pods(hit.pods_left, word)),
                final_state,
            ];
            for (seconds, look, state) in states.into_iter().filter(|it| !it.0.is_empty()) {
                let line = item(
                    &PictureSlot::Workloads,
                    ItemShape::State,
                    caption(&hit.subject),
                    look,
                );
                self.items.push((PictureItem { state, ..line }, seconds));
            }
        }
        if self.hits.is_empty() {
            let line = item(
                &PictureSlot::Workloads,
                ItemShape::State,
                "All stay up.",
                ItemLook::Works,
            );
            self.items.push((line, 0..self.end));
        }
    }

    fn draw_pending(&mut self) {
        let loss = self.loss;
        let (shown, rest) = loss.waiting.split_at(loss.waiting.len().min(MAX_WORKLOADS));
        let more = (!rest.is_empty())
            .then(|| count_text(rest.iter().map(|it| it.pods).sum(), "other pod"));
        for label in shown
            .iter()
            .map(|it| format!("{} ×{}", caption(&it.workload), it.pods))
            .chain(more)
        {
            let pods = item(
                &PictureSlot::Unplaced,
                ItemShape::Pod,
                &label,
                ItemLook::Waits,
            );
            self.items.push((pods, FAILS_AT..self.end));
        }
        let claims = loss.stranded_claims.len();
        let claims =
            (claims > 0).then(|| format!("No node can reach {}.", count_text(claims, "volume")));
        let nodes = format!(
            "Lost: {} of {}.",
            self.lost_nodes.len(),
            count_text(self.assessment.layout.len(), "node")
        );
        for text in [nodes].into_iter().chain(claims) {
            let line = item(
                &PictureSlot::Trouble,
                ItemShape::State,
                &text,
                ItemLook::Lost,
            );
            self.items.push((line, FAILS_AT..self.end));
        }
    }
}
