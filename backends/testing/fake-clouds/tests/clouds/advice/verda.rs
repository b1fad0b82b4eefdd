//! Advice about Verda.

use super::mistake::{follow, mistake};
use super::user::Step::{self, All, Quota, Set, Unset, Write};
use super::user::{Account, TOKEN};
use quorate_fake_clouds::CloudVendor;

const SET_CLIENT: Step = All(&[
    Set("VERDA_CLIENT_ID", "c"),
    Set("VERDA_CLIENT_SECRET", TOKEN),
]);
const UNSET_CLIENT: Step = All(&[Unset("VERDA_CLIENT_ID"), Unset("VERDA_CLIENT_SECRET")]);
const CLIENT_AS_JSON: &str = r#"{"clientid": "c", "clientsecret": "<token>"}"#;
const PROFILE: &str = "[default]\nverda_client_id = c\nverda_client_secret = <token>";

const ACCOUNT: Account = Account {
    vendor: CloudVendor::Verda,
    kind: "verda",
    setup: &[
        Set("VERDA_BASE_URL", "<url>"),
        SET_CLIENT,
        Set("region", "FIN-01"),
        Set("type", "CPU.4V.16G"),
        Set("image", "ubuntu-24.04"),
    ],
};

#[tokio::test]
async fn advice_on_access_and_machines_helps() {
    let mistakes = [
        mistake(&[UNSET_CLIENT])
            .says(&[
                "no credentials",
                "`credentials`",
                "VERDA_CLIENT_ID",
                "~/.verda/credentials",
            ])
            .remedy(&[Set("credentials", CLIENT_AS_JSON)])
            .remedy(&[SET_CLIENT])
            .remedy(&[Write(".verda/credentials", PROFILE)]),
        mistake(&[
            Unset("VERDA_CLIENT_ID"),
            Write(".verda/credentials", PROFILE),
        ])
        .says(&["set both variables, or neither"])
        .remedy(&[SET_CLIENT])
        .remedy(&[UNSET_CLIENT]),
        mistake(&[Set("credentials", PROFILE), Set("VERDA_PROFILE", "other")])
            .says(&["`clientid` and `clientsecret`", "VERDA_PROFILE"])
            .remedy(&[Set("credentials", CLIENT_AS_JSON)])
            .remedy(&[Set("VERDA_PROFILE", "default")]),
        mistake(&[Set("VERDA_BASE_URL", "<stranger>")])
            .says(&["VERDA_BASE_URL", "with its version at the end"])
            .remedy(&[Set("VERDA_BASE_URL", "<url>")]),
        mistake(&[Set("image", "none")])
            .says(&["`verda images` shows"])
            .remedy(&[Set("image", "ubuntu-24.04")]),
        mistake(&[Quota(0)])
            .says(&["top up the project's balance"])
            .remedy(&[Quota(1)]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}
