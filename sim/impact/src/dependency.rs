//! The results of the dependency graph, as they appear in JSON.

use serde::Serialize;

/// The maximum number of dependents of one workload that a result names.
const NAMED_DEPENDENTS: usize = 20;

/// The kind of a dependency.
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
    /// A storage server holds a volume of a workload.
    Storage,
}

/// How certain a dependency is, in ascending order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Certainty {
    /// The dependency is only for telemetry, and has no effect.
    Optional,
    /// The dependency is guessed from the objects, so it causes only warnings.
    Inferred,
    /// The objects or the user state the dependency, so it decides verdicts.
    Certain,
}

/// An edge of the graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Dependency {
    /// The workload or entry point that has the dependency.
    pub from: String,
    /// The kind of the dependency.
    pub relation: Relation,
    /// The Service or the workload that is needed.
    pub to: String,
    /// How certain the dependency is.
    pub certainty: Certainty,
    /// The object or setting that shows the dependency.
    pub evidence: String,
}

/// One dependency in a chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ChainStep {
    /// How the previous step depends on this one.
    pub relation: Relation,
    /// The workload or other object that is needed.
    pub subject: String,
    /// The Service through which the subject is reached.
    pub service: Option<String>,
    /// The object or the setting that shows the dependency; may be empty.
    pub evidence: String,
}

/// The workloads that are down because of another workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Dependents {
    /// The workload that they depend on.
    pub cause: String,
    /// The workloads that certainly depend on `cause`, up to `NAMED_DEPENDENTS` of them.
    pub certain: Vec<String>,
    /// The workloads that are inferred to depend on `cause`, up to `NAMED_DEPENDENTS` of them.
    pub inferred: Vec<String>,
    /// The total number of dependents.
    pub count: usize,
}

impl Dependents {
    /// Returns the entry for a cause, and adds it if it is missing.
    pub(crate) fn entry<'a>(entries: &'a mut Vec<Self>, cause: &str) -> &'a mut Self {
        let at = entries
            .iter()
            .position(|it| it.cause == cause)
            .unwrap_or(entries.len());
        if at == entries.len() {
            entries.push(Self {
                cause: cause.to_owned(),
                ..Self::default()
            });
        }
        &mut entries[at]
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
    /// Returns the verb that describes the relation in a sentence.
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

/// Renders a chain as `web needs postgres, whose volume is on a1`. `predicate` describes its last step.
pub(crate) fn chain_clause(
    chain: &[ChainStep],
    predicate: &str,
    volume_node: Option<&str>,
) -> String {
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
        (true, None) => format!("{first} {predicate}"),
        (true, Some(node)) => format!("{first} has its volume on {node}"),
        (false, None) => format!("{first} needs {rest}, which {predicate}"),
        (false, Some(node)) => format!("{first} needs {rest}, whose volume is on {node}"),
    }
}
