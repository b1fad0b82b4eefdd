//! Converts the keys of a Secret, as Claudie names them, to the credentials that an adapter reads.

use super::values::{SecretValues, problem};
use quorate_adapter_contract::PreflightProblem;
use quorate_manifest::manifest::ProviderKind;
use quorate_vendor_http::UserEnvironment;
use serde_json::{Map, Value, json};

pub(super) fn login(
    kind: ProviderKind,
    secret: &SecretValues,
    user_env: &UserEnvironment,
) -> Result<String, PreflightProblem> {
    let login = match kind {
        ProviderKind::Static => return ssh_key(secret),
        ProviderKind::Cloudflare => return secret.required("apitoken").map(str::to_owned),
        ProviderKind::Hetzner
        | ProviderKind::Digitalocean
        | ProviderKind::Libvirt
        | ProviderKind::Rfc2136
        | ProviderKind::Builtin => return secret.required("credentials").map(str::to_owned),
        ProviderKind::Aws => json!({
            "AccessKeyId": secret.required("accesskey")?,
            "SecretAccessKey": secret.required("secretkey")?,
        }),
        ProviderKind::Azure => json!({
            "subscriptionId": secret.required("subscriptionid")?,
            "tenantId": secret.required("tenantid")?,
            "clientId": secret.required("clientid")?,
            "clientSecret": secret.required("clientsecret")?,
        }),
        ProviderKind::Gcp => google_key(secret)?,
        ProviderKind::Ovh if secret.optional("applicationcredentialid")?.is_none() => {
            return Err(problem(
                "has no OpenStack credentials, and Quorate uses the OpenStack API of OVHcloud",
                "create them with `openstack application credential create quorate`, and add the \
                 keys `authurl`, `applicationcredentialid` and `applicationcredentialsecret`",
            ));
        }
        ProviderKind::Openstack | ProviderKind::Ovh => json!({"clouds": {"secret": {
            "auth_url": secret.required("authurl")?,
            "application_credential_id": secret.required("applicationcredentialid")?,
            "application_credential_secret": secret.required("applicationcredentialsecret")?,
            "external_network": user_env.first_var(&["OS_EXTERNAL_NETWORK"]).unwrap_or_default(),
        }}}),
        ProviderKind::Oci => {
            let keys = [
                "privatekey",
                "keyfingerprint",
                "tenancyocid",
                "userocid",
                "compartmentocid",
            ];
            copy_keys(secret, &keys, &[])?
        }
        ProviderKind::Exoscale => copy_keys(secret, &["apikey", "apisecret"], &[])?,
        ProviderKind::Verda => copy_keys(secret, &["clientid", "clientsecret"], &["baseurl"])?,
        ProviderKind::Cloudrift => copy_keys(secret, &["token"], &["teamid"])?,
    };
    Ok(login.to_string())
}

/// Returns the private key from `privatekey` (Claudie's format), or from `ssh-privatekey` (`kubernetes.io/ssh-auth`).
pub(super) fn ssh_key(secret: &SecretValues) -> Result<String, PreflightProblem> {
    let key = secret.required("privatekey");
    let key = key.or_else(|missing| secret.optional("ssh-privatekey")?.ok_or(missing))?;
    Ok(format!("{key}\n"))
}

/// Returns the service account key with its project replaced by `gcpproject`, because a service account can belong to a
/// different project than the machines.
fn google_key(secret: &SecretValues) -> Result<Value, PreflightProblem> {
    let Ok(mut key) = serde_json::from_str::<Map<String, Value>>(secret.required("credentials")?)
    else {
        let fix = "use the whole key file of the service account";
        return Err(problem("has `credentials` that are not a JSON object", fix));
    };
    key.insert(
        "project_id".to_owned(),
        secret.required("gcpproject")?.into(),
    );
    Ok(key.into())
}

fn copy_keys(
    secret: &SecretValues,
    required: &[&str],
    optional: &[&str],
) -> Result<Value, PreflightProblem> {
    let mut fields = Map::new();
    for &key in required {
        fields.insert(key.to_owned(), secret.required(key)?.into());
    }
    for &key in optional {
        if let Some(value) = secret.optional(key)? {
            fields.insert(key.to_owned(), value.into());
        }
    }
    Ok(fields.into())
}
