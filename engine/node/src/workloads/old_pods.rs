//! The pods that have started before the cluster gave a new certificate authority to pods, and what to say about them.

use quorate_manifest::units::Date;

/// The kinds whose pods Quorate restarts.
pub(super) const WORKLOADS: [&str; 4] = ["Deployment", "ReplicaSet", "DaemonSet", "StatefulSet"];

/// The most pods that one message names.
const MOST_NAMED: usize = 20;

/// Pods as `namespace/name`, by who can restart them.
#[derive(Debug, Default)]
pub(super) struct OldPods {
    of_workloads: Vec<String>,
    /// A custom resource owns them, and only its operator knows a safe order.
    of_operators: Vec<String>,
    /// Those of Jobs, and those without an owner.
    others: Vec<String>,
}

impl OldPods {
    /// From the output of [`crate::ClusterRequest::ListPods`]. Pods of workloads are new if they have the `mark`, and all
    /// others if they were created at the Unix time `since` or later.
    pub(super) fn of(lines: &str, mark: &str, since: u64) -> Self {
        let mut old = Self::default();
        for line in lines.lines() {
            let fields: Vec<_> = line.split(' ').collect();
            let [owner, namespace, name, has, phase, created] = fields[..] else {
                continue;
            };
            let list = match owner {
                _ if matches!(phase, "Succeeded" | "Failed") => continue,
                _ if WORKLOADS.contains(&owner) && has == mark => continue,
                _ if WORKLOADS.contains(&owner) => &mut old.of_workloads,
                _ if unix_time(created).is_some_and(|created| created >= since) => continue,
                // Static pods restart with their node's step. Longhorn's instance managers do not use the API,
                // and their restart would stop volumes.
                "Node" | "InstanceManager" => continue,
                "" | "Job" => &mut old.others,
                _ => &mut old.of_operators,
            };
            list.push(format!("{namespace}/{name}"));
        }
        old
    }

    /// Why it makes sense to wait.
    pub(super) fn awaited(&self) -> Option<String> {
        let left = self.of_workloads.len() + self.of_operators.len();
        let mut why = format!("pods are restarting to trust the new CAs: {left} are left");
        if !self.of_operators.is_empty() {
            let pods = names(&self.of_operators);
            why = format!("{why}. Operators own these, so restart them yourself now: {pods}");
        }
        (left > 0).then_some(why)
    }

    /// What people have to know when Quorate waits no longer.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let lists = [
            ("pods", &self.of_workloads),
            ("pods of operators", &self.of_operators),
            ("pods of Jobs or without an owner", &self.others),
        ];
        let lists = lists.into_iter().filter(|(_, pods)| !pods.is_empty());
        lists.map(|(what, pods)| {
            let pods = names(pods);
            format!(
                "these {what} have not restarted, and cannot reach the Kubernetes API until they \
                 do: {pods}"
            )
        })
    }
}

fn names(pods: &[String]) -> String {
    let (named, more) = pods.split_at(pods.len().min(MOST_NAMED));
    match more.len() {
        0 => named.join(" "),
        more => format!("{} and {more} more", named.join(" ")),
    }
}

/// Reads a time such as `2027-03-14T09:30:15Z`.
fn unix_time(text: &str) -> Option<u64> {
    let (minute, seconds) = text.strip_suffix('Z')?.rsplit_once(':')?;
    let Date(minute) = format!("{minute}Z").parse().ok()?;
    Some(minute + u64::from(seconds.parse::<u8>().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_without_a_workload_is_old_if_it_runs_and_was_created_before() {
        let lines = "Cluster db pg-1  Running 1970-01-01T00:01:29Z\n\
                     Cluster db pg-2  Running 1970-01-01T00:01:30Z\n\
                     StrimziPodSet mq kafka-0  Running unreadable\n\
                     InstanceManager longhorn-system im  Running 1970-01-01T00:00:00Z\n\
                     Job ci long  Running 1970-01-01T00:00:00Z\n\
                     Job ci over  Succeeded 1970-01-01T00:00:00Z\n\
                     ReplicaSet shop web-1 00ff Running 1970-01-01T00:00:00Z\n\
                     ReplicaSet shop web-2  Running 1970-01-02T00:00:00Z\n";
        let old = OldPods::of(lines, "00ff", 90);
        assert_eq!(old.of_operators, ["db/pg-1", "mq/kafka-0"]);
        assert_eq!(old.others, ["ci/long"]);
        assert_eq!(old.of_workloads, ["shop/web-2"]);
    }
}
