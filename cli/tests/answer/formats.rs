//! Tests that every format lists the workloads, their fixes, and the unknown inputs.

use super::{REPORTS, cluster, dir_with_dump, node, pinned, pod, sarif_results, widget};
use crate::harness::assert_has;
use serde_json::json;

#[test]
fn every_format_names_each_workload_its_patch_and_the_unknown() {
    let dir = dir_with_dump(&cluster(&[
        pinned("cart", "a1"),
        pinned("orders", "a1"),
        pod("blog", "b1"),
        widget(),
    ]));
    let mut texts = vec![dir.run(&format!("chaos dump {REPORTS}"), 1)];
    texts.extend(["json", "md", "junit", "sarif", "html"].map(|name| dir.read(name)));
    if cfg!(feature = "reports") {
        dir.run("report dump --csv . --md md", 0);
        texts.push(
            ["workloads.csv", "fixes.csv", "unknowns.csv"]
                .map(|name| dir.read(name))
                .concat(),
        );
        texts.push(dir.read("md"));
        assert!(
            dir.read("failures.csv")
                .starts_with("failure,holds,down,back after\r\n")
        );
    }
    for text in &texts {
        for part in ["shop/cart", "shop/orders", "kubectl patch", "Widget"] {
            assert_has(text, part);
        }
    }
    assert_eq!(
        dir.json("json")["workloads"][2]["subject"],
        "Deployment shop/blog"
    );
    let metrics = dir.read("metrics");
    for line in [
        "quorate_check_passed 0",
        r#"quorate_failures{failure="zone",required="true",verdict="holds"} 2"#,
        r#"quorate_workload_recovery_seconds{workload="Deployment shop/cart",failure="zone"} +Inf"#,
        r#"quorate_workload_survives{workload="Deployment shop/blog",failure="node"} 1"#,
        r#"quorate_unknown_info{subject="Widget.example.com"} 1"#,
    ] {
        assert_has(&metrics, line);
    }
    let manual = include_str!("../../../docs/guides/analysis.md");
    for name in metrics
        .lines()
        .filter_map(|it| it.strip_prefix("# TYPE ")?.strip_suffix(" gauge"))
    {
        assert_has(manual, &format!("| `{name}"));
    }
}

#[test]
fn pods_that_are_left_are_shown_and_can_be_required() {
    let mut objects = vec![node("a1", 12), node("b1", 1), pod("web", "b1")];
    for number in 0..12 {
        let mut web = pod("web", "a1");
        web["metadata"]["name"] = format!("web-5d9-{number}").into();
        objects.push(web);
    }
    let dir = dir_with_dump(&objects);
    assert_has(&dir.run("chaos dump --md md", 0), "yes 1 of 13 stays up");
    assert_has(&dir.read("md"), "1 of 13");
    assert_has(&dir.run("chaos dump --min-available 2", 64), "such as 50%");
    let printed = dir.run("chaos dump --min-available 50%", 1);
    assert_has(&printed, "no 1 of 13 never");
}

#[test]
fn nodes_with_different_outages_are_not_joined() {
    let dir = dir_with_dump(&cluster(&[pod("wiki", "a1"), pod("pay", "b1")]));
    let text = dir.run("chaos dump --survive node --full", 0);
    assert_has(&text, "node a1 lost ✓ yes Deployment shop/wiki");
    assert_has(&text, "node b1 lost ✓ yes Deployment shop/pay");
}

#[test]
fn both_times_are_shown_and_a_flag_chooses_one() {
    let mut objects = cluster(&[pod("web", "a1")]);
    objects[3]["spec"]["tolerations"] = json!([{"operator": "Exists", "effect": "NoExecute"}]);
    for node in &mut objects[..3] {
        node["spec"] = json!({"providerID": "aws:///x/i-1"});
    }
    let dir = dir_with_dump(&objects);
    let text = dir.run("chaos dump --junit junit", 0);
    assert_has(&text, "recovery Nodes kept");
    assert_has(&text, "! yes 0 of 1 2m30s never");
    assert_has(&dir.read("junit"), "if the lost Nodes are kept: never");
    let printed = dir.run("chaos dump --lost-nodes kept", 1);
    assert_has(&printed, "recovery Nodes deleted");
}

#[cfg(feature = "reports")]
#[test]
fn report_and_chaos_agree_where_the_seed_matters() {
    // `first` can take the only node that `second` may use.
    let mut differ = 0;
    for zone in ["b", "c"] {
        let (mut first, mut second) = (pod("first", "a1"), pod("second", "a1"));
        first["spec"]["priority"] = 1.into();
        second["spec"]["nodeSelector"] = json!({super::ZONE: zone});
        let dir = dir_with_dump(&[node("a1", 2), node("b1", 1), node("c1", 1), first, second]);
        assert_eq!(
            dir.run("chaos dump --json chaos", 1),
            dir.run("report dump --rto 10m --json report", 1)
                .replace(" The monthly cost is unknown.", "")
        );
        let mut report = dir.json("report");
        report.as_object_mut().unwrap().remove("price");
        assert_eq!(dir.json("chaos"), report);
        differ += usize::from(dir.json("report")["cluster"]["losses"][0]["seed"] != 1);
    }
    assert_eq!(differ, 1);
}

#[test]
fn large_cluster_fits_a_screen_and_a_small_picture() {
    let names = (0..40).map(|it| {
        format!(
            "{}-ip-10-0-{it}.eu-west-1.compute.internal",
            ["a", "b"][it % 2]
        )
    });
    let objects = names.enumerate().flat_map(|(at, name)| {
        [
            node(&name, 4),
            pinned(&format!("kube-prometheus-stack-{at}"), &name),
        ]
    });
    let dir = dir_with_dump(&objects.collect::<Vec<_>>());
    let text = dir.run("chaos dump --seeds 1 --html html", 1);
    assert!(text.lines().count() <= 30, "{text}");
    let rest = 40 - text.matches("✗ no").count();
    assert_has(
        &text,
        &format!("and {rest} more workloads ({rest} failing the check)"),
    );
    assert_eq!(dir.read("html").matches(r#"class="box""#).count(), 3);
}

#[test]
fn names_stay_text_in_metrics_and_in_the_baseline() {
    let dir = dir_with_dump(&cluster(&[pinned("a\"} 1\n\\", "a1")]));
    dir.run(
        "chaos dump --baseline b --update-baseline --reason known",
        0,
    );
    dir.run("chaos dump --baseline b --metrics metrics", 0);
    assert_has(
        &dir.read("metrics"),
        "{workload=\"Deployment shop/a\\\"} 1\u{fffd}\\\\\",failure=\"zone\"} +Inf",
    );
}

#[test]
fn finding_of_an_overlay_points_into_its_file() {
    let dir = dir_with_dump(&cluster(&[pod("web", "a1")]));
    let labels = json!({"app": "new"});
    let change = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "new"},
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels},
            "spec": {"nodeSelector": {super::ZONE: "b"}, "containers": [{"name": "c"}]}}}});
    dir.write("change", &change.to_string());
    let line =
        "chaos dump --overlay change --overlay-namespace shop --sarif sarif --save-dump saved";
    assert_has(&dir.run(line, 1), "Deployment shop/new");
    let place = &sarif_results(&dir)[0]["locations"][0]["physicalLocation"];
    assert_eq!(place["artifactLocation"]["uri"], "change");
    dir.run("chaos saved", 0);
}
