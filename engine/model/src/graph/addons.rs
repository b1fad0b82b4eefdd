//! Add-ons. The built-in ones are independent of each other. Each of the user's needs all that precede it.

use super::builder::GraphBuilder;
use super::builtin;
use crate::random::hash_name;
use crate::resource::{AddonSpec, ResourceId, ResourceSpec};
use quorate_manifest::manifest::{Addon, Builtin, Manifest};

impl GraphBuilder<'_> {
    pub(super) fn addons(&mut self) {
        let topology = self.topology;
        let manifest = &*topology.manifest;
        let builtins = manifest.spec.builtins();
        let builtins = builtins.map(|addon| builtin_spec(manifest, addon));
        let mut earlier = Vec::new();
        for spec in builtins.chain(manifest.spec.addons.iter().map(user_spec)) {
            let id = ResourceId::addon(&manifest.metadata.name, &spec.name);
            // Validation reports a name that is used twice.
            if earlier.contains(&id) {
                continue;
            }
            let needs: Vec<_> = earlier.iter().filter(|_| spec.builtin.is_none()).collect();
            self.add(&id, "", ResourceSpec::Addon(spec), &needs);
            earlier.push(id);
        }
    }
}

fn builtin_spec(manifest: &Manifest, addon: Builtin) -> AddonSpec {
    AddonSpec {
        name: addon.name().to_owned(),
        builtin: Some(addon),
        summary: builtin::release(manifest, addon),
        digest: digest(&builtin::inputs(manifest, addon)),
        objects: Vec::new(),
    }
}

fn user_spec(addon: &Addon) -> AddonSpec {
    AddonSpec {
        name: addon.name.clone(),
        builtin: None,
        summary: addon.source(),
        digest: digest(&addon.identity()),
        objects: addon.objects.clone(),
    }
}

fn digest(content: &str) -> String {
    format!("{:016x}", hash_name(content))
}
