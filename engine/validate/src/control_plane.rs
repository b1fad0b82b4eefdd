//! Validates the settings of the API server, controller manager and scheduler: values that would keep a component from
//! starting, and values that other parts of the cluster determine.

mod api_server;
mod arguments;
mod removed;
#[cfg(test)]
pub(crate) mod tests;
mod volumes;

use super::view::ManifestView;
use quorate_manifest::diagnostic::Finding;
use quorate_manifest::manifest::Kubernetes;

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(kubernetes) = &view.spec.kubernetes else {
        return;
    };
    let path = view.spec_path("kubernetes");
    let Kubernetes {
        api_server: server,
        controller_manager: manager,
        scheduler,
        ..
    } = kubernetes;
    for (name, arguments, volumes) in [
        ("apiServer", &server.extra_args, &server.extra_volumes),
        (
            "controllerManager",
            &manager.extra_args,
            &manager.extra_volumes,
        ),
        ("scheduler", &scheduler.extra_args, &scheduler.extra_volumes),
    ] {
        let path = path.field(name);
        arguments::validate(kubernetes.minor(), name, arguments, &path, found);
        volumes::validate(volumes, &path.field("extraVolumes"), found);
    }
    arguments::check_dns_domain(kubernetes, &path, found);
    api_server::validate(kubernetes, &path.field("apiServer"), found);
}
