//! The token for Cloudflare's API.

use crate::UserEnvironment;

/// Returns the API token: `configured` from the manifest, or else the one in the environment.
#[must_use]
pub fn token(configured: Option<String>, user: &UserEnvironment) -> Option<String> {
    configured.or_else(|| user.first_var(&["CLOUDFLARE_API_TOKEN"]))
}
