//! How requests from outside reach Services: Ingresses and HTTPRoutes, with their classes and Gateways.
//!
//! Each version and each implementation has its own variations, so a field with an unexpected shape counts as absent.

use crate::cursor::items;
use crate::metadata::Name;
use quorate_placement::Labels;
use serde_json::Value;

/// An Ingress or an HTTPRoute.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// The line at which it starts in the input.
    pub line: usize,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// The IngressClass or the Gateways that serve the route.
    pub parents: Vec<RouteParent>,
    /// One rule for each pair of a host and one of its backends.
    pub rules: Vec<RouteRule>,
}

/// An IngressClass or a Gateway that serves a route.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum RouteParent {
    /// The controller of this IngressClass, or of the default class for `None`.
    Class(Option<String>),
    /// This Gateway.
    Gateway(Name),
}

/// Routes the matching requests to a Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RouteRule {
    /// The host name to match, or `None` for any host.
    pub host: Option<String>,
    /// The path prefix to match.
    pub path: String,
    /// The backend Service.
    pub service: Name,
}

/// An IngressClass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IngressClass {
    /// Its controller: `k8s.io/ingress-nginx`.
    pub controller: String,
    /// The Helm release that installed it, from the label `app.kubernetes.io/instance`.
    pub instance: Option<String>,
    /// Whether it serves the Ingresses without a class.
    pub is_default: bool,
}

/// A Gateway.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gateway {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The name of its GatewayClass.
    pub class: String,
    /// The host names of its listeners.
    pub hosts: Vec<String>,
}

fn text(value: &Value) -> Option<String> {
    value
        .as_str()
        .filter(|it| !it.is_empty())
        .map(str::to_owned)
}

/// The object that a reference names, if it is of the default kind.
fn referent(reference: &Value, default_kind: &str, referrer: &Name) -> Option<Name> {
    let name = Name {
        namespace: text(&reference["namespace"]).unwrap_or_else(|| referrer.namespace.clone()),
        name: text(&reference["name"])?,
    };
    let kind = reference["kind"].as_str();
    kind.is_none_or(|it| it == default_kind).then_some(name)
}

impl Route {
    pub(crate) fn of_ingress(name: &Name, line: usize, object: &Value) -> Self {
        let spec = &object["spec"];
        // Before `networking.k8s.io/v1`, the fields were `serviceName` and `backend`.
        let rule = |host: &Value, path: &Value, backend: &Value| {
            let service = text(&backend["service"]["name"]).or(text(&backend["serviceName"]))?;
            Some(RouteRule {
                host: text(host),
                path: text(path).unwrap_or_default(),
                service: name.sibling(&service),
            })
        };
        let default = |host| {
            let mut backends = ["defaultBackend", "backend"].into_iter();
            backends.find_map(|it| rule(host, &Value::Null, &spec[it]))
        };
        let mut rules = Vec::new();
        for entry in items(&spec["rules"]) {
            let (host, paths) = (&entry["host"], &entry["http"]["paths"]);
            rules.extend(items(paths).filter_map(|it| rule(host, &it["path"], &it["backend"])));
            rules.extend(default(host).filter(|_| paths.is_null()));
        }
        if rules.is_empty() {
            rules.extend(default(&Value::Null));
        }
        let legacy = &object["metadata"]["annotations"]["kubernetes.io/ingress.class"];
        let class = RouteParent::Class(text(&spec["ingressClassName"]).or(text(legacy)));
        Self::new(line, object, vec![class], rules)
    }

    pub(crate) fn of_http_route(name: &Name, line: usize, object: &Value) -> Self {
        let spec = &object["spec"];
        let mut hosts: Vec<_> = items(&spec["hostnames"]).map(text).collect();
        hosts.resize(hosts.len().max(1), None);
        let mut rules = Vec::new();
        for rule in items(&spec["rules"]) {
            let path = text(&rule["matches"][0]["path"]["value"]).unwrap_or_default();
            let backends = items(&rule["backendRefs"]).filter(|it| it["weight"] != 0);
            for service in backends.filter_map(|it| referent(it, "Service", name)) {
                rules.extend(hosts.iter().map(|host| RouteRule {
                    host: host.clone(),
                    path: path.clone(),
                    service: service.clone(),
                }));
            }
        }
        let gateways = items(&spec["parentRefs"]).filter_map(|it| referent(it, "Gateway", name));
        Self::new(
            line,
            object,
            gateways.map(RouteParent::Gateway).collect(),
            rules,
        )
    }

    fn new(line: usize, object: &Value, parents: Vec<RouteParent>, rules: Vec<RouteRule>) -> Self {
        let annotations = object["metadata"]["annotations"]
            .as_object()
            .into_iter()
            .flatten();
        let annotations =
            annotations.map(|(key, it)| (key.clone(), text(it).unwrap_or_else(|| it.to_string())));
        Self {
            line,
            annotations: annotations.collect(),
            parents,
            rules,
        }
    }
}

impl IngressClass {
    pub(crate) fn of(object: &Value) -> Self {
        let metadata = &object["metadata"];
        Self {
            controller: text(&object["spec"]["controller"]).unwrap_or_default(),
            instance: text(&metadata["labels"]["app.kubernetes.io/instance"]),
            is_default: metadata["annotations"]["ingressclass.kubernetes.io/is-default-class"]
                == "true",
        }
    }
}

impl Gateway {
    pub(crate) fn of(line: usize, object: &Value) -> Self {
        let spec = &object["spec"];
        Self {
            line,
            class: text(&spec["gatewayClassName"]).unwrap_or_default(),
            hosts: items(&spec["listeners"])
                .filter_map(|it| text(&it["hostname"]))
                .collect(),
        }
    }
}
