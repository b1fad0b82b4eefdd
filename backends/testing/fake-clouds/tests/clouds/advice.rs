//! Follows the advice in the messages of the cloud adapters. After each mistake, a user does what the message says,
//! and must then get a machine at the fake cloud. Scripts stand in for the vendors' programs.

mod aws;
mod azure;
mod digitalocean;
mod google;
mod hetzner;
mod mistake;
mod openstack;
mod user;
mod verda;

use serde_json::{from_value, json};
use user::User;

/// The fakes do not model these settings of an account. A fault returns the vendor's code until the user has acted.
#[tokio::test]
async fn advice_on_account_settings_helps() {
    let (aws, google, azure) = (&aws::ACCOUNT, &google::ACCOUNT, &azure::ACCOUNT);
    let cases = [
        (aws, "POST", 403, "UnauthorizedOperation", "the permissions"),
        (aws, "POST", 400, "RequestExpired", "machine's clock"),
        (google, "GET", 403, "accessNotConfigured", "services enable"),
        (
            google,
            "DELETE",
            400,
            "cannotDeleteProtectedResource",
            "--no-deletion-protection",
        ),
        (
            azure,
            "PUT",
            409,
            "MissingSubscriptionRegistration",
            "az provider register",
        ),
        (azure, "DELETE", 409, "ScopeLocked", "az lock delete"),
    ];
    for (account, method, status, code, advice) in cases {
        let user = User::new(account).await;
        let command = async || match method {
            "DELETE" => user.destroy().await,
            _ => user.apply().await,
        };
        if method == "DELETE" {
            user.apply().await.unwrap();
        }
        let fault = json!({"do": "provider.api-error", "requests": {"method": method},
            "status": status, "code": code});
        let setting = user.cloud.begin(from_value(fault).unwrap());
        let said = command().await.expect_err(code);
        assert!(said.contains(advice), "{said}");
        assert!(user.cloud.end(setting));
        assert_eq!(command().await, Ok(()), "{code}");
    }
}
