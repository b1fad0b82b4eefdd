//! Validates the machines' HTTP proxy: its address must work in the programs that use it, and contain no credentials.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::Finding;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let (egress, path) = (&view.spec.egress, view.spec_path("egress"));
    if let Some(proxy) = &egress.proxy {
        let path = path.field("proxy");
        if proxy.contains('@') {
            let message = "the proxy URL contains credentials";
            found.push(
                Finding::error("proxy-malformed", &path, message)
                    .why("a manifest must not contain credentials")
                    .fix(
                        "remove the credentials, and configure the proxy to accept the machines' \
                         addresses",
                    ),
            );
        } else if !is_proxy_address(proxy) {
            let message = format!("`{proxy}` is not the address of an HTTP proxy");
            found.push(
                Finding::error("proxy-malformed", &path, message)
                    .why("machines could not download anything")
                    .fix("write scheme, host and port, like `http://proxy.example.com:3128`"),
            );
        }
    }
    for (path, name) in with_paths(path.field("noProxy"), &egress.no_proxy) {
        if !is_made_of(name, ".-_:/") {
            let message = format!("`{name}` is not a single hostname or address");
            found.push(
                Finding::error("proxy-malformed", &path, message)
                    .why("apt, curl and containerd interpret patterns and lists differently")
                    .fix("write one hostname in each entry, or `.example.com` for a whole domain"),
            );
        }
    }
}

fn is_proxy_address(text: &str) -> bool {
    let rest = text.strip_prefix("http://");
    let rest = rest.or_else(|| text.strip_prefix("https://"));
    rest.is_some_and(|rest| is_made_of(rest.trim_end_matches('/'), ".-_:[]"))
}

/// Whether `text` is not empty and has only letters, digits and the characters of `symbols`.
pub(super) fn is_made_of(text: &str, symbols: &str) -> bool {
    let allowed = |c: char| c.is_ascii_alphanumeric() || symbols.contains(c);
    !text.is_empty() && text.chars().all(allowed)
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::json;

    pub(crate) fn cases() -> Vec<RuleCase> {
        let (at, proxy) = ("egress", "http://proxy.example.com:3128/");
        let wrong = |egress| case("proxy-malformed", at, egress).with_error();
        vec![
            wrong(json!({"proxy": "proxy.example.com:3128"})),
            wrong(json!({"proxy": "http://ana:secret@proxy.example.com"})),
            wrong(json!({"proxy": "http://proxy\"\nExecStart=x"})),
            wrong(json!({"proxy": proxy, "noProxy": ["a.example.com, b.example.com"]})),
            wrong(json!({"proxy": proxy, "noProxy": ["*.example.com"]})),
            RuleCase::clean(at, json!({"proxy": proxy, "noProxy": [".example.com"]})),
        ]
    }

    #[test]
    fn egress_rules_report_their_codes() {
        assert_codes(cases());
    }
}
