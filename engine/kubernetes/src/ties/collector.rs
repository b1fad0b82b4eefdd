//! Collects each object's ties to the old cloud, and keeps track of what was not searched.

use super::found::{Condition, ObjectFindings};
use super::vendors::{self, matches_any};
use super::{EXTRA_KINDS, RunsTwice, Tie, Ties, object};
use crate::error::ReadError;
use crate::kind::{Kind, group};
use crate::stream::{RawObject, each_object};
use quorate_manifest::text::plain;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// API groups whose objects only report the state of the old cluster.
const STATE_GROUPS: &str = "cilium.io crd.projectcalico.org longhorn.io metrics.*";

/// The search for ties in the objects that have been read so far.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Collector {
    /// The findings of each object, by its `Kind namespace/name`.
    objects: BTreeMap<String, ObjectFindings>,
    /// The kinds of which an object was seen, and the kinds and API groups that were requested from an API server.
    listed: BTreeSet<String>,
    /// The API groups of custom resources that the cluster serves, each with a version.
    apis: BTreeSet<(String, String)>,
    /// Descriptions of what was not checked.
    skipped: BTreeSet<String>,
}

impl Collector {
    /// Searches objects that are read only to find ties.
    ///
    /// # Errors
    /// The input is not a list of objects.
    pub fn read(&mut self, mut input: &[u8]) -> Result<(), ReadError> {
        let result = each_object(&mut input, &|_| None, &mut |raw| {
            self.add(raw);
            Ok(())
        });
        result.map(drop)
    }

    /// Records that all objects of a kind or an API group were either read or passed to [`Self::skip`].
    pub fn mark_listed(&mut self, name: &str) {
        self.listed.insert(name.to_owned());
    }

    /// Records that `what` was not checked.
    pub fn skip(&mut self, what: &str) {
        self.skipped.insert(what.to_owned());
    }

    /// The groups and versions of the cluster's custom resources that are likely to have ties.
    #[must_use]
    pub fn relevant_apis(&self) -> Vec<(String, String)> {
        let apis = self.apis.iter();
        apis.filter(|it| vendors::is_relevant_group(&it.0))
            .cloned()
            .collect()
    }

    pub(crate) fn add(&mut self, raw: &RawObject<'_>) {
        let kind = object::kind_name(raw.api_version, raw.kind);
        if !(kind == "APIService"
            || matches_any(object::KINDS, &kind)
            || is_searched(group(raw.api_version)))
        {
            return;
        }
        // Unlike the generic `from_slice`, `str::parse` is also optimized in the Cargo profiles `dev` and `quick`.
        let Ok(Ok(value)) = str::from_utf8(raw.json).map(str::parse::<Value>) else {
            return self.skip(&format!(
                "the {kind} in line {} (it cannot be decoded)",
                raw.line
            ));
        };
        if kind == "APIService" {
            let name = value["metadata"]["name"].as_str().unwrap_or_default();
            let api = name.split_once('.').filter(|it| is_searched(it.1));
            self.apis
                .extend(api.map(|(version, group)| (group.to_owned(), version.to_owned())));
        } else if let Some((title, found)) = object::scan(&kind, &value) {
            self.objects.insert(title, found);
            self.listed.insert(kind);
        }
    }

    /// Returns the result of the search. `kinds` are the kinds that the input is known to cover.
    pub(crate) fn ties(&self, kinds: &BTreeSet<Kind>) -> Ties {
        let (mut ties, mut runs_twice) = (BTreeSet::new(), BTreeSet::new());
        for (title, found) in &self.objects {
            let object = plain(self.top_controller(title));
            for (advice, detail, _) in found.ties.iter().filter(|it| self.applies(&it.2)) {
                ties.insert(Tie {
                    kind: advice.0,
                    object: object.clone(),
                    detail: plain(detail),
                    action: advice.1,
                });
            }
            if let Some((detail, action)) = &found.runs_twice {
                runs_twice.insert(RunsTwice {
                    object,
                    detail: plain(detail),
                    action,
                });
            }
        }
        Ties {
            ties: ties.into_iter().collect(),
            runs_twice: runs_twice.into_iter().collect(),
            not_checked: self.not_checked(kinds).iter().map(|it| plain(it)).collect(),
        }
    }

    /// The top-level controller of the object `title` (`Kind namespace/name`): at most two owners up, as for a pod.
    fn top_controller<'a>(&'a self, title: &'a str) -> &'a str {
        let owner_of = |it: &'a str| {
            self.objects
                .get(it)
                .and_then(|found| found.owner.as_deref())
                .unwrap_or(it)
        };
        let top = owner_of(owner_of(title));
        self.deployment_of_missing(top).unwrap_or(top)
    }

    /// The Deployment of a ReplicaSet that is missing from the input. Their names differ by a hash suffix.
    fn deployment_of_missing(&self, title: &str) -> Option<&str> {
        let (name, _) = title.strip_prefix("ReplicaSet ")?.rsplit_once('-')?;
        let (deployment, _) = self.objects.get_key_value(&format!("Deployment {name}"))?;
        (!self.objects.contains_key(title)).then_some(deployment)
    }

    fn applies(&self, condition: &Condition) -> bool {
        match condition {
            Condition::Always => true,
            Condition::Missing(other) => !self.objects.contains_key(other),
            Condition::Tied(other) => self
                .objects
                .get(other)
                .is_some_and(|it| !it.ties.is_empty()),
        }
    }

    fn not_checked(&self, kinds: &BTreeSet<Kind>) -> Vec<String> {
        let mut unchecked: Vec<String> = self.skipped.iter().cloned().collect();
        let modeled = Kind::ALL.iter().filter(|it| {
            !it.is_optional() && matches_any(object::KINDS, it.name()) && !kinds.contains(*it)
        });
        let extra = EXTRA_KINDS
            .into_iter()
            .filter(|it| !self.listed.contains(it.0));
        let missing: Vec<&str> = extra
            .map(|it| it.2)
            .chain(modeled.map(|it| it.resource()))
            .collect();
        if !missing.is_empty() {
            unchecked.push(format!("{} (the input has none)", missing.join(", ")));
        }
        let groups = self.apis.iter().map(|it| it.0.as_str());
        let groups: BTreeSet<&str> = groups.filter(|it| !self.listed.contains(*it)).collect();
        if !kinds.contains(&Kind::APIService) {
            unchecked.push("custom resources that the input lacks".to_owned());
        } else if !groups.is_empty() {
            let groups = Vec::from_iter(groups).join(", ");
            unchecked.push(format!("custom resources that the input lacks ({groups})"));
        }
        unchecked.push("the content of Secrets and images".to_owned());
        unchecked.push("permissions that are granted only at the provider".to_owned());
        unchecked
    }
}

/// Whether an API group has custom resources that can have ties.
fn is_searched(group: &str) -> bool {
    (vendors::is_third_party_group(group) || vendors::is_relevant_group(group))
        && !matches_any(STATE_GROUPS, group)
}
