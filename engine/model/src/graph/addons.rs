//! Add-ons. Built-in add-ons are independent of each other; each user add-on depends on all add-ons before it.

use super::builder::GraphBuilder;
use super::builtin;
use crate::random::hash_name;
use crate::resource::{AddonSpec, ResourceId, ResourceSpec};
use quorate_manifest::manifest::{Builtin, Manifest};

impl GraphBuilder<'_> {
    pub(super) fn addons(&mut self) {
        let topology = self.topology;
        let manifest = &*topology.manifest;
        let builtins = manifest.spec.builtins();
        let builtins = builtins.map(|addon| builtin_spec(manifest, addon));
        let mut earlier_addons = Vec::new();
        for spec in builtins.chain(manifest.spec.addons.iter().map(AddonSpec::of)) {
            let id = ResourceId::addon(&manifest.metadata.name, &spec.name);
            // Skip a duplicate name. Validation reports it as an error.
            if earlier_addons.contains(&id) {
                continue;
            }
            let needs: Vec<_> = earlier_addons
                .iter()
                .filter(|_| spec.builtin.is_none())
                .collect();
            self.add(&id, "", ResourceSpec::Addon(spec), &needs);
            earlier_addons.push(id);
        }
    }
}

fn builtin_spec(manifest: &Manifest, addon: Builtin) -> AddonSpec {
    AddonSpec {
        name: addon.name().to_owned(),
        builtin: Some(addon),
        summary: builtin::release(manifest, addon),
        digest: AddonSpec::digest_of(&builtin::inputs(manifest, addon)),
        ..AddonSpec::default()
    }
}

/// Whether an earlier release of Quorate would have recorded this fingerprint for the current content of an add-on.
#[must_use]
pub fn is_legacy_fingerprint(manifest: &Manifest, addon: &str, fingerprint: u64) -> bool {
    let declared = manifest.spec.addons.iter().find(|it| it.name == addon);
    let legacy = declared.and_then(|it| it.legacy_digest.as_deref());
    legacy.is_some_and(|it| hash_name(&AddonSpec::digest_of(it)) == fingerprint)
}
