//! Chooses the adapter for a provider instance, and finds its credentials.
//!
//! The vendor-specific parts are in the `ACCESS` constant of each vendor's module.

use crate::access::VendorAccess;
use crate::{
    LibvirtAdapter, aws, azure, cloudrift, digitalocean, exoscale, google, hetzner, oci, openstack,
    verda,
};
use quorate_adapter_contract::{PreflightProblem, ProviderAdapter, ProviderInstance, Secret};
use quorate_manifest::manifest::{Provider, ProviderKind};
use quorate_model::resource::Resource;
use quorate_vendor_http::aws::profile_credentials;
use quorate_vendor_http::{UserEnvironment, cloudflare};
use std::sync::Arc;

const LIBVIRT: VendorAccess = VendorAccess {
    open: |instance, _| Ok(Arc::new(LibvirtAdapter::new(instance))),
    offline_problems: |instance, desired| {
        LibvirtAdapter::new(instance.clone()).offline_problems(desired)
    },
    ..VendorAccess::NONE
};

/// Cloudflare only provides DNS, and its adapter is in another crate.
const CLOUDFLARE: VendorAccess = VendorAccess {
    credentials: |configured, user| Ok(cloudflare::token(configured, user)),
    ..VendorAccess::NONE
};

fn access(kind: ProviderKind) -> VendorAccess {
    match kind {
        ProviderKind::Hetzner => hetzner::ACCESS,
        ProviderKind::Digitalocean => digitalocean::ACCESS,
        ProviderKind::Libvirt => LIBVIRT,
        ProviderKind::Aws => aws::ACCESS,
        ProviderKind::Gcp => google::ACCESS,
        ProviderKind::Azure => azure::ACCESS,
        ProviderKind::Openstack | ProviderKind::Ovh => openstack::ACCESS,
        ProviderKind::Cloudflare => CLOUDFLARE,
        ProviderKind::Oci => oci::ACCESS,
        ProviderKind::Exoscale => exoscale::ACCESS,
        ProviderKind::Cloudrift => cloudrift::ACCESS,
        ProviderKind::Verda => verda::ACCESS,
        ProviderKind::Static | ProviderKind::Rfc2136 | ProviderKind::Builtin => VendorAccess::NONE,
    }
}

/// Opens the adapter for a provider instance. `endpoint` comes from outside the manifest, for example from
/// HCLOUD_ENDPOINT; the manifest's endpoint takes precedence.
///
/// # Errors
/// The provider's type creates no machines, its credentials are missing, or its endpoint is not a URL.
pub fn open(
    instance: ProviderInstance,
    endpoint: Option<String>,
) -> Result<Arc<dyn ProviderAdapter>, PreflightProblem> {
    (access(instance.provider.kind).open)(instance, endpoint)
}

/// Returns the preflight problems that do not depend on the account. Sends no request.
#[must_use]
pub fn offline_problems(
    instance: &ProviderInstance,
    desired: &[Arc<Resource>],
) -> Vec<PreflightProblem> {
    (access(instance.provider.kind).offline_problems)(instance, desired)
}

/// Returns a provider's credentials. `configured` is the secret that the manifest refers to. If it is `None`, the
/// credentials are looked up as the vendor's own tools would look them up.
///
/// # Errors
/// The credentials are incomplete.
pub fn credentials(
    provider: &Provider,
    configured: Option<String>,
    user: &UserEnvironment,
) -> Result<Option<Secret>, PreflightProblem> {
    let found = match (provider.kind, &provider.profile, &configured) {
        (ProviderKind::Aws, Some(profile), None) => profile_credentials(profile, user).map(Some),
        _ => (access(provider.kind).credentials)(configured, user),
    };
    match found {
        Ok(text) => Ok(text.map(|text| Secret::new(text.trim()))),
        Err(problem) => Err(PreflightProblem {
            what: format!("provider {}: {}", provider.name, problem.what),
            fix: problem.fix,
        }),
    }
}

/// Returns the URL of a provider's API, if the user's environment sets one.
#[must_use]
pub fn endpoint(kind: ProviderKind, user: &UserEnvironment) -> Option<String> {
    user.first_var(access(kind).endpoint_variables)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn instance(kind: &str, secret: Option<&str>, endpoint: Option<&str>) -> ProviderInstance {
        let mut provider = json!({"name": "a", "type": kind});
        if let Some(endpoint) = endpoint {
            provider["endpoint"] = json!(endpoint);
        }
        let provider = serde_json::from_value(provider).unwrap();
        ProviderInstance::new("shop", 1, provider, secret.map(Secret::new))
    }

    fn open_error(instance: ProviderInstance, endpoint: Option<&str>) -> PreflightProblem {
        match open(instance, endpoint.map(str::to_owned)) {
            Ok(_) => panic!("it is to be refused"),
            Err(problem) => problem,
        }
    }

    #[test]
    fn every_cloud_asks_for_credentials_and_other_types_create_no_machines() {
        for kind in ProviderKind::ALL {
            let opened = open(instance(&kind.to_string(), None, None), None);
            assert_eq!(opened.is_ok(), kind == ProviderKind::Libvirt, "{kind}");
            let has_none = opened.is_err_and(|it| it.what.contains("do not create machines"));
            assert_eq!(
                has_none,
                kind == ProviderKind::Static || !kind.has_machines(),
                "{kind}"
            );
        }
    }

    #[test]
    fn credentials_of_the_manifest_come_before_those_of_the_environment() {
        let set = [
            ("DIGITALOCEAN_ACCESS_TOKEN", "second"),
            ("DIGITALOCEAN_TOKEN", " first\n"),
            ("CLOUDFLARE_API_TOKEN", "third"),
            ("HCLOUD_ENDPOINT", "http://127.0.0.1:1"),
        ];
        let user = UserEnvironment::from_variables(&set);
        let lookup = |kind: &str, configured: Option<&str>| {
            let provider = instance(kind, None, None).provider;
            credentials(&provider, configured.map(str::to_owned), &user).unwrap()
        };
        assert_eq!(lookup("digitalocean", None), Some(Secret::new("first")));
        assert_eq!(
            lookup("digitalocean", Some("own")),
            Some(Secret::new("own"))
        );
        assert_eq!(lookup("hetzner", None), None);
        assert_eq!(lookup("cloudflare", None), Some(Secret::new("third")));
        let found = endpoint(ProviderKind::Hetzner, &user);
        assert_eq!(found.as_deref(), Some("http://127.0.0.1:1"));
        assert_eq!(endpoint(ProviderKind::Digitalocean, &user), None);
    }

    #[test]
    fn credentials_of_a_provider_with_a_profile_are_not_those_of_the_environment() {
        let keys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
        let user = UserEnvironment::from_variables(&keys.map(|name| (name, "t")));
        let mut provider = instance("aws", None, None).provider;
        assert!(credentials(&provider, None, &user).unwrap().is_some());
        provider.profile = Some("dns".to_owned());
        let problem = credentials(&provider, None, &user).unwrap_err();
        assert!(problem.what.contains("profile `dns`"), "{problem:?}");
    }

    #[test]
    fn open_refuses_a_missing_token_and_an_unencrypted_endpoint() {
        let missing = open_error(instance("hetzner", None, None), None);
        assert!(missing.fix.contains("HCLOUD_TOKEN"), "{missing:?}");
        let blank = open_error(instance("hetzner", Some(" \n"), None), None);
        assert_eq!(blank, missing);
        let broken = open_error(instance("hetzner", Some("hunter2\u{1}"), None), None);
        assert!(!format!("{broken:?}").contains("hunter2"), "{broken:?}");
        let wrong = [
            "http://api.example/v1",
            "http://127.example/v1",
            "ftp://[::1]",
            "nonsense",
        ];
        for wrong in wrong {
            let problem = open_error(instance("hetzner", Some("t"), None), Some(wrong));
            assert!(problem.what.contains(wrong), "{problem:?}");
        }
        // The manifest's endpoint takes precedence.
        let own = instance("hetzner", Some("t"), Some("http://127.0.0.1:9/v1"));
        assert!(open(own, Some("nonsense".to_owned())).is_ok());
    }
}
