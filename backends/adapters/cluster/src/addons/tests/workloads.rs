//! Where pods of workloads are placed, and how many of them a drain leaves.

use super::*;
use crate::workloads::placement;

fn web(replicas: u32, provider: Option<&str>) -> Workload {
    Workload {
        replicas,
        prefer: provider.map(|provider| Preference {
            provider: provider.to_owned(),
        }),
        ..Workload::named("web")
    }
}

#[test]
fn affinity_prefers_the_data_provider_and_spreads_pods() {
    let fields = placement::affinity(&manifest(), &web(3, Some("own")));
    let preferred =
        &fields["affinity"]["nodeAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"][0];
    let expected = json!([{"key": "quorate.dev/provider", "operator": "In", "values": ["own"]}]);
    assert_eq!(preferred["preference"]["matchExpressions"], expected);
    let spread = &fields["topologySpreadConstraints"][0];
    assert_eq!(spread["maxSkew"], 2);
    assert_eq!(spread["topologyKey"], PROVIDER);
    // As a preference, the constraint would lose to the affinity: the 1.36 scheduler puts all pods at one provider.
    assert_eq!(spread["whenUnsatisfiable"], "DoNotSchedule");
    // A lost provider is not counted, so it does not block pods at the other providers.
    assert_eq!(spread["nodeTaintsPolicy"], "Honor");
    // New pods of a rollout are counted without the old ones.
    assert_eq!(spread["matchLabelKeys"], json!(["pod-template-hash"]));
    let fields = placement::affinity(&manifest(), &web(3, None));
    assert_eq!(fields.get("affinity"), None);
    let even = &fields["topologySpreadConstraints"][0];
    assert_eq!(even["maxSkew"], 1);
    assert_eq!(even["whenUnsatisfiable"], "ScheduleAnyway");
    assert_eq!(placement::affinity(&manifest(), &web(1, None)), json!({}));
}

#[test]
fn spread_over_providers_depends_on_the_workload() {
    let constraints = |workload: &Workload| {
        let fields = placement::affinity(&manifest(), workload);
        fields["topologySpreadConstraints"]
            .as_array()
            .unwrap()
            .clone()
    };
    // Pods of a StatefulSet have no `pod-template-hash` label.
    let mut stateful = web(2, Some("own"));
    stateful.data = Some(DataSet {
        size: Bytes(1),
        writes: None,
        write_size: None,
        replication: None,
        local: false,
    });
    assert_eq!(constraints(&stateful)[0].get("matchLabelKeys"), None);
    // The workload's own constraint on providers replaces the default one.
    let mut own = web(3, Some("own"));
    own.spread = Some(Spread {
        across: Domain::Provider,
        max_skew: 3,
        when_unsatisfiable: WhenUnsatisfiable::ScheduleAnyway,
    });
    let rules = constraints(&own);
    assert_eq!((rules.len(), &rules[0]["maxSkew"]), (2, &json!(3)));
    assert_eq!(rules[1]["topologyKey"], "kubernetes.io/hostname");
}

#[test]
fn affinity_follows_the_spread_of_the_workload() {
    use StorageEngine::Longhorn;
    let workload = |across, replicas| Workload {
        spread: Some(Spread {
            across,
            max_skew: 2,
            when_unsatisfiable: WhenUnsatisfiable::DoNotSchedule,
        }),
        ..web(replicas, None)
    };
    for (storage, across, key) in [
        (Domain::Zone, Domain::Zone, ZONE),
        (Domain::Provider, Domain::Zone, "quorate.dev/zone"),
        (Domain::Provider, Domain::Region, REGION),
        (Domain::Provider, Domain::Provider, PROVIDER),
        (Domain::Provider, Domain::Node, "kubernetes.io/hostname"),
    ] {
        let mut manifest = with_storage(Longhorn, storage);
        let fields = placement::affinity(&manifest, &workload(across, 3));
        let constraints = fields["topologySpreadConstraints"].as_array().unwrap();
        let expected = json!({
            "maxSkew": 2, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule",
            "nodeTaintsPolicy": "Honor", "matchLabelKeys": ["pod-template-hash"],
            "labelSelector": {"matchLabels": {"app.kubernetes.io/name": "web"}},
        });
        assert_eq!(constraints[0], expected);
        // The default preferences are kept if they apply to another topology.
        let defaults =
            usize::from(across != Domain::Provider) + usize::from(across != Domain::Node);
        assert_eq!(constraints.len(), 1 + defaults);
        // An older API server rejects fields that it does not know.
        let mut old = manifest.clone();
        old.spec.kubernetes.as_mut().unwrap().version = "1.25.16".to_owned();
        let fields = placement::affinity(&old, &workload(across, 3));
        for field in ["nodeTaintsPolicy", "matchLabelKeys"] {
            let constraint = &fields["topologySpreadConstraints"][0];
            assert_eq!(constraint.get(field), None);
        }
        // Nodes have the label that the constraint reads.
        manifest.spec.workloads = vec![workload(across, 3)];
        let labels = with_storage_labels(&manifest).labels;
        let mut values = labels.iter().filter(|(label, _)| label == key);
        let real_location = match across {
            Domain::Node => None,
            Domain::Zone => Some("z"),
            Domain::Region => Some("r"),
            Domain::Provider => Some("own"),
        };
        assert_eq!(
            values.next().map(|(_, value)| value.as_str()),
            real_location
        );
    }
}

#[test]
fn disruption_budget_sets_min_available() {
    let mut manifest = Manifest::clone(&manifest());
    let budget = |manifest: &Manifest, replicas, min_available| {
        let workload: Workload = serde_json::from_value(json!({
            "name": "web", "replicas": replicas, "minAvailable": min_available,
        }))
        .unwrap();
        placement::disruption_budget(manifest, &workload)
    };
    let default_budget = budget(&manifest, 3, None).unwrap();
    assert_eq!(default_budget["spec"]["minAvailable"], 2);
    assert_eq!(default_budget["apiVersion"], "policy/v1");
    let labels = &default_budget["spec"]["selector"]["matchLabels"];
    assert_eq!(*labels, json!({"app.kubernetes.io/name": "web"}));
    assert_eq!(
        budget(&manifest, 3, Some(1)).unwrap()["spec"]["minAvailable"],
        1
    );
    assert_eq!(
        budget(&manifest, 1, None),
        None,
        "a single pod may be evicted"
    );
    assert_eq!(budget(&manifest, 3, Some(0)), None);
    for (version, expected) in [("v1.20.15", "policy/v1beta1"), ("1.21.0", "policy/v1")] {
        let kubernetes = manifest.spec.kubernetes.as_mut().unwrap();
        kubernetes.version = version.to_owned();
        assert_eq!(budget(&manifest, 3, None).unwrap()["apiVersion"], expected);
    }
}

#[test]
fn objects_have_selector_tolerations_and_one_class_for_each_priority() {
    let train = json!({
        "name": "train", "priority": -5, "nodeSelector": {"gpu": "yes"},
        "tolerations": [{"key": "gpu", "operator": "Exists"}],
    });
    let mut manifest = Manifest::clone(&manifest());
    manifest.spec.workloads = serde_json::from_value(json!([train, train])).unwrap();
    let objects = crate::workloads::workloads(&manifest);
    let name = "quorate-priority-minus-5";
    assert_eq!(objects[0]["metadata"]["name"], name);
    let expected = json!({
        "priorityClassName": name, "nodeSelector": train["nodeSelector"],
        "tolerations": train["tolerations"],
    });
    assert_eq!(objects[1]["spec"]["template"]["spec"], expected);
}
