//! Builds the failure table: one row for each domain, except that nodes with equal impact share a row.

use super::any_two::any_two_losses;
use super::equal_losses::equal_losses;
use super::loss::{LossAnalysis, TableScope};
use super::{FailureTable, LossRow, pairs};
use crate::design::Design;
use crate::recovery::Elections;
use quorate_model::domains::DomainKind;
use quorate_model::random::Seed;
use std::collections::BTreeMap;

/// Builds the table. `progress` receives the number of evaluated losses and their total.
#[must_use]
pub fn failure_table(
    design: &Design,
    seed: Seed,
    progress: &mut dyn FnMut(usize, usize),
) -> FailureTable {
    let mut elections = Elections::default();
    let scope = TableScope::Full;
    build_table(design, seed, scope, &mut elections, progress)
}

/// Like [`failure_table`], for the design search, which evaluates many designs. Reuses simulated elections, and omits
/// what the design's objectives do not need: pairs, and recovery times unless there is an `rto` or `rpo`.
#[must_use]
pub fn failure_table_for_search(
    design: &Design,
    seed: Seed,
    elections: &mut Elections,
    progress: &mut dyn FnMut(usize, usize),
) -> FailureTable {
    let resilience = &design.manifest.spec.resilience;
    let scope = match resilience.rto.or(resilience.rpo) {
        Some(_) => TableScope::Objectives,
        None => TableScope::Impacts,
    };
    build_table(design, seed, scope, elections, progress)
}

fn build_table(
    design: &Design,
    seed: Seed,
    scope: TableScope,
    elections: &mut Elections,
    progress: &mut dyn FnMut(usize, usize),
) -> FailureTable {
    elections.set_design(design);
    let mut analysis = LossAnalysis::new(design, elections, seed);
    analysis.scope = scope;
    let total = design.domains.len();
    let mut rows: Vec<LossRow> = Vec::with_capacity(total);
    let mut row_by_parts = BTreeMap::new();
    let groups = equal_losses(design, &analysis.placement, &analysis.alternatives);
    let mut row_by_group = BTreeMap::new();
    let mut row_of = Vec::with_capacity(total);
    for (at, domain) in design.domains.iter().enumerate() {
        progress(at, total);
        let node = domain.nodes.first();
        let node = node.filter(|_| domain.kind == DomainKind::Node);
        if let Some(group) = node.and_then(|node| groups[*node]) {
            let row = *row_by_group.entry(group).or_insert(rows.len());
            if row < rows.len() {
                rows[row].domains[0].alike.push(domain.name.clone());
                row_of.push(row);
                continue;
            }
        }
        // Domains that lose the same parts share a row. A node still gets its own row if it is the only one in its
        // zone, because it is replaced individually.
        let is_node = domain.kind == DomainKind::Node;
        let key = (&domain.nodes, &domain.dns, &domain.services, is_node);
        let row = *row_by_parts.entry(key).or_insert(rows.len());
        if row == rows.len() {
            rows.push(analysis.row(&[at]));
        } else {
            let same = (domain.kind, domain.name.clone());
            rows[row].domains[0].same.push(same);
        }
        row_of.push(row);
    }
    let (pairs, pairs_looked_at) = match scope {
        TableScope::Full => pairs::pairs_with_more_impact(design, &rows, &row_of, &mut analysis),
        TableScope::Objectives | TableScope::Impacts => (Vec::new(), 0),
    };
    let survive_two_kind = design.manifest.spec.resilience.survive_two;
    let any_two = survive_two_kind
        .map(|kind| any_two_losses(design, kind.into(), &rows[..], &row_of[..], &analysis));
    FailureTable {
        intact: analysis.intact.clone(),
        domains: merge_equal_nodes(rows),
        pairs,
        pairs_looked_at,
        any_two,
    }
}

/// Merges the rows of nodes with equal impact.
fn merge_equal_nodes(rows: Vec<LossRow>) -> Vec<LossRow> {
    let mut merged: Vec<LossRow> = Vec::new();
    for row in rows {
        let equal_row = merged
            .iter_mut()
            .find(|earlier| have_equal_impact(earlier, &row));
        match equal_row {
            Some(earlier) => earlier.domains[0]
                .alike
                .extend(row.domains[0].alike.iter().cloned()),
            None => merged.push(row),
        }
    }
    for row in &mut merged {
        row.domains[0].alike.sort_unstable();
    }
    merged
}

fn have_equal_impact(a: &LossRow, b: &LossRow) -> bool {
    let pool = |row: &LossRow| {
        let name = &row.domains[0].name;
        name.rsplit_once('/').map(|(pool, _)| pool.to_owned())
    };
    let are_nodes = [a, b]
        .iter()
        .all(|row| row.domains[0].kind == DomainKind::Node);
    are_nodes && pool(a) == pool(b) && a.impact == b.impact && a.actions == b.actions
}
