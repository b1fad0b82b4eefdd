//! Finds the parts of a valid manifest that the adapters would reject, for `quorate check`.
//!
//! This module has no rules of its own: it calls the validation of the adapters that `apply` uses. It reads no file and
//! makes no request. The findings are warnings, because such a manifest can still be simulated.

use quorate_adapter_contract::{PreflightProblem, ProviderInstance};
use quorate_backup::Recipients;
use quorate_bucket::BucketUrl;
use quorate_dns::builtin::Builtin;
use quorate_dns::hosted;
use quorate_dns::rfc2136::Rfc2136;
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::{Kubernetes, Manifest, Provider, ProviderKind};
use quorate_model::graph::Desired;
use quorate_model::resource::{Kind, Resource};
use quorate_model::topology::{Topology, TopologyInputs};
use quorate_vendor_http::http::check_endpoint;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns a warning for each part of a valid manifest that cannot be applied with any account.
pub fn findings(manifest: &Manifest) -> Vec<Finding> {
    let spec = Path::root().field("spec");
    let kubernetes = manifest.spec.kubernetes.iter();
    let mut warnings = Vec::from_iter(
        kubernetes.flat_map(|it| kubernetes_findings(it, &spec.field("kubernetes"))),
    );
    let desired = match Topology::resolve(&Arc::new(manifest.clone()), &TopologyInputs::default()) {
        Ok(topology) => Desired::of(Arc::new(topology)),
        Err(error) => {
            warnings.push(warning(
                &spec.field("mesh"),
                &error,
                "enlarge `spec.mesh.cidr`",
            ));
            return warnings;
        }
    };
    for (index, provider) in manifest.spec.providers.iter().enumerate() {
        let resources = desired
            .resources()
            .filter(|it| it.spec.kind().at_provider() && *it.provider == *provider.name);
        let path = spec.field("providers").index(index);
        for problem in provider_problems(manifest, provider, resources.cloned().collect()) {
            warnings.push(warning(&path, &problem.what, &problem.fix));
        }
    }
    warnings
}

fn warning(path: &Path, message: &dyn ToString, fix: &str) -> Finding {
    Finding::warning("cannot-be-applied", path, message.to_string())
        .why("you can simulate this manifest, but Quorate refuses this part for a real cluster")
        .fix(fix)
}

fn kubernetes_findings(kubernetes: &Kubernetes, path: &Path) -> Vec<Finding> {
    let mut warnings = Vec::new();
    if quorate_cluster::addons::is_network_manifest_missing(kubernetes) {
        warnings.push(warning(
            &path.field("cni"),
            &"Cilium, the default network plugin, cannot be installed without `cni.manifest`",
            "for a new cluster, write `cni: { name: flannel }`; to use Cilium, save the output of `helm template` \
             and specify that file in `cni.manifest`",
        ));
    }
    if let Some(backup) = &kubernetes.etcd.backup {
        let path = path.field("etcd").field("backup");
        if let Err(error) = BucketUrl::parse(&backup.to) {
            warnings.push(warning(&path.field("to"), &error, "correct the URL"));
        }
        if let Err(error) = Recipients::parse(&backup.recipients) {
            warnings.push(warning(
                &path.field("recipients"),
                &error,
                "copy the public key that `age-keygen -y` prints",
            ));
        }
    }
    warnings
}

fn provider_problems(
    manifest: &Manifest,
    provider: &Provider,
    mut resources: Vec<Arc<Resource>>,
) -> Vec<PreflightProblem> {
    let instance = ProviderInstance::new(&manifest.metadata.name, 0, provider.clone(), None);
    let mut problems = Vec::from_iter(match provider.kind {
        ProviderKind::Static | ProviderKind::Libvirt => None,
        ProviderKind::Builtin => Builtin::new(instance.clone(), BTreeMap::new()).err(),
        ProviderKind::Rfc2136 => Rfc2136::new(instance.clone(), &[]).err(),
        _ => provider
            .endpoint
            .as_ref()
            .and_then(|it| check_endpoint(it).err()),
    });
    if hosted::is_supported(provider.kind) {
        let records = resources.extract_if(.., |it| it.spec.kind() == Kind::RecordSet);
        problems.extend(records.filter_map(|it| hosted::name_problem(&it)));
    }
    problems.extend(quorate_providers::offline_problems(&instance, &resources));
    problems
}
