//! The token for Cloudflare's API.

use crate::UserEnvironment;

/// Returns the API token: `named` from the manifest, or else the one in the environment.
#[must_use]
pub fn token(named: Option<String>, user: &UserEnvironment) -> Option<String> {
    named.or_else(|| user.first(&["CLOUDFLARE_API_TOKEN"]))
}
