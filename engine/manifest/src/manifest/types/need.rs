//! The dependencies that a workload calls for each request.

use super::{Traffic, Workload};
use crate::units::Rate;

/// An entry of `needs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkloadNeed<'a> {
    /// The Kubernetes API.
    Api,
    /// The cluster's etcd.
    Etcd,
    /// The workload with this name.
    Workload(&'a str),
}

impl<'a> WorkloadNeed<'a> {
    /// Interprets a name in `needs`.
    #[must_use]
    pub fn of(name: &'a str) -> Self {
        match name {
            "api" => Self::Api,
            "etcd" => Self::Etcd,
            name => Self::Workload(name),
        }
    }
}

impl Workload {
    /// The dependencies that the workload calls for each request, in order.
    pub fn needs(&self) -> impl Iterator<Item = WorkloadNeed<'_>> {
        self.needs.iter().map(|name| WorkloadNeed::of(name))
    }

    /// The transitive dependencies, without which the workload cannot respond. `all` lists the cluster's workloads.
    #[must_use]
    pub fn all_needs<'a>(&'a self, all: &'a [Self]) -> Vec<WorkloadNeed<'a>> {
        let mut found = Vec::new();
        let mut callers = vec![self];
        while let Some(caller) = callers.pop() {
            for need in caller.needs() {
                if !found.contains(&need) {
                    found.push(need);
                    callers.extend(all.iter().find(|other| other.satisfies(need)));
                }
            }
        }
        found
    }

    /// Whether `need` refers to this workload.
    #[must_use]
    pub fn satisfies(&self, need: WorkloadNeed<'_>) -> bool {
        need == WorkloadNeed::Workload(&self.name)
    }

    /// Whether this workload, or one that it depends on, has pods that serve a limited request rate.
    #[must_use]
    pub fn reaches_limit(&self, all: &[Self]) -> bool {
        self.reaches(all, |one| {
            one.traffic.as_ref().is_some_and(|it| it.per_pod.is_some())
        })
    }

    /// Whether this workload, or one that it depends on, matches `predicate`.
    #[must_use]
    pub fn reaches(&self, all: &[Self], predicate: impl Fn(&Self) -> bool) -> bool {
        let needs = self.all_needs(all);
        let is_needed = |other: &&Self| needs.iter().any(|need| other.satisfies(*need));
        all.iter().filter(is_needed).chain([self]).any(predicate)
    }

    /// The workload's traffic, with the calls of other workloads added to the rate. Returns `None` if its pods have no
    /// limit on the request rate.
    #[must_use]
    pub fn limited_traffic(&self, all: &[Self]) -> Option<Traffic> {
        let traffic = self.traffic.as_ref().filter(|it| it.per_pod.is_some())?;
        Some(Traffic {
            rate: self.request_rate(&Self::callers(all)),
            ..traffic.clone()
        })
    }

    /// The workloads that have dependencies, each with the rate at which it calls each of its dependencies.
    fn callers(all: &[Self]) -> Vec<(&Self, Rate)> {
        let callers = all.iter().filter(|it| !it.needs.is_empty());
        let mut callers: Vec<_> = callers.map(|it| (it, it.request_rate(&[]))).collect();
        // Each round propagates the calls one step further. No chain is longer than the number of workloads.
        for _ in all {
            let next = callers
                .iter()
                .map(|&(it, _)| (it, it.request_rate(&callers)));
            let next: Vec<_> = next.collect();
            if next.iter().zip(&callers).all(|(new, old)| new.1 == old.1) {
                break;
            }
            callers = next;
        }
        callers
    }

    /// The rate of requests that the workload receives from clients and from these callers.
    fn request_rate(&self, callers: &[(&Self, Rate)]) -> Rate {
        let direct = self.traffic.as_ref().map_or(0, |it| it.rate.0);
        let calls = callers.iter().flat_map(|(caller, rate)| {
            let calls = caller.needs().filter(|need| self.satisfies(*need));
            calls.map(move |_| rate.0)
        });
        Rate(calls.fold(direct, u64::saturating_add))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// `web` calls `orders`, and also `cart`, which calls `orders` again.
    fn shop() -> Vec<Workload> {
        let traffic = |rate: &str| json!({"rate": rate, "through": "web/https", "perPod": "50/s"});
        let workloads = json!([
            {"name": "orders", "replicas": 9, "needs": ["etcd"], "traffic": traffic("5/s")},
            {"name": "cart", "needs": ["orders"]},
            {"name": "web", "replicas": 9, "needs": ["cart", "orders"], "traffic": traffic("100/s")},
        ]);
        serde_json::from_value(workloads).unwrap()
    }

    #[test]
    fn transitive_dependencies_are_listed_once() {
        let all = shop();
        let names = ["cart", "orders", "etcd"];
        assert_eq!(all[2].all_needs(&all), names.map(WorkloadNeed::of));
        assert_eq!(all[0].all_needs(&all), [WorkloadNeed::Etcd]);
    }

    #[test]
    fn calls_of_other_workloads_are_load() {
        let all = shop();
        let rate = |at: usize| all[at].limited_traffic(&all).map(|it| it.rate.0 / 1_000);
        assert_eq!([0, 1, 2].map(rate), [Some(205), None, Some(100)]);
        assert_eq!([0, 1, 2].map(|at| all[at].needed_pods(&all)), [5, 1, 2]);
    }
}
