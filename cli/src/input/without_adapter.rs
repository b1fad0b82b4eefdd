//! The notice that a manifest has providers which this version can only plan and simulate.
//!
//! No rule of validation: such a manifest is good, and scenarios and reports need no adapter.

use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Manifest, ProviderKind};

/// None if the whole cluster can be built.
pub(super) fn notice(manifest: &Manifest) -> Option<Finding> {
    let without: Vec<_> = manifest.spec.providers_without_adapter().collect();
    if without.is_empty() {
        return None;
    }
    let path = Path::root().field("spec").field("providers");
    let message = format!(
        "this version can only plan and simulate these providers: {}",
        without.join(", ")
    );
    let with = ProviderKind::WITH_ADAPTER.map(|kind| kind.to_string());
    let notice = Finding::note("provider-without-adapter", &path, message)
        .why("there is no adapter to their APIs yet, so `quorate apply` refuses them")
        .fix(format!(
            "no change is needed for plans, simulations and reports; to build the cluster, use \
             providers of type {}",
            with.join(", ")
        ));
    Some(notice)
}
