//! The pods that started before the cluster published a new CA, and the messages about them.

use quorate_manifest::units::Date;

/// The kinds whose pods Quorate restarts.
pub(super) const WORKLOADS: [&str; 4] = ["Deployment", "ReplicaSet", "DaemonSet", "StatefulSet"];

const MAX_LISTED: usize = 20;

/// Pods as `namespace/name`, grouped by who can restart them.
#[derive(Debug, Default)]
pub(super) struct OldPods {
    of_workloads: Vec<String>,
    /// Pods that a custom resource owns. Only its operator knows a safe restart order.
    of_operators: Vec<String>,
    /// Pods of Jobs, and pods without an owner.
    others: Vec<String>,
}

impl OldPods {
    /// Parses the output of [`crate::ClusterRequest::ListPods`]. A workload's pod is new if it has the `marker`. Any
    /// other pod is new if it was created at or after the Unix time `since`.
    pub(super) fn parse(lines: &str, marker: &str, since: u64) -> Self {
        let mut old = Self::default();
        for line in lines.lines() {
            let fields: Vec<_> = line.split(' ').collect();
            let [owner, namespace, name, pod_marker, phase, created] = fields[..] else {
                continue;
            };
            let list = match owner {
                _ if matches!(phase, "Succeeded" | "Failed") => continue,
                _ if WORKLOADS.contains(&owner) && pod_marker == marker => continue,
                _ if WORKLOADS.contains(&owner) => &mut old.of_workloads,
                _ if unix_time(created).is_some_and(|created| created >= since) => continue,
                // Static pods restart when their own node's CAs are rotated. Longhorn's instance managers do not use
                // the API, and their restart would stop volumes.
                "Node" | "InstanceManager" => continue,
                "" | "Job" => &mut old.others,
                _ => &mut old.of_operators,
            };
            list.push(format!("{namespace}/{name}"));
        }
        old
    }

    /// Returns the reason to keep waiting, if there is one.
    pub(super) fn wait_reason(&self) -> Option<String> {
        let left = self.of_workloads.len() + self.of_operators.len();
        let mut why = format!("pods are restarting to trust the new CAs: {left} are left");
        if !self.of_operators.is_empty() {
            let pods = format_names(&self.of_operators);
            why = format!("{why}. Operators own these, so restart them yourself now: {pods}");
        }
        (left > 0).then_some(why)
    }

    /// Returns the notes for the user after Quorate has stopped waiting.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let lists = [
            ("pods", &self.of_workloads),
            ("pods of operators", &self.of_operators),
            ("pods of Jobs or without an owner", &self.others),
        ];
        let lists = lists.into_iter().filter(|(_, pods)| !pods.is_empty());
        lists.map(|(what, pods)| {
            let pods = format_names(pods);
            format!(
                "these {what} have not restarted, and cannot reach the Kubernetes API until they \
                 do: {pods}"
            )
        })
    }
}

fn format_names(pods: &[String]) -> String {
    let (named, more) = pods.split_at(pods.len().min(MAX_LISTED));
    match more.len() {
        0 => named.join(" "),
        more => format!("{} and {more} more", named.join(" ")),
    }
}

/// Parses a time such as `2027-03-14T09:30:15Z`.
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
        let old = OldPods::parse(lines, "00ff", 90);
        assert_eq!(old.of_operators, ["db/pg-1", "mq/kafka-0"]);
        assert_eq!(old.others, ["ci/long"]);
        assert_eq!(old.of_workloads, ["shop/web-2"]);
    }
}
