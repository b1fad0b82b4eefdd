//! Validates the host directories and files that are mounted into a component.

use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::ExtraVolume;
use std::collections::BTreeSet;

pub(super) fn validate(volumes: &[ExtraVolume], path: &Path, found: &mut Vec<Finding>) {
    let mut names = BTreeSet::new();
    for (at, volume) in volumes.iter().enumerate() {
        let path = path.index(at);
        for (field, value) in [
            ("hostPath", &volume.host_path),
            ("mountPath", &volume.mount_path),
        ] {
            if !value.starts_with('/') {
                let message = format!("`{value}` is not an absolute path");
                found.push(
                    Finding::error("volume-path-relative", &path.field(field), message)
                        .why("the component would not start")
                        .fix("begin it with `/`"),
                );
            }
        }
        if !names.insert(&volume.name) {
            let message = format!("two volumes are called `{}`", volume.name);
            found.push(
                Finding::error("volume-twice", &path.field("name"), message)
                    .why("the component would not start")
                    .fix("give each its own name"),
            );
        }
    }
}
