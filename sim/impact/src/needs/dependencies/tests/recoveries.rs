//! Tests of what a pod needs in order to start again. Each failing dump has a healthy counterpart.

use super::*;
use crate::CauseKind;

#[track_caller]
fn expect_deadlock(found: &Assessment, loss: &str, name: &str, words: &str) {
    let hit = hit(found, loss, name);
    assert_eq!(hit.verdict, LossVerdict::DoesNotSurvive, "{}", hit.cause);
    assert!(
        hit.cause.contains(words) && hit.cause.ends_with("(a deadlock)"),
        "{}",
        hit.cause
    );
}

#[test]
fn autoscaler_needs_the_dns_that_needs_a_new_node() {
    let found = |policy| {
        let karpenter = deployment("kube-system/karpenter")
            .cpu(4)
            .pod(json!({"dnsPolicy": policy}));
        Dump::new()
            .nodes("a1", "aws", "karpenter.sh/nodepool=default")
            .nodes("b9 c9", "aws", "")
            .and(object("karpenter.sh/v1/NodePool", "default", json!({})))
            .run(karpenter, "b9 c9")
            .dns(coredns().cpu(1), "a1 a1")
            .assess_with(&nodes())
    };
    expect_deadlock(
        &found("ClusterFirst"),
        "node-a1",
        "coredns",
        "the autoscaler needs cluster DNS",
    );
    expect(&found("Default"), &[]);
}

#[test]
fn registry_needs_the_dns_whose_image_it_has() {
    let found = |policy| {
        let image = json!({"containers": [{"image": "registry.example.com/coredns:1", "imagePullPolicy": policy}]});
        small()
            .dns(coredns().pod(image), "c1 c1")
            .serve(deployment("harbor/core"), "a1 b1")
            .and(ingress(
                "harbor/core",
                "registry.example.com",
                &[("/", "core")],
            ))
            .assess_with(&nodes())
    };
    let always = found("Always");
    let words = "registry.example.com, which needs cluster DNS";
    expect_deadlock(&always, "node-c1", "coredns", words);
    assert_eq!(
        hit(&always, "node-c1", "coredns").cause_kind,
        CauseKind::Deadlock
    );
    expect(
        &found("IfNotPresent"),
        &["node-c1 Deployment kube-system/coredns?"],
    );
    expect(&found("Never"), &[]);
}

#[test]
fn pod_waits_for_its_registry_and_for_the_next_pull() {
    let image = json!({"containers": [{"image": "registry.images.svc:5000/web"}]});
    let dump = small()
        .serve(deployment("images/registry"), "c1")
        .run(deployment("shop/web").pod(image), "c1");
    let found = dump.assess();
    let [registry, web] = ["registry", "web"].map(|name| hit(&found, "node-c1", name));
    let phases = web.phases.unwrap();
    assert!(
        phases.waiting_seconds >= 60
            && web.seconds() == registry.seconds() + phases.waiting_seconds,
        "{web:?}"
    );
}

#[test]
fn webhook_has_to_admit_the_agents_through_which_it_is_reached() {
    let found = |agents| {
        small()
            .run(deployment("kube-system/konnectivity-agent"), agents)
            .run(deployment("policy/admission"), "a1 b1")
            .webhook("policy/admission")
            .assess_with(&nodes())
    };
    expect_deadlock(
        &found("c1 c1"),
        "node-c1",
        "agent",
        "needs the Konnectivity agent",
    );
    expect(&found("b1 c1"), &[]);
}

#[test]
fn lost_webhook_on_leases_stops_the_controller_manager() {
    let exempt = json!({"matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["kube-system"]}]});
    let found = |nodes_of_webhook, fields: Value| {
        let mut dump = small()
            .run(deployment("policy/admission"), nodes_of_webhook)
            .webhook("policy/admission");
        let configuration = dump.0.iter_mut().find(|it| it["webhooks"].is_array());
        let webhook = &mut configuration.unwrap()["webhooks"][0];
        let rule = json!({"apiGroups": ["*"], "operations": ["UPDATE"], "resources": ["leases"]});
        webhook["failurePolicy"] = "Ignore".into();
        webhook["rules"] = json!([rule]);
        merge(webhook, &fields);
        dump.assess_with(&nodes())
    };
    for fields in [
        json!({}),
        json!({"failurePolicy": "Fail", "timeoutSeconds": 1}),
    ] {
        expect_deadlock(
            &found("c1", fields),
            "node-c1",
            "controller manager",
            "cannot renew its Lease",
        );
    }
    for (nodes, fields) in [
        ("b1 c1", json!({})),
        ("c1", json!({"timeoutSeconds": 3})),
        ("c1", json!({"namespaceSelector": exempt})),
    ] {
        expect(&found(nodes, fields), &[]);
    }
}

#[test]
fn node_attaches_no_more_volumes_than_its_driver_allows() {
    let dump = |count: u32| {
        let mut dump = Dump::new().nodes("a1 a2", "azure", "");
        for node in ["a1", "a2"] {
            let drivers =
                json!({"drivers": [{"name": "disk.example.com", "allocatable": {"count": count}}]});
            dump = dump
                .and(object("storage.k8s.io/v1/CSINode", node, drivers))
                .volume(
                    &format!("db/{node}"),
                    json!({"csi": {"driver": "disk.example.com"}}),
                )
                .run(stateful(&format!("db/{node}")).pod(mount(node)), node);
        }
        dump
    };
    expect(
        &dump(1).assess(),
        &["node-a1 StatefulSet db/a1", "node-a2 StatefulSet db/a2"],
    );
    expect(&dump(2).assess(), &[]);
    let full = dump(1);
    let fixes = crate::fixes(&read(&full.0), &LossOptions::default(), &full.assess());
    assert_eq!(
        Vec::from_iter(fixes.iter().map(|it| &it.summary)),
        ["Add one node like a1 in the zone us-east1-a."; 2]
    );
}

#[test]
fn assumptions_about_the_input_are_stated() {
    let has = |dump: &Dump| {
        dump.assess()
            .assumptions
            .iter()
            .any(|it| it.starts_with("Network policies allow"))
    };
    let dump = small().run(deployment("shop/web"), "a1");
    assert!(!has(&dump));
    let policy = object("networking.k8s.io/v1/NetworkPolicy", "shop/web", json!({}));
    assert!(has(&dump.and(policy)));
}

#[test]
fn timeouts_of_mutating_webhooks_on_leases_add_up() {
    let verdict = |kind: &str| {
        let rule = json!({"apiGroups": ["*"], "operations": ["*"], "resources": ["leases"]});
        let service = json!({"service": {"namespace": "policy", "name": "admission"}});
        let webhook = json!({"clientConfig": service, "rules": [rule], "failurePolicy": "Ignore", "timeoutSeconds": 3});
        let mut both = webhook_configuration(kind, "both");
        both["webhooks"] = json!([webhook, webhook]);
        small()
            .serve(deployment("policy/admission"), "c1")
            .and(both)
            .assess()
            .verdict
    };
    assert_eq!(
        ["Mutating", "Validating"].map(verdict),
        [LossVerdict::DoesNotSurvive, LossVerdict::Survives]
    );
}
