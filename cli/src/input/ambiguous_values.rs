//! Finds the unquoted values of add-ons that Helm and kubectl would read differently, such as `no` and `0644`.

use super::addon_files::addon_path;
use quorate_manifest::diagnostic::{Finding, Path as Place, Severity};
use quorate_manifest::manifest::{AddonContent, Manifest};
use quorate_manifest::yaml::{self, YamlNode, YamlScalar, YamlStyle, YamlValue, in_yaml_1_1};

/// Reports ambiguous values. An add-on becomes unusable if Helm would read the opposite Boolean or another number.
pub(super) fn check_values(manifest: &mut Manifest, document: Option<&YamlNode>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let written = document.map(written_addons).unwrap_or_default();
    for (at, (addon, node)) in manifest.spec.addons.iter_mut().zip(written).enumerate() {
        let mut found = Vec::new();
        if let Some(values) = node.get("values") {
            check_node(values, &addon_path(at).field("values"), &mut found);
        }
        if let AddonContent::Read(files) = &addon.content {
            found.extend(
                files
                    .objects
                    .iter()
                    .filter_map(|it| check_file(&it.name, &it.bytes, at)),
            );
        }
        if let Some(error) = found.iter().find(|it| it.severity == Severity::Error) {
            addon.content = AddonContent::Unusable(format!("{}; {}", error.message, error.fix));
        }
        findings.extend(found);
    }
    findings
}

/// Returns the entries of `spec.addons` in a document.
pub(super) fn written_addons(document: &YamlNode) -> &[YamlNode] {
    match document
        .get("spec")
        .and_then(|it| Some(&it.get("addons")?.value))
    {
        Some(YamlValue::Sequence(addons)) => addons,
        _ => &[],
    }
}

/// Returns the value of an unquoted scalar in YAML 1.1, which Helm reads, if it differs from YAML 1.2.
fn helm_meaning(node: &YamlNode) -> Option<YamlScalar<'static>> {
    match &node.value {
        YamlValue::Scalar { text, style } if *style == YamlStyle::Plain => in_yaml_1_1(text),
        _ => None,
    }
}

fn check_node(node: &YamlNode, path: &Place, findings: &mut Vec<Finding>) {
    match &node.value {
        YamlValue::Mapping(entries) => {
            for entry in entries {
                check_node(&entry.value, &path.field(&entry.key), findings);
            }
        }
        YamlValue::Sequence(items) => {
            for (at, item) in items.iter().enumerate() {
                check_node(item, &path.index(at), findings);
            }
        }
        YamlValue::Scalar { .. } => findings.extend(check_scalar(node, path)),
    }
}

fn check_scalar(node: &YamlNode, path: &Place) -> Option<Finding> {
    let (severity, in_quorate, in_helm) = match (helm_meaning(node)?, node.scalar()?) {
        (YamlScalar::Bool(false), _) => (
            Severity::Error,
            "a string that templates treat as true",
            "false",
        ),
        (YamlScalar::Bool(true), _) => (Severity::Warning, "a string", "true"),
        (_, YamlScalar::Integer(_)) => (Severity::Error, "a decimal number", "octal"),
        _ => (Severity::Warning, "a string", "a number"),
    };
    let message = format!(
        "`{}` is {in_quorate}, but would be {in_helm} in a values file",
        path.as_str()
    );
    Some(Finding {
        severity,
        ..ambiguous(path, message)
    })
}

/// Finds ambiguous Booleans in a file. An API server rejects them in typed fields, but not in free-form values.
fn check_file(name: &str, bytes: &[u8], addon_index: usize) -> Option<Finding> {
    let documents = yaml::parse(bytes).documents;
    let mut scalars = documents.iter().flat_map(YamlNode::scalars);
    let node = scalars.find(|it| matches!(helm_meaning(it), Some(YamlScalar::Bool(_))))?;
    let message = format!(
        "{name}:{} has a string that kubectl would read as a Boolean",
        node.span.line
    );
    Some(ambiguous(&addon_path(addon_index), message))
}

fn ambiguous(path: &Place, message: String) -> Finding {
    Finding::warning("value-ambiguous", path, message)
        .why("Quorate reads YAML 1.2, while Helm and kubectl read YAML 1.1")
        .fix(
            "write `true`, `false` or a number such as `420` or `0o644`, or put a string in quotes",
        )
}
