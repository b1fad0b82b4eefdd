//! The warnings about the mesh that follow the summary of an apply.

use crate::live::status::mesh;
use quorate_manifest::text::plain;
use quorate_operations::mesh_health::MeshStatus;
use std::fmt::Write as _;

/// Renders a warning for each machine with mesh problems, followed by the remedy.
pub(super) fn warnings(statuses: &[MeshStatus], port: u16) -> String {
    let mut out = String::new();
    for status in statuses.iter().filter(|status| !status.trouble.is_empty()) {
        let (count, machine) = (status.trouble.len(), plain(status.machine.as_str()));
        let first = plain(&status.trouble[0]);
        let more = match count {
            1 => String::new(),
            _ => format!(", and {} more", count - 1),
        };
        let _ = writeln!(out, "warning: the mesh from {machine}: {first}{more}");
    }
    if !out.is_empty() {
        let fix = mesh::fix(port);
        let _ = writeln!(out, "  fix: {fix}; `quorate status` repeats the test");
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_model::resource::ResourceId;

    #[test]
    fn warnings_have_a_line_per_machine_and_one_fix() {
        let view = |name: &str, trouble: &[&str]| MeshStatus {
            machine: ResourceId::new(name),
            healthy_peers: 1,
            trouble: trouble.iter().map(|&text| text.to_owned()).collect(),
            rtt_ms: None,
            handshake_s: None,
        };
        let healthy = view("shop/w/1", &[]);
        let lossy = view("shop/w/2", &["shop/w/3: large packets are lost"]);
        let cut = view("shop/w/3", &["shop/w/1: no packet", "shop/w/2: no packet"]);
        assert_eq!(warnings(std::slice::from_ref(&healthy), 51_820), "");
        let text = warnings(&[healthy, lossy, cut], 51_820);
        let lines: Vec<_> = text.lines().collect();
        assert_eq!(
            lines[..2],
            [
                "warning: the mesh from shop/w/2: shop/w/3: large packets are lost",
                "warning: the mesh from shop/w/3: shop/w/1: no packet, and 1 more",
            ]
        );
        assert_eq!(lines.len(), 3, "{text}");
        assert!(lines[2].contains("fix: allow UDP port 51820"), "{text}");
    }
}
