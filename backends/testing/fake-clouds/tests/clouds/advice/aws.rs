//! Advice about AWS.

use super::mistake::{follow, mistake};
use super::user::Step::{self, All, Run, Set, Unset, Write};
use super::user::{Account, TOKEN};
use quorate_fake_clouds::CloudVendor;

const SET_KEY: Step = All(&[
    Set("AWS_ACCESS_KEY_ID", TOKEN),
    Set("AWS_SECRET_ACCESS_KEY", "hunter5"),
]);
const UNSET_KEY: Step = All(&[Unset("AWS_ACCESS_KEY_ID"), Unset("AWS_SECRET_ACCESS_KEY")]);
const PROFILE: &str = "[default]\naws_access_key_id = <token>\naws_secret_access_key = s";
const SSO_PROFILE: &str = "[default]\nsso_account_id = 2";
const PRINTS_KEY: &str =
    r#"echo '{"Version": 1, "AccessKeyId": "<token>", "SecretAccessKey": "s"}'"#;
const KEY_AS_JSON: &str = r#"{"Version": 1, "AccessKeyId": "<token>", "SecretAccessKey": "s"}"#;
const PROFILE_WITHOUT_SECRET: &str = "[default]\naws_access_key_id = <token>";
const PROCESS_PROFILE: &str = "[default]\ncredential_process = keys";
const UNCLOSED_QUOTE: &str = "[default]\ncredential_process = keys'";
const CLOSED_QUOTE: &str = "[default]\ncredential_process = keys''";
const AWS_CLI: &str = r#"case $* in *'login --profile default') : >"$0.in" ;; *) [ -e "$0.in" ] && echo '{"Version": 1, "AccessKeyId": "<token>", "SecretAccessKey": "s"}' ;; esac"#;
const CONSOLE_PROFILE: &str = "[default]\nlogin_session = ann";

pub(super) const ACCOUNT: Account = Account {
    vendor: CloudVendor::Aws,
    kind: "aws",
    setup: &[
        Set("AWS_ENDPOINT_URL", "<url>"),
        Set("AWS_REGION", "eu-central-1"),
        SET_KEY,
        Set("region", "eu-central-1"),
        Set("type", "t3.medium"),
        Set("image", "136693071363/debian-12-amd64-*"),
    ],
};

#[tokio::test]
async fn advice_on_keys_helps() {
    let mistakes = [
        mistake(&[UNSET_KEY])
            .says(&[
                "`credentials`",
                "AWS_ACCESS_KEY_ID",
                "~/.aws/credentials",
                "AWS CLI",
            ])
            .remedy(&[Set("credentials", PROFILE)])
            .remedy(&[SET_KEY])
            .remedy(&[Write(".aws/credentials", PROFILE)])
            .remedy(&[
                Write(".aws/config", SSO_PROFILE),
                Write("bin/aws", PRINTS_KEY),
            ]),
        mistake(&[
            Set("AWS_ACCESS_KEY_ID", "old"),
            Write(".aws/credentials", PROFILE),
        ])
        .says(&["only the first of these"])
        .remedy(&[Set("credentials", KEY_AS_JSON)])
        .remedy(&[SET_KEY])
        .remedy(&[UNSET_KEY]),
        mistake(&[
            Unset("AWS_SECRET_ACCESS_KEY"),
            Write(".aws/credentials", PROFILE),
        ])
        .says(&["set both variables, or neither"])
        .remedy(&[SET_KEY])
        .remedy(&[UNSET_KEY]),
        mistake(&[UNSET_KEY, Write(".aws/credentials", PROFILE_WITHOUT_SECRET)])
            .says(&["`aws_secret_access_key`", "add that setting to the profile"])
            .remedy(&[Write(".aws/credentials", PROFILE)]),
        mistake(&[
            UNSET_KEY,
            Set("credentials", PROCESS_PROFILE),
            Write("bin/keys", PRINTS_KEY),
        ])
        .says(&["remove `credentials` from the provider, and keep the profile in ~/.aws"])
        .remedy(&[Unset("credentials"), Write(".aws/config", PROCESS_PROFILE)]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_logins_by_programs_helps() {
    let mistakes = [
        mistake(&[
            UNSET_KEY,
            Write(".aws/config", UNCLOSED_QUOTE),
            Write("bin/keys", PRINTS_KEY),
        ])
        .says(&["close all quotation marks"])
        .remedy(&[Write(".aws/config", CLOSED_QUOTE)]),
        mistake(&[UNSET_KEY, Write(".aws/config", SSO_PROFILE)])
            .says(&["install version 2 of the AWS CLI in a directory of PATH"])
            .remedy(&[Write("bin/aws", PRINTS_KEY)]),
        mistake(&[
            UNSET_KEY,
            Write(".aws/config", SSO_PROFILE),
            Write("bin/aws", AWS_CLI),
        ])
        .says(&["run `aws sso login --profile default`"])
        .remedy(&[Run("aws sso login --profile default")]),
        mistake(&[
            UNSET_KEY,
            Write(".aws/config", CONSOLE_PROFILE),
            Write("bin/aws", AWS_CLI),
        ])
        .says(&["run `aws login --profile default`"])
        .remedy(&[Run("aws login --profile default")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_endpoints_and_machines_helps() {
    let mistakes = [
        mistake(&[Set("AWS_ENDPOINT_URL_EC2", "<stranger>")])
            .says(&["`endpoint`", "AWS_ENDPOINT_URL_EC2", "or leave it out"])
            .remedy(&[Set("endpoint", "<url>")])
            .remedy(&[Set("AWS_ENDPOINT_URL_EC2", "<url>")])
            .remedy(&[Unset("AWS_ENDPOINT_URL_EC2")]),
        mistake(&[Set("image", "none")])
            .says(&["(099720109477/ubuntu/images/", "(resolve:ssm:/aws/service/"])
            .remedy(&[Set("image", "099720109477/ubuntu/images/*")])
            .remedy(&[Set(
                "image",
                "resolve:ssm:/aws/service/debian/release/12/latest/amd64",
            )]),
        mistake(&[Set("type", "m7i.large"), Set("zone", "eu-central-1c")])
            .says(&["specify another type, or no zone, or one of eu-central-1a, eu-central-1b"])
            .remedy(&[Set("type", "t3.large")])
            .remedy(&[Unset("zone")])
            .remedy(&[Set("zone", "eu-central-1b")]),
        mistake(&[
            Set("type", "m7i.large"),
            Set("zones", "eu-central-1a,eu-central-1c"),
        ])
        .says(&["remove it from `zones`, or add a type to `machineTypes`"])
        .remedy(&[Set("zones", "eu-central-1a")])
        .remedy(&[Set("types", "t3.large")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}
