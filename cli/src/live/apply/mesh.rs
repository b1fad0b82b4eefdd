//! The warnings about the mesh that follow the summary of an apply.

use crate::live::status::mesh;
use quorate_manifest::text::plain;
use quorate_operations::mesh_health::MeshStatus;
use std::fmt::Write as _;

/// A line for each machine with problems, and how to solve them.
pub(super) fn warnings(views: &[MeshStatus], port: u16) -> String {
    let mut out = String::new();
    for view in views.iter().filter(|view| !view.trouble.is_empty()) {
        let (count, machine) = (view.trouble.len(), plain(view.machine.as_str()));
        let first = plain(&view.trouble[0]);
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
            well: 1,
            trouble: trouble.iter().map(|&text| text.to_owned()).collect(),
            rtt_ms: None,
            handshake_s: None,
        };
        let well = view("shop/w/1", &[]);
        let lame = view("shop/w/2", &["shop/w/3: large packets are lost"]);
        let cut = view("shop/w/3", &["shop/w/1: no packet", "shop/w/2: no packet"]);
        assert_eq!(warnings(std::slice::from_ref(&well), 51_820), "");
        let text = warnings(&[well, lame, cut], 51_820);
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
