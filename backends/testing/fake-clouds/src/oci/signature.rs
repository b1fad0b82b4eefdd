//! Verifies request signatures. The account has one API key, whose private key is published in this repository.

use crate::account::FakeAccount;
use crate::wire::VendorRequest;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::fmt::rfc2822::DateTimeParser;
use quorate_manifest::time::Time;
use ring::digest::{SHA256, digest};
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, RsaKeyPair, UnparsedPublicKey};
use std::sync::LazyLock;

/// Returns the private key as a single line of base64.
pub(super) fn private_key() -> String {
    let lines = include_str!("../../../support/src/rsa_key.pem").lines();
    lines.filter(|line| !line.starts_with('-')).collect()
}

static KEY: LazyLock<RsaKeyPair> = LazyLock::new(|| {
    let der = STANDARD.decode(private_key()).expect("the key is base64");
    RsaKeyPair::from_pkcs8(&der).expect("the key is valid")
});

/// Returns the key fingerprint or the session token of a correctly signed request. An account without a configured
/// token accepts any key.
pub(super) fn token(account: &FakeAccount, now: Time, request: &VendorRequest) -> Option<String> {
    let header = |name: &str| request.headers.get(name);
    let params = header("authorization")?.strip_prefix("Signature ")?;
    let field = |name: &str| {
        let mut fields = params.split(',').filter_map(|it| it.split_once('='));
        Some(fields.find(|it| it.0 == name)?.1.trim_matches('"'))
    };
    let signed_names: Vec<&str> = field("headers")?.split(' ').collect();
    let mut required = vec!["date", "(request-target)", "host"];
    if matches!(request.method.as_str(), "POST" | "PUT" | "PATCH") {
        required.extend(["content-length", "content-type", "x-content-sha256"]);
        let hash = STANDARD.encode(digest(&SHA256, &request.body));
        header("x-content-sha256").filter(|given| **given == hash)?;
    }
    let target = format!("{} {}", request.method.to_lowercase(), header(":path")?);
    let lines = signed_names.iter().map(|name| match *name {
        "(request-target)" => Some(format!("{name}: {target}")),
        _ => Some(format!("{name}: {}", header(name)?)),
    });
    let message = lines.collect::<Option<Vec<_>>>()?.join("\n");
    let signature = STANDARD.decode(field("signature")?).ok()?;
    let key = UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, KEY.public());
    // The simulated clock may skip ahead of real time, so any date during the account's lifetime is accepted.
    let date = DateTimeParser::new()
        .parse_timestamp(header("date")?)
        .ok()?;
    let [first, last] = [Time::ZERO, now].map(|at| account.calendar.unix_seconds(at) as i64);
    let is_valid = field("algorithm")? == "rsa-sha256"
        && required.iter().all(|name| signed_names.contains(name))
        && (first - 300..last + 300).contains(&date.as_second())
        && (account.token.is_none() || key.verify(message.as_bytes(), &signature).is_ok());
    let key_id = field("keyId")?;
    let token = key_id.strip_prefix("ST$").or(key_id.split('/').nth(2))?;
    is_valid.then(|| token.to_owned())
}
