//! Writes a translated manifest as a file, with a comment for each difference from Claudie.

use crate::Claudie;
use quorate_manifest::diagnostic::{Diagnostic, Path};
use quorate_manifest::document::shortest;
use quorate_manifest::manifest::{Builtin, Cluster, ForeignFormat as _, Loaded, ProviderKind};
use quorate_manifest::text::plain;
use quorate_manifest::yaml::{self, document_text};

const WIDTH: usize = 100;

const HEADER: &str = "Converted from a Claudie InputManifest. The comments describe the differences \
     from Claudie. Quorate repairs and scales the cluster only while `quorate run` is running.";

/// Returns the text of an equivalent manifest in Quorate's format. Returns `None` if the input is not an
/// `InputManifest`, or has errors.
#[must_use]
pub fn converted(loaded: &Loaded) -> Option<String> {
    let is_claudie = loaded.format == Some(Claudie.api_version());
    let manifest = loaded.manifest.as_ref().filter(|_| is_claudie)?;
    let text = document_text(&shortest(manifest));
    let mut out = wrap_comment(HEADER, "# ", "# ");
    for Diagnostic { finding, span } in &loaded.diagnostics {
        let item = format!("Line {} of the original: {}.", span.line, finding.message);
        out += &wrap_comment(&item, "# - ", "#   ");
    }
    let root = yaml::parse(text.as_bytes()).documents.into_iter().next()?;
    let line_of = |field: &str| root.locate(&Path::root().field("spec").field(field)).line;
    let comments: Vec<_> = differences(&manifest.spec)
        .map(|(field, it)| (line_of(field), it))
        .collect();
    for (line_number, line) in (1..).zip(text.split_inclusive('\n')) {
        for (_, difference) in comments.iter().filter(|it| it.0 == line_number) {
            out += &wrap_comment(difference, "  # ", "  # ");
        }
        out += line;
    }
    Some(out)
}

/// Returns the differences from Claudie that apply to a cluster, each after the field of `spec` that it concerns.
fn differences(spec: &Cluster) -> impl Iterator<Item = (&'static str, &'static str)> {
    let has_provider = |kind| spec.providers.iter().any(|it| it.kind == kind);
    let all = [
        (
            spec.has_builtin(Builtin::NetworkPolicy),
            "kubernetes",
            "Claudie installs Cilium. Here, the mesh routes pod traffic, kube-proxy serves Services, \
             and kube-router enforces NetworkPolicies. Cilium's own policies and Hubble are not available.",
        ),
        (
            true,
            "providers",
            "Each `secret` is read from the YAML files in this directory, or from the source in \
             QUORATE_SECRETS or QUORATE_SECRETS_CONTEXT. You can replace it with `env` or `file`.",
        ),
        (
            has_provider(ProviderKind::Ovh),
            "providers",
            "OVHcloud needs an OpenStack application credential, and cannot host the DNS zone.",
        ),
        (
            has_provider(ProviderKind::Hetzner) && spec.egress.proxy.is_none(),
            "providers",
            "Machines download directly. If a registry blocks a Hetzner address, set `egress.proxy`.",
        ),
        (
            spec.node_pools.iter().any(|it| it.hosts.is_empty()),
            "nodePools",
            "Claudie generates SSH keys. Quorate uses your SSH agent or ~/.ssh, unless you set \
             `ssh.credentials`. Each use of a dynamic pool is a separate pool here.",
        ),
        (
            has_provider(ProviderKind::Static),
            "nodePools",
            "A host is identified by its position. Before you remove one, set `number` on those after it.",
        ),
        (
            true,
            "mesh",
            "The MTU is calculated from the providers' networks. Claudie uses 1380.",
        ),
        (
            !spec.load_balancers.is_empty(),
            "loadBalancers",
            "Load balancers run HAProxy instead of Envoy.",
        ),
        (
            !spec.dns.is_empty(),
            "dns",
            "Every name has health checks. Without `byProvider`, `quorate run` performs them.",
        ),
        (
            spec.storage.is_some(),
            "storage",
            "The StorageClasses keep Claudie's names, but they use ext4 instead of XFS, and create \
             a volume only after its pod is scheduled.",
        ),
        (
            spec.egress.proxy.is_some(),
            "egress",
            "The proxy is used only for packages and container images.",
        ),
    ];
    all.into_iter().filter(|it| it.0).map(|it| (it.1, it.2))
}

/// Wraps `text` into lines. The first line starts with `bullet`, and the others with `indent`.
fn wrap_comment(text: &str, bullet: &str, indent: &str) -> String {
    let (mut out, mut line) = (String::new(), bullet.to_owned());
    for word in plain(text).split_whitespace() {
        if line.len() + word.len() > WIDTH {
            out = out + line.trim_end() + "\n";
            indent.clone_into(&mut line);
        }
        line = line + word + " ";
    }
    out + line.trim_end() + "\n"
}
