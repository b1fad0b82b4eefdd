//! Manifests with several files: the merged result, and the positions of errors.

use crate::diagnostic::{Finding, Path, Severity};
use crate::manifest::{Loaded, ManifestSources, load, load_from};
use crate::yaml::decode;
use serde_json::{Value, json};

const HEAD: &str = "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: { name: staging }\n";

const BASE: &str = "apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop, previousName: store }
x-pool: &pool { provider: htz, count: 3, roles: [worker] }
spec:
  failover: {}
  providers: [{ name: htz, type: hetzner, credentials: { env: TOKEN } }]
  nodePools:
    - { name: web, <<: *pool, labels: { x-team: a } }
    - { name: batch, <<: *pool }
";

/// Loads a manifest that has `lines` after its three header lines.
fn load_lines(lines: &str, files: &[(&str, &str)], environment: &[(&str, &str)]) -> Loaded {
    let find = |all: &[(&str, &str)], name: &str| {
        let found = all.iter().find(|(known, _)| *known == name);
        found.map(|(_, text)| (*text).to_owned())
    };
    let sources = ManifestSources {
        file: &|path| {
            let text = find(files, path).ok_or(super::UnreadableFile(format!("{path} is missing")));
            text.map(String::into_bytes)
        },
        environment: &|name| find(environment, name),
    };
    load_from(format!("{HEAD}{lines}").as_bytes(), None, &[], sources)
}

fn over_base(spec: &str) -> Loaded {
    let lines = format!("extends: base.yaml\nspec:\n  {spec}\n");
    load_lines(&lines, &[("base.yaml", BASE)], &[])
}

fn document(loaded: &Loaded) -> Value {
    assert!(loaded.manifest.is_some(), "{:#?}", loaded.diagnostics);
    decode(loaded.document().unwrap()).unwrap()
}

/// Each diagnostic as `FILE:LINE CODE`, without a file for the manifest itself.
fn positions(loaded: &Loaded) -> Vec<String> {
    let all = loaded.diagnostics.iter().map(|one| {
        let (number, span) = one.span.file();
        let file = number
            .checked_sub(1)
            .map_or("", |at| &loaded.bases[at].path);
        format!("{file}:{} {}", span.line, one.finding.code)
    });
    all.collect()
}

#[test]
fn fields_and_named_entries_merge_and_other_lists_are_replaced() {
    let merged = document(&over_base(
        "failover: null
  providers: [{ name: htz, credentials: { $patch: replace, file: token } }]
  nodePools:
    - { name: new, provider: htz }
    - { name: batch, $patch: delete }
    - { name: web, count: 1, roles: [control-plane], labels: { b: c } }",
    ));
    let web = json!({"name": "web", "provider": "htz", "count": 1, "roles": ["control-plane"],
        "labels": {"x-team": "a", "b": "c"}});
    let spec = json!({
        "providers": [{"name": "htz", "type": "hetzner", "credentials": {"file": "token"}}],
        "nodePools": [web, {"name": "new", "provider": "htz"}],
    });
    assert_eq!(merged["spec"], spec);
    assert_eq!(merged["metadata"], json!({"name": "staging"}));
    let replaced = over_base("nodePools: [{ $patch: replace }, { name: web, provider: htz }]");
    let only = json!([{"name": "web", "provider": "htz"}]);
    assert_eq!(document(&replaced)["spec"]["nodePools"], only);
}

#[test]
fn every_typo_in_a_list_of_pools_is_an_error() {
    for (pools, code) in [
        ("", "merge-empty"),
        ("\n  # - name: web\n  paused: true", "merge-empty"),
        ("[]", "merge-empty"),
        ("null", "missing-field"),
        ("{ name: web, count: 1 }", "wrong-type"),
        ("[web]", "merge-without-name"),
        ("[{ nmae: web, count: 1 }]", "merge-without-name"),
        ("[{ $patch: delete }]", "merge-without-name"),
        ("[{ name: wbe, count: 1 }]", "missing-field"),
        ("[{ name: wbe, $patch: delete }]", "merge-nothing-to-delete"),
        ("[{ name: web, $patch: remove }]", "merge-patch"),
        ("[{ name: web, patch: delete }]", "unknown-field"),
        ("[{ name: web, cuont: null }]", "unknown-field"),
        (
            "[{ name: web, $patch: delete, count: 1 }]",
            "merge-ambiguous",
        ),
        (
            "[{ name: web }, { name: web, $patch: delete }]",
            "merge-ambiguous",
        ),
    ] {
        let loaded = over_base(&format!("nodePools: {pools}"));
        assert!(loaded.manifest.is_none(), "{pools}");
        assert_eq!(loaded.diagnostics[0].finding.code, code, "{pools}");
    }
}

#[test]
fn files_merge_in_their_order_and_paths_are_relative_to_their_file() {
    let files = [
        ("../base.yaml", BASE),
        (
            "parts/one.yaml",
            "extends: ../../base.yaml\nspec: { workloadsFrom: [apps, /all, { path: db, namespace: data }], nodePools: \
             [{ name: web, count: 1 }, { name: batch, count: 1 }] }",
        ),
        (
            "two.yaml",
            "extends: ../base.yaml\nspec: { nodePools: [{ name: batch, count: 2 }] }",
        ),
    ];
    let merged = document(&load_lines(
        "extends: [parts/one.yaml, ./two.yaml]",
        &files,
        &[],
    ));
    let counts = [0, 1].map(|at| merged["spec"]["nodePools"][at]["count"].clone());
    assert_eq!(counts, [1, 2]);
    assert_eq!(
        merged["spec"]["workloadsFrom"],
        json!(["parts/apps", "/all", {"path": "parts/db", "namespace": "data"}])
    );
}

#[test]
fn errors_point_to_their_file_and_line() {
    let wrong = BASE.replace("type: hetzner", "type: hetzer");
    let lines = "extends: a\nspec:\n  paused: 1";
    let found = load_lines(lines, &[("a", &wrong)], &[]);
    assert_eq!(positions(&found), [":6 wrong-type", "a:7 unknown-word"]);
    let (_, span) = found.diagnostics[1].span.file();
    assert_eq!(&wrong[span.start..span.end], "hetzer");
    for (base, expected) in [
        ("", "a:1 yaml-empty"),
        ("spec:\n\tpaused: true", "a:2 yaml-tab"),
        ("spec: {}\n---\nspec: {}", "a:3 second-document"),
        ("kind: Scenario", ":4 not-a-manifest"),
        ("- spec", ":4 not-a-manifest"),
        ("{\"private_key\": \"hunter2\"}", ":4 not-a-manifest"),
        ("[http]\n\textraheader = a: hunter2", ":4 not-a-manifest"),
        ("\nextends: a", "a:2 extends-cycle"),
        ("extends: b", "a:1 extends-unreadable"),
        ("extends: [1]", "a:1 extends-form"),
    ] {
        assert_eq!(
            positions(&load_lines("extends: a", &[("a", base)], &[])),
            [expected]
        );
    }
}

#[test]
fn name_of_a_cluster_is_never_inherited() {
    let sources = ManifestSources {
        file: &|_| Ok(BASE.into()),
        ..ManifestSources::NONE
    };
    let text = b"apiVersion: quorate.dev/v1\nkind: Cluster\nextends: base.yaml";
    assert_eq!(
        positions(&load_from(text, None, &[], sources)),
        [":1 missing-field"]
    );
}

const WITH_VARIABLES: &str = r#"variables: { COUNT: 3, ROLES: [worker], TEAM: null }
spec:
  providers: [{ name: htz, type: hetzner }]
  nodePools:
    - name: web
      provider: htz
      count: ${COUNT}
      roles: ${ROLES}
      labels: { team: "${TEAM}", both: "${TEAM}${COUNT}", text: "$${TEAM} $TEAM" }
"#;

fn with_variables(own: &str, environment: &[(&str, &str)]) -> Loaded {
    let lines = format!("extends: a\nvariables: {{ {own} }}");
    load_lines(&lines, &[("a", WITH_VARIABLES)], environment)
}

#[test]
fn variables_keep_their_type_and_the_last_file_counts() {
    let environment = [("QUORATE_VAR_TEAM", "\"7\"\n"), ("QUORATE_VAR_COUNT", "9")];
    let loaded = with_variables("COUNT: 1", &environment);
    let pool = json!({"name": "web", "provider": "htz", "count": 1, "roles": ["worker"],
        "labels": {"team": "7", "both": "71", "text": "${TEAM} $TEAM"}});
    assert_eq!(document(&loaded)["spec"]["nodePools"][0], pool);
    let found = [":5 variable-ignored", "a:1 variable-from-environment"];
    assert_eq!(positions(&loaded), found);
}

#[test]
fn variable_that_is_not_set_or_misspelt_is_an_error() {
    for (own, environment, expected) in [
        ("", &[][..], "a:9 variable-not-set"),
        ("", &[("TEAM", "a")], "a:9 variable-not-set"),
        ("", &[("QUORATE_VAR_TEAM", "")], "a:9 variable-not-set"),
        ("TEAM: a, CUONT: 9", &[], ":5 variable-unused"),
        ("TEAM: a, COUNT: many", &[], ":5 wrong-type"),
        ("TEAM: [a]", &[], "a:9 variable-form"),
        ("TEAM: \"${COUNT}\"", &[], ":5 variable-form"),
        ("TEAM: a, a-b: c", &[], ":5 variable-form"),
    ] {
        let loaded = with_variables(own, environment);
        assert_eq!(positions(&loaded), [expected], "{own}");
        assert!(loaded.manifest.is_none(), "{own}");
    }
    for (text, code) in [("${A}", "variable-not-set"), ("${A:-b}", "variable-form")] {
        let lines = format!("variables: {{}}\nspec:\n  confirm: {text}");
        assert_eq!(
            positions(&load_lines(&lines, &[], &[])),
            [format!(":6 {code}")]
        );
    }
}

#[test]
fn file_without_variables_keeps_its_text() {
    let with = |text: &str| BASE.replace("x-team: a", &format!("a: '{text}'"));
    let label = |loaded: &Loaded| document(loaded)["spec"]["nodePools"][0]["labels"]["a"].clone();
    let script = "echo ${HOME} $${A} ${B:-c}";
    let alone = load(with(script).as_bytes(), None);
    let extended = load_lines("extends: a\nvariables: {}", &[("a", &with(script))], &[]);
    for loaded in [alone, extended] {
        assert_eq!(
            (label(&loaded), positions(&loaded)),
            (json!(script), vec![])
        );
    }
    let alone = load(with("${IMAGE}").as_bytes(), None);
    assert_eq!(label(&alone), "${IMAGE}");
    assert_eq!(alone.diagnostics[0].finding.severity, Severity::Warning);
    let lines = "extends: a\nvariables: { HOME: b }";
    let extended = load_lines(lines, &[("a", &with(script))], &[]);
    assert_eq!(positions(&extended), ["a:9 variable-not-declared"]);
    assert!(extended.manifest.is_none());
}

#[test]
fn variables_cannot_exhaust_the_memory() {
    let (value, uses) = ("a".repeat(10_000), "${A}".repeat(10_000));
    let lines = format!("variables: {{ A: {value} }}\nspec: {uses}");
    assert_eq!(
        positions(&load_lines(&lines, &[], &[])),
        [":5 yaml-too-large"]
    );
}

const ORIGINAL_NAMES: [&str; 3] = ["detours", "detourHub", "roles"];
const ALIASES: [&str; 3] = ["relays", "relayNode", "listeners"];

/// Five lines with the fields that have two names, and a label that looks like one of them.
fn spelled([relays, node, listeners]: [&str; 3], on: bool, listener: &str) -> String {
    format!(
        "spec:
  failover: {{ {relays}: {on} }}
  nodePools: [{{ name: web, {node}: {on}, labels: {{ relayNode: a }} }}]
  loadBalancers: [{{ name: lb, pools: [web],
    {listeners}: [{{ name: http, {listener} }}] }}]\n"
    )
}

#[test]
fn either_name_of_a_field_overrides_the_other_and_the_first_is_serialized() {
    for (below, above) in [(ORIGINAL_NAMES, ALIASES), (ALIASES, ORIGINAL_NAMES)] {
        let middle = spelled(below, true, "kind: ingress, port: 80");
        let own = spelled(above, false, "port: 81") + "extends: [base.yaml, lb.yaml]";
        let loaded = load_lines(&own, &[("base.yaml", BASE), ("lb.yaml", &middle)], &[]);
        assert_eq!(loaded.diagnostics, []);
        let spec = &json!(loaded.manifest)["spec"];
        assert_eq!(spec["failover"]["detours"], false);
        assert_eq!(spec["nodePools"][0]["detourHub"], false);
        assert_eq!(spec["nodePools"][0]["labels"]["relayNode"], "a");
        assert_eq!(spec["loadBalancers"][0]["roles"][0]["port"], 81);
        let findings = ["port", "kind"].map(|field| {
            let listener = Path::root().field("spec.loadBalancers[0].roles[0]");
            Finding::note(field, &listener.field(field), "it is so")
        });
        let located = loaded.with_findings(findings.into());
        assert_eq!(positions(&located), [":8 port", "lb.yaml:5 kind"]);
    }
}

#[test]
fn both_names_of_a_field_in_one_file_are_an_error() {
    let both = over_base("failover: { detours: true, relays: true }");
    assert_eq!(positions(&both), [":6 yaml-duplicate-key"]);
    assert_eq!(both.manifest, None);
}
