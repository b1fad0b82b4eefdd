//! Advice about Azure.

use super::mistake::{follow, mistake};
use super::user::Step::{self, All, Run, Set, Unset, Write};
use super::user::{Account, TOKEN, User};
use quorate_fake_clouds::CloudVendor;
use reqwest::Method;
use serde_json::{Value, from_value, json};

const SUBSCRIPTION: &str = "5ca1ab1e-0000-4000-8000-000000000001";
const AZURE_CLI: &str = r#"if [ "$1" = login ]; then : >"$0.in"; echo '{"subscriptions": [{"id": "5ca1ab1e-0000-4000-8000-000000000001", "isDefault": true}]}' >"${0%/*}/azureProfile.json"; fi
[ -e "$0.in" ] || { echo az login >&2; exit 1; }
echo '{"accessToken": "<token>"}'"#;
const USE_CLI: Step = All(&[Unset("AZURE_CLIENT_SECRET"), Write("bin/az", AZURE_CLI)]);
const CLI_PROFILE: &str =
    r#"{"subscriptions": [{"id": "5ca1ab1e-0000-4000-8000-000000000001", "isDefault": true}]}"#;
const SUBSCRIPTION_AS_JSON: &str = r#"{"subscriptionId":"5ca1ab1e-0000-4000-8000-000000000001"}"#;

pub(super) const ACCOUNT: Account = Account {
    vendor: CloudVendor::Azure,
    kind: "azure",
    setup: &[
        Set("AZURE_RESOURCE_MANAGER_ENDPOINT", "<url>"),
        Set("AZURE_CONFIG_DIR", "<home>/bin"),
        Set("AZURE_TENANT_ID", "t"),
        Set("AZURE_CLIENT_ID", "c"),
        Set("AZURE_CLIENT_SECRET", TOKEN),
        Set("AZURE_SUBSCRIPTION_ID", SUBSCRIPTION),
        Set("region", "westeurope"),
        Set("type", "Standard_B2s"),
        Set("image", "Debian:debian-12:12-gen2:latest"),
    ],
};

#[tokio::test]
async fn advice_on_credentials_helps() {
    let mistakes = [
        mistake(&[USE_CLI])
            .says(&["no credentials", "AZURE_CLIENT_SECRET", "run `az login`"])
            .remedy(&[Set("credentials", TOKEN)])
            .remedy(&[Set("AZURE_CLIENT_SECRET", TOKEN)])
            .remedy(&[Run("az login")]),
        mistake(&[USE_CLI, Set("AZURE_CLIENT_SECRET", "old")])
            .says(&["run `az login`; Quorate uses only the first of these"])
            .remedy(&[Set("credentials", TOKEN)])
            .remedy(&[Unset("AZURE_CLIENT_SECRET"), Run("az login")]),
        mistake(&[USE_CLI, Write("bin/azureProfile.json", CLI_PROFILE)])
            .says(&["has no valid login: run `az login`"])
            .remedy(&[Run("az login")]),
        mistake(&[USE_CLI, Set("AZURE_PASSWORD", "p")])
            .says(&["log in with `az login`, which supports it, and unset AZURE_PASSWORD"])
            .remedy(&[Run("az login"), Unset("AZURE_PASSWORD")]),
        mistake(&[
            USE_CLI,
            Write("bin/azureProfile.json", CLI_PROFILE),
            Write("bin/az.in", "yes"),
            Set("AZURE_SUBSCRIPTION_ID", "other"),
        ])
        .says(&["`az account list` prints in AZURE_SUBSCRIPTION_ID"])
        .remedy(&[Set("AZURE_SUBSCRIPTION_ID", SUBSCRIPTION)]),
        mistake(&[Set("credentials", r#"{"subscriptionId":"other"}"#)])
            .says(&[
                "`subscriptionId` in the credentials or, without that field, AZURE_SUBSCRIPTION_ID",
            ])
            .remedy(&[Set("credentials", SUBSCRIPTION_AS_JSON)])
            .remedy(&[Set("credentials", "{}")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_endpoints_and_machines_helps() {
    let mistakes = [
        mistake(&[Set("endpoint", "<stranger>")])
            .says(&["`endpoint`", "is Azure Resource Manager"])
            .remedy(&[Set("endpoint", "<url>")]),
        mistake(&[Set("image", "none")])
            .says(&["such as Debian:debian-12:12-gen2:latest,"])
            .remedy(&[Set("image", "Debian:debian-12:12-gen2:latest")]),
        mistake(&[
            Set("region", "francecentral"),
            Set("type", "Standard_E4s_v5"),
            Set("zone", "1"),
        ])
        .says(&["choose another type or region, or write `zone: francecentral`"])
        .remedy(&[Set("type", "Standard_D4s_v5")])
        .remedy(&[Set("region", "northeurope")])
        .remedy(&[Set("zone", "francecentral")]),
        mistake(&[Set("type", "Standard_D8s_v5"), Set("count", "13")])
            .says(&["or choose fewer or smaller machines"])
            .remedy(&[Set("count", "12")])
            .remedy(&[Set("type", "Standard_D4s_v5")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_deletes_a_group_with_unseen_contents_at_azure() {
    for extends_role in [true, false] {
        let user = User::new(&ACCOUNT).await;
        user.apply().await.unwrap();
        let name = "shop-network-p-westeurope";
        let group = format!("/subscriptions/{SUBSCRIPTION}/resourcegroups/{name}");
        let path = format!("{group}/providers/Microsoft.Authorization/permissions");
        let fault = json!({"do": "provider.api-error", "requests": {"path": path},
            "status": 403, "code": "AuthorizationFailed"});
        let narrow_role = user.cloud.begin(from_value(fault).unwrap());
        let said = user.destroy().await.unwrap_err();
        if extends_role {
            assert!(said.contains("add `*/read` to their role"), "{said}");
            assert!(user.cloud.end(narrow_role));
        } else {
            assert!(said.contains(&format!("delete --name {name}`")), "{said}");
            let path = format!("{group}?api-version=1");
            user.request(Method::DELETE, &path, &Value::Null).await;
        }
        assert_eq!(user.destroy().await, Ok(()));
    }
}
