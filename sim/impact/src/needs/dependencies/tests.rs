mod recoveries;

use crate::needs::tests::fixture::*;
use crate::{Assessment, Check, ImpactReport, LossKind, LossOptions, LossVerdict, PageUse};
use quorate_kubernetes::software::Requirements;
use quorate_manifest::time::Span;
use serde_json::{Value, json};

fn calling(app: App, name: &str, value: &str) -> App {
    app.pod(json!({"containers": [{"image": "app", "env": [{"name": name, "value": value}]}]}))
}

fn ingress(path: &str, host: &str, backends: &[(&str, &str)]) -> Value {
    let backend =
        |(path, name): &(&str, &str)| json!({"path": path, "backend": {"service": {"name": name}}});
    let paths = Vec::from_iter(backends.iter().map(backend));
    let spec =
        json!({"ingressClassName": "nginx", "rules": [{"host": host, "http": {"paths": paths}}]});
    object("networking.k8s.io/v1/Ingress", path, spec)
}

impl Dump {
    /// Adds an app behind a Service of the same name.
    fn serve(self, app: App, nodes: &str) -> Self {
        let text = |field| app.0["metadata"][field].as_str().unwrap().to_owned();
        let (namespace, name) = (text("namespace"), text("name"));
        self.run(app, nodes)
            .service(&format!("{namespace}/{name}"), &format!("app={name}"))
    }

    fn balanced(self, app: App, nodes: &str) -> Self {
        let mut dump = self.serve(app, nodes);
        dump.0.last_mut().unwrap()["spec"]["type"] = "LoadBalancer".into();
        dump
    }

    /// Adds an Ingress that sends all requests for `shop.example.com` to the Service `shop/web`.
    fn site(self) -> Self {
        self.and(ingress("shop/site", "shop.example.com", &[("/", "web")]))
    }

    fn dns(self, app: App, nodes: &str) -> Self {
        self.run(app, nodes)
            .service("kube-system/kube-dns", "app=coredns")
    }
}

fn coredns() -> App {
    deployment("kube-system/coredns").pod(json!({"dnsPolicy": "Default"}))
}

fn web() -> App {
    let url = "postgres://me:hunter2@postgres.db/shop";
    calling(deployment("shop/web"), "DATABASE_URL", url)
}

/// Returns a shop whose database recovers from the loss of `a1` after 12 minutes.
fn shop(web: App) -> Dump {
    Dump::new()
        .nodes("a1 a2 b1", "aws", "")
        .serve(stateful("db/postgres").disks(), "a1")
        .serve(web, "a2 b1")
        .site()
}

fn nodes() -> LossOptions {
    LossOptions {
        survive: vec![LossKind::Node],
        rto: Span::from_secs(420),
        ..LossOptions::default()
    }
}

fn ignoring(pattern: &str) -> LossOptions {
    LossOptions {
        ignored: vec![pattern.to_owned()],
        ..nodes()
    }
}

#[track_caller]
fn expect_headline(found: &Assessment, start: &str) {
    let headline = crate::summary(&ImpactReport::new(found, "dump")).verdict;
    assert!(headline.starts_with(start), "{headline}");
}

fn requiring(file: &str) -> LossOptions {
    LossOptions {
        requirements: Requirements::read(file).unwrap(),
        ..nodes()
    }
}

fn outages(found: &Assessment) -> Vec<String> {
    let losses = found.losses.iter().filter(|it| it.required);
    losses
        .flat_map(|loss| {
            loss.hosts
                .iter()
                .map(move |it| format!("{} {}: {}", loss.name, it.host, it.because))
        })
        .collect()
}

#[test]
fn report_starts_with_the_host_and_its_chain() {
    for (web, is) in [
        (web(), "is probably"),
        (web().declare("depends-on", "db/postgres"), "is"),
    ] {
        let found = shop(web).assess_with(&nodes());
        let time = Span::from_secs(hit(&found, "node-a1", "postgres").seconds());
        let expected = format!(
            "shop.example.com {is} down for {time} if node a1 fails: web needs postgres, whose volume is on a1. The"
        );
        expect_headline(&found, &expected);
        // One outage is one finding, so a baseline that accepts the database keeps passing.
        expect(&found, &["node-a1 StatefulSet db/postgres"]);
        let findings = Check::default().findings(&found);
        assert_eq!(
            Vec::from_iter(findings.iter().map(|it| &it.subject)),
            ["StatefulSet db/postgres"]
        );
        let report = ImpactReport::new(&found, "dump");
        let html = quorate_pages::html_with_opening(
            &crate::page(&report, "1", PageUse::Web),
            &crate::opening(&report),
        );
        assert!(
            html.contains("class=\"chain\"")
                && html.contains("variable DATABASE_URL") == (is != "is")
                && !html.contains("hunter2")
        );
    }
}

#[test]
fn inferred_call_warns_and_declared_one_decides() {
    let found = shop(web()).assess_with(&ignoring("db"));
    assert_eq!(found.verdict, LossVerdict::Survives);
    assert_eq!(
        outages(&found),
        ["node-a1 shop.example.com: web needs postgres, whose volume is on a1"]
    );

    let found = shop(web().declare("depends-on", "db/postgres")).assess_with(&ignoring("db"));
    expect(&found, &["node-a1 Deployment shop/web"]);
}

#[test]
fn edges_are_removed_by_annotation_or_file_and_telemetry_has_no_effect() {
    let file = requiring("workloads: [{match: shop/web, independent-of: [redis, db/*]}]");
    let traces = calling(
        deployment("shop/web"),
        "OTEL_EXPORTER_OTLP_ENDPOINT",
        "http://postgres.db",
    );
    for (web, options) in [
        (web().declare("independent-of", "db/postgres"), nodes()),
        (web(), file),
        (traces, nodes()),
    ] {
        assert_eq!(outages(&shop(web).assess_with(&options)), [""; 0]);
    }
}

#[test]
fn declared_dependency_on_a_missing_service_is_unknown() {
    let found = shop(web().declare("depends-on", "postgres")).assess_with(&ignoring("db"));
    assert_eq!(found.verdict, LossVerdict::Unknown);
    let words = "shop/postgres, which the dump lacks";
    expect_cause(&found, "node-b1", "web", words);
}

#[test]
fn host_of_a_workload_that_is_ignored_or_has_a_long_rto_does_not_fail() {
    let site = |app| small().serve(app, "a1").site();
    let found = site(stateful("shop/web")).assess_with(&ignoring("shop/web"));
    expect(&found, &[]);
    let strict = LossOptions {
        rto: Span::from_secs(60),
        ..nodes()
    };
    let found = site(deployment("shop/web").declare("rto", "1h")).assess_with(&strict);
    expect(&found, &[]);
}

#[test]
fn host_needs_its_gateway_and_is_partly_down_without_one_backend() {
    let dump = small()
        .balanced(deployment("ingress-nginx/controller"), "a1")
        .balanced(deployment("mail/nginx"), "c1")
        .serve(deployment("shop/web"), "a2 b1")
        .serve(deployment("shop/api"), "b1")
        .and(ingress(
            "shop/site",
            "shop.example.com",
            &[("/", "web"), ("/api", "api")],
        ));
    let found = dump.assess_with(&nodes());
    let mut all = outages(&found);
    all.sort();
    let expected = [
        "node-a1 shop.example.com: its gateway controller loses its only pod",
        "node-b1 shop.example.com: api loses its only pod",
        "node-c1 LoadBalancer mail/nginx: nginx loses its only pod",
    ];
    assert_eq!(all, expected);
    let partial = found
        .losses
        .iter()
        .filter(|it| it.required && it.hosts.iter().any(|it| it.is_partial));
    assert_eq!(Vec::from_iter(partial.map(|it| &it.name)), ["node-b1"]);
}

#[test]
fn http_route_has_the_hosts_and_the_pods_of_its_gateway() {
    let api = "gateway.networking.k8s.io/v1";
    let route = json!({"parentRefs": [{"namespace": "edge", "name": "public"}], "rules": [{"backendRefs": [{"name": "web"}]}]});
    let proxy = deployment("edge/proxy").labels("gateway.networking.k8s.io/gateway-name=public");
    let gateway = json!({"listeners": [{"hostname": "example.com"}]});
    let dump = small()
        .run(proxy, "c1")
        .serve(deployment("shop/web"), "a1 b1")
        .and(object(&format!("{api}/Gateway"), "edge/public", gateway))
        .and(object(&format!("{api}/HTTPRoute"), "shop/site", route));
    assert_eq!(
        outages(&dump.assess_with(&nodes())),
        ["node-c1 example.com: its gateway proxy loses its only pod"]
    );
}

#[test]
fn service_needs_only_one_of_its_workloads() {
    let canary = deployment("shop/canary").labels("app=web");
    let dump = small()
        .serve(deployment("shop/web"), "a1")
        .run(canary, "b1");
    assert_eq!(outages(&dump.site().assess_with(&nodes())), [""; 0]);
}

#[test]
fn client_hangs_while_its_file_server_is_down() {
    let dump = |nodes| {
        small()
            .serve(stateful("nfs/server").declare("needs", "1"), nodes)
            .volume(
                "shop/uploads",
                json!({"nfs": {"server": "server.nfs.svc.cluster.local"}}),
            )
            .run(deployment("shop/web").pod(mount("uploads")), "a1 b1")
    };
    expect(
        &dump("c1").assess_with(&ignoring("nfs")),
        &["node-c1 Deployment shop/web"],
    );
    expect(&dump("b1 c1").assess_with(&ignoring("nfs")), &[]);
}

#[test]
fn cluster_dns_on_one_node_gets_a_warning_and_a_patch() {
    let fixes = |nodes| {
        let database = deployment("db/postgres").declare("data", "disposable");
        let dump = small()
            .dns(coredns(), nodes)
            .serve(database, "a2 b1")
            .run(web(), "a2 b1");
        let found = dump.assess();
        assert_eq!(found.verdict, LossVerdict::Survives);
        let fixes = crate::fixes(&read(&dump.0), &LossOptions::default(), &found);
        let report = ImpactReport::checked(&found, "dump", &fixes, Check::default());
        let summary = crate::summary(&report);
        (fixes, format!("{summary:?}"))
    };
    let (found, text) = fixes("a1 a1");
    assert!(text.contains("That takes down shop/web."), "{text}");
    let file = "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: coredns\n  namespace: kube-system\nspec:\n";
    assert!(found[0].patches[0].yaml.starts_with(file), "{found:?}");
    assert_eq!(fixes("a1 b1").0, []);
}

#[test]
fn findings_are_ordered_by_what_they_take_down() {
    let dump = shop(web()).run(
        stateful("a/exporter").pod(json!({"nodeSelector": {"kubernetes.io/hostname": "b1"}})),
        "b1",
    );
    let found = dump.assess_with(&nodes());
    let report = ImpactReport::new(&found, "dump");
    let subjects = Vec::from_iter(report.workloads.iter().map(|it| it.subject));
    assert_eq!(
        subjects,
        ["StatefulSet db/postgres", "StatefulSet a/exporter"]
    );
}

#[test]
fn host_is_partly_down_until_its_lost_pods_are_marked() {
    let dump = small().serve(deployment("shop/web").declare("rto", "10s"), "a1 b1");
    let found = dump.site().assess();
    expect_headline(&found, "shop.example.com is partly down for");
}

#[test]
fn objective_of_a_workload_overrides_that_of_its_namespace_for_its_host() {
    let file = "workloads: [{match: shop, rto: 1m}, {match: shop/web, rto: 1h}, {match: Ingress shop/site, independent-of: x}]";
    let dump = small().serve(deployment("shop/web"), "a1");
    let found = dump.site().assess_with(&requiring(file));
    expect(&found, &[]);
    assert_eq!(found.unknowns, []);
}

#[test]
fn routes_without_a_verdict_are_named() {
    let route = json!({"parentRefs": [{"kind": "ListenerSet", "name": "edge"}], "rules": [{"backendRefs": [{"name": "web"}]}]});
    let route = object("gateway.networking.k8s.io/v1/HTTPRoute", "shop/new", route);
    let dump = shop(web())
        .service("shop/legacy", "")
        .and(ingress("shop/old", "old.example.com", &[("/", "legacy")]))
        .and(route);
    let cautions = dump.assess().cautions.concat();
    assert!(
        cautions.contains("backend: Ingress shop/old, HTTPRoute shop/new."),
        "{cautions}"
    );
}
