//! Tests that compare the metrics reference, the alert rules and the dashboard with the metrics that are served.

use super::{assert_page, in_repository, row, table_head};
use quorate_name_server::serve::{DnsServerSettings, ZoneSource, serve};
use serde_json::json;
use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;

/// A metric as Prometheus scrapes it.
struct ServedMetric {
    name: String,
    kind: String,
    labels: Vec<String>,
    help: String,
}

/// The metrics of `quorate run`.
fn service_metrics() -> Vec<ServedMetric> {
    parse(&quorate_run::example_metrics())
}

/// The metrics of `quorate dns serve`, with one health-checked address.
fn name_server_metrics() -> Vec<ServedMetric> {
    let target = TcpListener::bind("127.0.0.1:0").unwrap();
    let check = json!({"protocol": "tcp", "port": target.local_addr().unwrap().port()});
    let record = json!({"name": "www", "type": "A", "values": ["127.0.0.1"], "check": check});
    let file = json!({"zones": [{"zone": "example.test", "records": [record]}]});
    let any_port = "127.0.0.1:0".parse().unwrap();
    let settings = DnsServerSettings {
        listen: vec![any_port],
        source: ZoneSource::Given(serde_json::from_value(file).unwrap()),
        status: Some(any_port),
        workers: 1,
    };
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let server = runtime.block_on(serve(settings, Arc::new(|_| {}))).unwrap();
    let mut stream = TcpStream::connect(server.status().unwrap()).unwrap();
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    runtime.block_on(server.stop());
    parse(response.split_once("\r\n\r\n").unwrap().1)
}

fn parse(text: &str) -> Vec<ServedMetric> {
    let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    let metrics = types.map(|line| {
        let (name, kind) = line.split_once(' ').unwrap();
        let after = |start: &str| text.lines().find_map(|line| line.strip_prefix(start));
        let help = after(&format!("# HELP {name} ")).filter(|help| help.len() > 1);
        let help = help.unwrap_or_else(|| panic!("{name} has no help text"));
        let name = match kind {
            "counter" => format!("{}_total", name.trim_end_matches("_total")),
            _ => name.to_owned(),
        };
        ServedMetric {
            labels: after(&format!("{name}{{")).map_or_else(Vec::new, label_names),
            name,
            kind: kind.to_owned(),
            help: help.to_owned(),
        }
    });
    metrics.collect()
}

/// Returns the label names in a text such as `a="1",b=~"2"} ...`.
fn label_names(text: &str) -> Vec<String> {
    let outside_quotes = text.split('}').next().unwrap().split('"').step_by(2);
    let names = outside_quotes.map(|part| part.trim_matches([',', ' ', '=', '!', '~']));
    let names = names.filter(|name| !name.is_empty());
    names.map(str::to_owned).collect()
}

fn table(mut metrics: Vec<ServedMetric>) -> String {
    metrics.sort_by(|a, b| a.name.cmp(&b.name));
    let mut text = table_head(&["Metric", "Type", "Description"]);
    for metric in metrics {
        let labels = format!("{{{}}}", metric.labels.join(", "));
        let name = format!("`{}{}`", metric.name, labels.replace("{}", ""));
        text += &row(&[&name, &metric.kind, &metric.help]);
    }
    text
}

#[test]
fn page_of_metrics_is_current() {
    let text = format!(
        "# Metrics reference\n\nThis page lists the Prometheus metrics that Quorate exposes. A metric with \
        labels appears only after it has a value.\nFor endpoints and alert rules, see \
        [Monitoring](../guides/monitoring.md).\n\n## `quorate run` and standbys\n{}\n## `quorate dns \
        serve`\n{}",
        table(service_metrics()),
        table(name_server_metrics())
    );
    assert_page("metrics.md", &text);
}

#[test]
fn alert_rules_use_served_metrics_and_labels() {
    let served: Vec<_> = service_metrics()
        .into_iter()
        .chain(name_server_metrics())
        .collect();
    let rules = std::fs::read_to_string(in_repository("docs/alerts.yaml")).unwrap();
    used_labels(&rules, &served);
}

#[test]
fn dashboard_uses_served_metrics_and_labels() {
    let served = service_metrics();
    let text = std::fs::read_to_string(in_repository("docs/dashboard.json")).unwrap();
    let dashboard: serde_json::Value = serde_json::from_str(&text).unwrap();
    used_labels(&dashboard["templating"].to_string(), &served);
    let grouping = regex::Regex::new(r"by \((.*?)\)").unwrap();
    let placeholder = regex::Regex::new(r"\{\{(.*?)\}\}").unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    for target in panels
        .iter()
        .flat_map(|it| it["targets"].as_array().unwrap())
    {
        let [query, legend] = ["expr", "legendFormat"].map(|it| target[it].as_str().unwrap());
        let labels = used_labels(query, &served);
        let groups = grouping.captures_iter(query);
        let group_labels: Vec<_> = groups
            .flat_map(|it| it.get(1).unwrap().as_str().split(", "))
            .collect();
        assert!(group_labels.iter().all(|it| labels.contains(it)), "{query}");
        assert!(
            placeholder
                .captures_iter(legend)
                .all(|it| group_labels.contains(&&it[1])),
            "{legend}: {query}"
        );
    }
}

/// Asserts that the metrics and label selectors in some queries exist, and returns all labels of those metrics.
fn used_labels<'a>(queries: &str, served: &'a [ServedMetric]) -> Vec<&'a str> {
    let mut labels = Vec::new();
    let uses: Vec<_> = queries.match_indices("quorate_").collect();
    assert!(!uses.is_empty());
    for (at, _) in uses {
        let text = &queries[at..];
        let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let (name, rest) = text.split_at(end.unwrap());
        let metric = served.iter().find(|metric| metric.name == name);
        let metric = metric.unwrap_or_else(|| panic!("there is no metric {name}"));
        for label in rest.strip_prefix('{').map_or_else(Vec::new, label_names) {
            // The scrape configuration adds `cluster` to the metrics of `quorate run`.
            let is_added = label == "cluster" && !name.starts_with("quorate_dns_");
            assert!(
                is_added || metric.labels.contains(&label),
                "{name} has no {label}"
            );
        }
        labels.extend(metric.labels.iter().map(String::as_str));
    }
    labels
}
