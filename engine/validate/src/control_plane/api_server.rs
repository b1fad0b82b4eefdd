//! Validates the fields that only the API server has: audit, encryption and authentication.

use super::arguments::argument_path;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{ApiServer, Kubernetes, Oidc};

pub(super) fn validate(kubernetes: &Kubernetes, path: &Path, found: &mut Vec<Finding>) {
    let server = &kubernetes.api_server;
    check_arguments(server, path, found);
    if let Some(oidc) = &server.oidc {
        check_oidc(oidc, &path.field("oidc"), found);
    }
    check_audit_rules(server, path, found);
    let is_too_old = kubernetes.minor().is_some_and(|minor| minor < 34);
    if is_too_old && server.encryption.is_some() {
        let message = format!(
            "Kubernetes {} cannot rotate encryption keys safely",
            kubernetes.version
        );
        found.push(
            Finding::error("encryption-too-old", &path.field("encryption"), message)
                .why("API servers report which keys they use only in 1.34 and later")
                .fix("upgrade Kubernetes first, and then add `encryption`"),
        );
    }
}

/// Reports arguments that a dedicated field also sets, and anonymous authentication that is turned off.
fn check_arguments(server: &ApiServer, path: &Path, found: &mut Vec<Finding>) {
    let set_by_fields = server.arguments_of_fields();
    for (at, (name, value)) in server.extra_args.pairs().into_iter().enumerate() {
        let arg_path = argument_path(&server.extra_args, at, name, path);
        if set_by_fields.contains(&name) {
            let field = match name.split('-').next() {
                Some("audit") => "audit",
                Some("encryption") => "encryption",
                Some("oidc") => "oidc",
                _ => "podSecurity",
            };
            let message = format!("`{name}` is set twice: here and by `{field}`");
            found.push(
                Finding::error("argument-twice", &arg_path, message)
                    .why("the API server would get only one of them")
                    .fix(format!(
                        "remove it, or remove `{field}` and set all its arguments here"
                    )),
            );
        }
        if name == "anonymous-auth" && value == "false" {
            let message =
                "health checks of the API server would fail without anonymous authentication";
            found.push(
                Finding::error("anonymous-auth-off", &arg_path, message)
                    .why(
                        "kubelets and load balancers request `/livez` and `/readyz` without \
                         credentials, and joining nodes read `cluster-info` in the same way",
                    )
                    .fix(
                        "remove it: anonymous users can access little else, and \
                         `authentication-config` can limit them to these paths",
                    ),
            );
        }
    }
}

fn check_audit_rules(server: &ApiServer, path: &Path, found: &mut Vec<Finding>) {
    let rules = server.audit.iter().flat_map(|audit| &audit.rules);
    for (at, rule) in rules.enumerate() {
        if rule.get("level").is_none_or(|level| !level.is_string()) {
            let path = path.field("audit").field("rules").index(at);
            found.push(
                Finding::error("audit-rule-without-level", &path, "the rule has no `level`")
                    .why("the API server would not start")
                    .fix("add `level:` and `None`, `Metadata`, `Request` or `RequestResponse`"),
            );
        }
    }
}

fn check_oidc(oidc: &Oidc, path: &Path, found: &mut Vec<Finding>) {
    if !oidc.issuer_url.starts_with("https://") {
        let message = format!("`{}` does not begin with `https://`", oidc.issuer_url);
        found.push(
            Finding::error("oidc-without-https", &path.field("issuerUrl"), message)
                .why("the API server would not start")
                .fix("write the issuer URL as it appears in the provider's tokens"),
        );
    }
    let ca = oidc.ca.as_deref();
    if ca.is_some_and(|ca| !ca.contains("-----BEGIN CERTIFICATE-----")) {
        let message = "this is not a certificate in PEM format";
        found.push(
            Finding::error("oidc-ca-form", &path.field("ca"), message)
                .why("the API server would not start")
                .fix("write `ca: |`, and below it the text of the file with all its lines"),
        );
    }
}
