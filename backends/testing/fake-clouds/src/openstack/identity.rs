//! Keystone: tokens for a password or an application credential, and the service catalog.

use super::FakeOpenStack;
use super::catalog::REGION;
use super::ids::uuid;
use crate::account::VendorContext;
use crate::wire::{VendorRefusal, VendorRequest, VendorResponse, VendorResult};
use quorate_manifest::time::Span;
use quorate_model::random::hash_name;
use serde_json::{Value, json};

const TOKEN_LIFETIME: Span = Span::from_secs(24 * 3_600);

/// The types and versions of the services. The URLs of Neutron and Glance have no version.
const SERVICES: [(&str, &str); 4] = [
    ("identity", "/v3"),
    ("compute", "/v2.1"),
    ("network", ""),
    ("image", ""),
];

/// Returns the secret in a token request.
fn secret(body: &Value) -> Option<&str> {
    let identity = &body["auth"]["identity"];
    let secret = match identity["methods"][0].as_str()? {
        "password" => &identity["password"]["user"]["password"],
        "application_credential" => &identity["application_credential"]["secret"],
        _ => return None,
    };
    secret.as_str()
}

impl FakeOpenStack {
    /// Returns the password with which a request's token was obtained or, for a token request, the password in its
    /// body.
    pub(super) fn password(&self, request: &VendorRequest) -> Option<String> {
        if let Some(token) = request.headers.get("x-auth-token") {
            // An unknown token is refused like a wrong password.
            return Some(self.tokens.get(token).cloned().unwrap_or(token.clone()));
        }
        let body: Value = serde_json::from_slice(&request.body).ok()?;
        secret(&body).map(str::to_owned)
    }

    pub(super) fn route_identity(
        &mut self,
        context: &VendorContext<'_>,
        method: &str,
        parts: &[&str],
    ) -> VendorResult<VendorResponse> {
        let host = context.request.headers.get("host");
        let service_catalog = service_catalog(host.map_or("localhost", String::as_str));
        match (method, parts) {
            ("POST", ["auth", "tokens"]) => {
                let password = self.password(context.request).unwrap_or_default();
                let token = format!("gAAAAAB{:016x}", hash_name(&password));
                self.tokens.insert(token.clone(), password);
                let calendar = self.account.calendar;
                let body = json!({"token": {
                    "methods": ["password"],
                    "issued_at": calendar.timestamp(context.now),
                    "expires_at": calendar.timestamp(context.now + TOKEN_LIFETIME),
                    "project": {"id": uuid(1), "name": "quorate"},
                    "catalog": service_catalog,
                }});
                let mut response = VendorResponse::new(201, body);
                response.headers.push(("x-subject-token", token));
                Ok(response)
            }
            ("GET", ["auth", "catalog"]) => {
                let body = json!({"catalog": service_catalog, "links": {}});
                Ok(VendorResponse::new(200, body))
            }
            (_, _) => Err(VendorRefusal::new(404, "Not Found")),
        }
    }
}

fn service_catalog(host: &str) -> Value {
    let services = SERVICES.map(|(service, version)| {
        let endpoints = ["public", "internal", "admin"].map(|interface| {
            json!({
                "interface": interface,
                "region": REGION,
                "region_id": REGION,
                "url": format!("http://{host}/{service}{version}"),
            })
        });
        json!({"type": service, "name": service, "endpoints": endpoints})
    });
    json!(services)
}
