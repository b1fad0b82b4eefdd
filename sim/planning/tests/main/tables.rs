//! Tables for tests: the built-in assumptions, and a few invented outages.

use quorate_planning::data::{
    Assumption, Currency, DataDate, DataSource, Incident, MachinePrices, PlanningData,
    ProviderTerms, SourceEvidence,
};

fn source() -> DataSource {
    DataSource {
        source: "made up".to_owned(),
        date: None,
        evidence: SourceEvidence::Judgement,
    }
}

/// Parses the built-in assumptions. None of their cells contains a comma.
fn assumptions() -> Vec<Assumption> {
    let rows = include_str!("../../data/assumptions.csv").lines().skip(1);
    let rows = rows.map(|row| {
        let cells: Vec<&str> = row.split(',').collect();
        assert_eq!(cells.len(), 9, "{row}");
        let number = |at: usize| cells[at].parse().expect("a number");
        Assumption {
            key: cells[0].to_owned(),
            value: number(1),
            low: number(2),
            high: number(3),
            unit: cells[4].to_owned(),
            meaning: cells[5].to_owned(),
            source: source(),
        }
    });
    rows.collect()
}

pub(crate) fn incident(start: &str, provider: &str, scope: (&str, &str), impact: &str) -> Incident {
    Incident {
        start: DataDate(start.to_owned()),
        minutes: Some(100.0),
        provider: provider.to_owned(),
        scope_kind: scope.0.to_owned(),
        scope: scope.1.to_owned(),
        fault_class: "software".to_owned(),
        control_plane_impact: "none".to_owned(),
        data_plane_impact: impact.to_owned(),
        source: source(),
    }
}

/// All tables. The outages cover seven years.
pub(crate) fn data() -> PlanningData {
    PlanningData {
        assumptions: assumptions(),
        incidents: vec![incident("2026-01-01", "ibm", ("global", "network"), "none")],
        machines: MachinePrices::default(),
        egress: Vec::new(),
        others: Vec::new(),
        rates: [(Currency::Usd, (1.1, source()))].into(),
        terms: ProviderTerms::default(),
    }
}

/// Returns the data with one assumption set to an exact value.
pub(crate) fn with_assumption(mut data: PlanningData, key: &str, value: f64) -> PlanningData {
    let found = data.assumptions.iter_mut().find(|row| row.key == key);
    match found {
        Some(row) => (row.value, row.low, row.high) = (value, value, value),
        None => data.assumptions.push(Assumption {
            key: key.to_owned(),
            value,
            low: value,
            high: value,
            unit: "per year".to_owned(),
            meaning: "the user's own".to_owned(),
            source: source(),
        }),
    }
    data
}
