//! Advice about Google Cloud.

use super::mistake::{follow, mistake};
use super::user::Step::{self, All, Quota, Run, Set, Unset, Write};
use super::user::{Account, TOKEN};
use quorate_fake_clouds::CloudVendor;

const UBUNTU: &str = "projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64";
const GCLOUD: &str = r#"echo '{"type": "authorized_user", "client_id": "c", "client_secret": "hunter3", "refresh_token": "hunter4"}' >"${0%/*}/application_default_credentials.json""#;
const SERVICE_ACCOUNT: &str =
    r#"{"type": "service_account", "client_email": "q@lab.test", "private_key": <rsa-key>}"#;
const USE_KEY_FILE: Step = All(&[
    Write("key", SERVICE_ACCOUNT),
    Set("GOOGLE_APPLICATION_CREDENTIALS", "<home>/key"),
]);
const USER_LOGIN: &str = r#"{"type": "authorized_user", "client_id": "c", "client_secret": "hunter3", "refresh_token": "hunter4"}"#;
const USER_LOGIN_WITH_PROJECT: &str = r#"{"type": "authorized_user", "client_id": "c", "client_secret": "hunter3", "refresh_token": "hunter4","project_id":"lab"}"#;
const EXTERNAL_ACCOUNT: &str =
    r#"{"type": "external_account", "credential_source": {"executable": {}}}"#;

pub(super) const ACCOUNT: Account = Account {
    vendor: CloudVendor::Google,
    kind: "gcp",
    setup: &[
        Set("CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE", "<url>"),
        Set("CLOUDSDK_CONFIG", "<home>/bin"),
        Set("GOOGLE_OAUTH_ACCESS_TOKEN", TOKEN),
        Set("GOOGLE_CLOUD_PROJECT", "lab"),
        Set("region", "europe-west3"),
        Set("type", "e2-standard-2"),
        Set("image", UBUNTU),
    ],
};

#[tokio::test]
async fn advice_on_credentials_helps() {
    let mistakes = [
        mistake(&[
            Unset("GOOGLE_OAUTH_ACCESS_TOKEN"),
            Write("bin/gcloud", GCLOUD),
        ])
        .says(&[
            "GOOGLE_APPLICATION_CREDENTIALS",
            "run `gcloud auth application-default login`",
        ])
        .remedy(&[Set("credentials", SERVICE_ACCOUNT)])
        .remedy(&[USE_KEY_FILE])
        .remedy(&[Run("gcloud auth application-default login")]),
        mistake(&[Set("GOOGLE_OAUTH_ACCESS_TOKEN", "old"), USE_KEY_FILE])
            .says(&["GOOGLE_OAUTH_ACCESS_TOKEN", "only the first of these"])
            .remedy(&[Set("GOOGLE_OAUTH_ACCESS_TOKEN", TOKEN)])
            .remedy(&[Unset("GOOGLE_OAUTH_ACCESS_TOKEN")]),
        mistake(&[
            Unset("GOOGLE_CLOUD_PROJECT"),
            Set("credentials", USER_LOGIN),
        ])
        .says(&["set it in GOOGLE_CLOUD_PROJECT, or as `project_id`"])
        .remedy(&[Set("GOOGLE_CLOUD_PROJECT", "lab")])
        .remedy(&[Set("credentials", USER_LOGIN_WITH_PROJECT)]),
        mistake(&[Set("credentials", EXTERNAL_ACCOUNT)])
            .says(&[
                "set an access token in the provider's `credentials` or, without that field, in \
             GOOGLE_OAUTH_ACCESS_TOKEN",
            ])
            .remedy(&[Set("credentials", TOKEN)])
            .remedy(&[Unset("credentials")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_endpoints_and_machines_helps() {
    let mistakes = [
        mistake(&[Set("endpoint", "<stranger>")])
            .says(&["`endpoint`", "is Google's API"])
            .remedy(&[Set("endpoint", "<url>")]),
        mistake(&[Set("image", "none")])
            .says(&["such as projects/ubuntu-os-cloud/global/images/family/ubuntu-2404-lts-amd64;"])
            .remedy(&[Set("image", UBUNTU)]),
        mistake(&[Quota(1), Set("count", "2")])
            .says(&["ask for a higher quota", "or choose fewer machines"])
            .remedy(&[Quota(2)])
            .remedy(&[Set("count", "1")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}
