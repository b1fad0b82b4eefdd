//! Finds ties to the old cloud by field names at any depth, so that the same rules apply to pods, templates and custom
//! resources.

use super::addresses;
use super::found::{self, Condition, ObjectFindings};
use super::vendors::{self, is_tied_label, is_vendor_name, matches_any};
use crate::cursor::items;
use serde_json::Value;

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// A search for ties in one Kubernetes object.
pub(super) struct Search<'a> {
    /// Whether the object is a pod, whose `nodeName` the scheduler may have set.
    pub(super) is_pod: bool,
    /// Whether the object runs on every node, so that its host paths refer to the node itself.
    pub(super) is_daemon: bool,
    pub(super) out: &'a mut ObjectFindings,
}

impl Search<'_> {
    pub(super) fn scan_field(&mut self, name: &str, value: &Value) {
        match (name, value) {
            ("tolerations" | "selector" | "labelSelector" | "volumeMounts" | "name", _) => {}
            (_, Value::Array(list)) => list.iter().for_each(|it| self.scan_field(name, it)),
            (_, Value::String(value)) if !value.is_empty() => self.scan_string(name, value),
            ("metadata", _) if value.get("labels").or(value.get("annotations")).is_some() => {
                self.scan_settings(&value["labels"]);
                self.scan_settings(&value["annotations"]);
            }
            ("annotations", _) => self.scan_settings(value),
            ("env", _) if value["name"].is_string() => {
                addresses::scan(text(&value["name"]), text(&value["value"]), self.out);
            }
            ("nodeSelector", _) => {
                for (key, value) in entries(value).filter(|it| is_tied_label(it.0)) {
                    self.out.add(
                        found::PLACEMENT,
                        format!("nodeSelector {key}={}", text(value)),
                    );
                }
            }
            ("nodeAffinity", _) => self.scan_affinity(value),
            ("volumes", _) if volume_source(value).is_some() => self.check_volume(value),
            _ => {
                for (key, value) in entries(value) {
                    match (name, key.as_str()) {
                        ("provider" | "dns01", _) => self.check_backend(name, key),
                        ("triggers", "type") => self.check_backend("trigger", text(value)),
                        _ => {}
                    }
                    self.scan_field(key, value);
                }
            }
        }
    }

    fn scan_string(&mut self, name: &str, value: &str) {
        let detail = || format!("{name} {value}");
        match name {
            "image" | "imageName" => self.check_image(value),
            "provider" => self.check_backend(name, value),
            "nodeName" if self.is_pod => {}
            "nodeName" => self.out.add(found::PLACEMENT, detail()),
            "topologyKey" if is_vendor_name(value) || value == "agentpool" => {
                self.out.add(found::PLACEMENT, detail());
            }
            "audience" if matches_any(vendors::TOKEN_AUDIENCES, value) => {
                self.out.add(found::IDENTITY, format!("token for {value}"));
            }
            "storageClassName" | "storageClass" => {
                let class = format!("StorageClass {value}");
                for when in [Condition::Missing(class.clone()), Condition::Tied(class)] {
                    self.out.ties.insert((found::STORAGE_CLASS, detail(), when));
                }
            }
            "ingressClassName" => self.check_class("IngressClass", value),
            "gatewayClassName" => self.check_class("GatewayClass", value),
            _ => addresses::scan(name, value, self.out),
        }
    }

    /// Scans annotations or labels. Their values can be credentials, so only the name of an identity is reported.
    pub(super) fn scan_settings(&mut self, settings: &Value) {
        for (key, value) in entries(settings) {
            let value = text(value);
            match vendors::advice_for(vendors::SETTINGS, key) {
                Some(found::IDENTITY) if value == "false" => {}
                Some(found::IDENTITY) => self.out.add(found::IDENTITY, format!("{key}={value}")),
                Some(advice) => self.out.add(advice, format!("annotation {key}")),
                None if key == "kubernetes.io/ingress.class" => {
                    self.check_class("IngressClass", value)
                }
                None => {}
            }
        }
    }

    fn check_class(&mut self, kind: &str, name: &str) {
        let (class, detail) = (format!("{kind} {name}"), format!("class {name}"));
        if matches_any(vendors::INGRESS_CLASSES, name) {
            self.out.ties.insert((
                found::INGRESS,
                detail.clone(),
                Condition::Missing(class.clone()),
            ));
        }
        self.out
            .ties
            .insert((found::INGRESS, detail, Condition::Tied(class)));
    }

    fn check_backend(&mut self, field: &str, name: &str) {
        if matches_any(vendors::BACKENDS, name) {
            self.out.add(found::SERVICE, format!("{field} {name}"));
        }
    }

    fn check_image(&mut self, image: &str) {
        // An at sign is valid only before a digest. Anything else may be a URL with credentials.
        let image = image.split("@sha256:").next().unwrap_or_default();
        if image.contains(['@', '?']) {
            return addresses::scan("image", image, self.out);
        }
        let host = image.split(['/', ':']).next().unwrap_or_default();
        if matches_any(vendors::DATABASE_PROXIES, image) {
            self.out
                .add(found::SERVICE, format!("database proxy {image}"));
        } else if addresses::host_advice(host).is_some()
            && !matches_any(vendors::PUBLIC_IMAGES, image)
        {
            self.out.add(found::IMAGE, format!("image {image}"));
        }
    }

    fn scan_affinity(&mut self, value: &Value) {
        let (key, operator) = (text(&value["key"]), text(&value["operator"]));
        let is_tied = match operator {
            // A node without the label satisfies these operators.
            "" | "NotIn" | "DoesNotExist" => false,
            "Exists" => is_vendor_name(key) || key == "agentpool",
            _ => is_tied_label(key) || (key == "metadata.name" && !self.is_daemon),
        };
        if is_tied {
            let values: Vec<&str> = items(&value["values"]).map(text).collect();
            let detail = format!("nodeAffinity {key} {operator} {}", values.join(","));
            self.out.add(found::PLACEMENT, detail.trim_end().to_owned());
        }
        for inner in items(value).chain(entries(value).map(|it| it.1)) {
            self.scan_affinity(inner);
        }
    }

    fn check_volume(&mut self, volume: &Value) {
        let is_tied = match (
            volume["hostPath"]["path"].as_str(),
            volume["csi"]["driver"].as_str(),
        ) {
            (Some(path), _) => !self.is_daemon && !matches_any(vendors::SYSTEM_PATHS, path),
            (_, Some(driver)) => is_vendor_name(driver),
            _ => true,
        };
        if let Some(source) = volume_source(volume).filter(|_| is_tied) {
            self.out.add(
                found::DATA,
                format!("volume {} on {source}", text(&volume["name"])),
            );
        }
    }
}

/// Describes where a volume's data is stored: its CSI driver, or its type with its server and path.
pub(super) fn volume_source(volume: &Value) -> Option<String> {
    let (kind, source) = entries(volume)
        .find(|it| it.1.is_object() && matches_any(vendors::VOLUME_SOURCES, it.0))?;
    let mut parts = vec![source["driver"].as_str().unwrap_or(kind)];
    parts.extend(source["server"].as_str());
    parts.extend(source["path"].as_str());
    Some(parts.join(" "))
}
