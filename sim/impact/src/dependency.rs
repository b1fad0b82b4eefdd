//! The results that come from the dependency graph, as JSON shows them.

use serde::Serialize;

/// The most dependents of one workload that a result names.
const NAMED_DEPENDENTS: usize = 20;

/// How one thing depends on another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Relation {
    /// An entry point sends requests to a Service.
    Routes,
    /// The requests of an entry point pass through a proxy.
    Gateway,
    /// A Service selects the pods of a workload.
    Selects,
    /// A workload calls a Service.
    Calls,
    /// A workload looks up names in cluster DNS.
    Dns,
    /// A server has a volume of a workload.
    Storage,
}

/// How well a dependency is known. The best is the greatest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Certainty {
    /// It is for telemetry, and has no effect.
    Optional,
    /// It causes warnings.
    Inferred,
    /// It decides verdicts.
    Certain,
}

/// An edge of the graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Dependency {
    /// The workload or the entry point that has it.
    pub from: String,
    /// Its kind.
    pub relation: Relation,
    /// The Service or the workload that is needed.
    pub to: String,
    /// How well it is known.
    pub certainty: Certainty,
    /// The object or the setting that shows it.
    pub evidence: String,
}

/// One dependency in a chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ChainStep {
    /// How the step before it depends on it.
    pub relation: Relation,
    /// What is needed.
    pub subject: String,
    /// The Service through which it is reached.
    pub service: Option<String>,
    /// The object or the setting that shows the dependency; may be empty.
    pub evidence: String,
}

/// The workloads that are down because of another one.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Dependents {
    /// What they need.
    pub cause: String,
    /// The first of those that certainly need it.
    pub certain: Vec<String>,
    /// The first of those that are inferred to need it.
    pub inferred: Vec<String>,
    /// The number of all of them.
    pub count: usize,
}

impl Dependents {
    /// The entry for a cause, which is added if it is missing.
    pub(crate) fn of<'a>(all: &'a mut Vec<Self>, cause: &str) -> &'a mut Self {
        let at = all
            .iter()
            .position(|it| it.cause == cause)
            .unwrap_or(all.len());
        if at == all.len() {
            all.push(Self {
                cause: cause.to_owned(),
                ..Self::default()
            });
        }
        &mut all[at]
    }

    pub(crate) fn add(&mut self, subject: &str, is_certain: bool) {
        let names = if is_certain {
            &mut self.certain
        } else {
            &mut self.inferred
        };
        if names.len() < NAMED_DEPENDENTS {
            names.push(subject.to_owned());
        }
        self.count += 1;
    }
}

impl Relation {
    /// The verb between the two things.
    pub(crate) fn verb(self) -> &'static str {
        match self {
            Self::Routes => "routes to",
            Self::Gateway => "enters through",
            Self::Selects => "selects",
            Self::Calls => "calls",
            Self::Dns => "looks up names in",
            Self::Storage => "keeps data in",
        }
    }
}

/// `web needs postgres, whose volume is on a1`. `what` continues a sentence about the end of the chain.
pub(crate) fn chain_clause(chain: &[ChainStep], what: &str, volume_node: Option<&str>) -> String {
    let names = chain.iter().map(|step| {
        let name = step.subject.rsplit('/').next().unwrap_or_default();
        match step.relation {
            Relation::Dns => "cluster DNS".to_owned(),
            Relation::Gateway => format!("its gateway {name}"),
            _ => name.to_owned(),
        }
    });
    let names: Vec<String> = names.collect();
    let (first, rest) = names
        .split_first()
        .expect("an entry point has no pods of its own");
    let rest = rest.join(", which needs ");
    match (rest.is_empty(), volume_node) {
        (true, None) => format!("{first} {what}"),
        (true, Some(node)) => format!("{first} has its volume on {node}"),
        (false, None) => format!("{first} needs {rest}, which {what}"),
        (false, Some(node)) => format!("{first} needs {rest}, whose volume is on {node}"),
    }
}
