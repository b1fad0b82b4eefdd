//! Advice about OpenStack.

use super::mistake::{follow, mistake};
use super::user::Step::{self, All, Quota, Set, Unset, Write};
use super::user::{Account, TOKEN};
use quorate_fake_clouds::CloudVendor;

const TWO_CLOUDS: &str = "clouds: {simulated: {auth: {auth_url: '<url>', \
    username: a, project_name: p, password: <token>}}, \
    old: {auth: {auth_url: '<url>', user_id: a, project_id: p, password: hunter3}}}";
const ONE_CLOUD: &str = "clouds: {simulated: {auth: {auth_url: '<url>', \
    username: a, project_name: p, password: <token>}}}";
const USE_APPLICATION_CREDENTIAL: Step = All(&[
    Unset("OS_PASSWORD"),
    Set("OS_APPLICATION_CREDENTIAL_ID", "c"),
    Set("OS_APPLICATION_CREDENTIAL_SECRET", TOKEN),
]);
const WRONG_AUTH_URL: &str = "clouds: {simulated: {auth: {auth_url: '<stranger>', \
    user_id: a, project_id: p, password: <token>}}}";
const UNKNOWN_NETWORK: &str = "clouds: {simulated: {auth: {auth_url: '<url>', \
    username: a, project_name: p, password: <token>}, \
    networks: [{name: none, routes_externally: true}]}}";
const PUBLIC_NETWORK: &str = "clouds: {simulated: {auth: {auth_url: '<url>', \
    username: a, project_name: p, password: <token>}, \
    networks: [{name: public, routes_externally: true}]}}";

const ACCOUNT: Account = Account {
    vendor: CloudVendor::OpenStack,
    kind: "openstack",
    setup: &[
        Set("OS_AUTH_URL", "<url>"),
        Set("OS_USERNAME", "a"),
        Set("OS_PASSWORD", TOKEN),
        Set("OS_PROJECT_NAME", "p"),
        Set("region", "RegionOne"),
        Set("type", "m1.small"),
        Set("image", "debian-12"),
    ],
};

#[tokio::test]
async fn advice_on_credentials_helps() {
    let mistakes = [
        mistake(&[
            Set("OS_CLOUD", "old"),
            Write(".config/openstack/clouds.yaml", TWO_CLOUDS),
        ])
        .says(&["OS_CLOUD", "openrc", "only the first of these"])
        .remedy(&[Set("OS_CLOUD", "simulated")])
        .remedy(&[Unset("OS_CLOUD")]),
        mistake(&[Unset("OS_PASSWORD")])
            .says(&[
                "set a clouds.yaml in the provider's `credentials`",
                "openrc",
            ])
            .remedy(&[Set("credentials", ONE_CLOUD)])
            .remedy(&[Set("OS_PASSWORD", TOKEN)]),
        mistake(&[Set("OS_CLOUD", "simulated")])
            .says(&[
                "write ~/.config/openstack/clouds.yaml, or set its path in OS_CLIENT_CONFIG_FILE",
            ])
            .remedy(&[Write(".config/openstack/clouds.yaml", ONE_CLOUD)])
            .remedy(&[
                Write("mine", ONE_CLOUD),
                Set("OS_CLIENT_CONFIG_FILE", "<home>/mine"),
            ]),
        mistake(&[Set("credentials", TWO_CLOUDS)])
            .says(&["set one of these in OS_CLOUD: simulated, old"])
            .remedy(&[Set("OS_CLOUD", "simulated")]),
        mistake(&[Set("credentials", "clouds: [simulated]")])
            .says(&["write it as OpenStack's documentation"])
            .remedy(&[Set("credentials", ONE_CLOUD)]),
        mistake(&[Set("OS_TRUST_ID", "t")])
            .says(&[
                "remove that setting and any password, and log in with an application credential",
            ])
            .remedy(&[Unset("OS_TRUST_ID"), USE_APPLICATION_CREDENTIAL]),
        mistake(&[
            Set("OS_AUTH_TYPE", "v3oidcpassword"),
            Set("OS_PASSWORD", "hunter3"),
        ])
        .says(&["remove that setting and any password"])
        .remedy(&[Unset("OS_AUTH_TYPE"), USE_APPLICATION_CREDENTIAL]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}

#[tokio::test]
async fn advice_on_endpoints_and_resources_helps() {
    let mistakes = [
        mistake(&[Set("credentials", ONE_CLOUD), Set("OS_REGION_NAME", "none")])
            .says(&["set one of RegionOne in OS_REGION_NAME"])
            .remedy(&[Set("OS_REGION_NAME", "RegionOne")]),
        mistake(&[Set("credentials", WRONG_AUTH_URL)])
            .says(&["`endpoint`", "`auth_url`", "Keystone"])
            .remedy(&[Set("endpoint", "<url>")])
            .remedy(&[Set("credentials", ONE_CLOUD)]),
        mistake(&[Set("OS_AUTH_URL", "<stranger>")])
            .says(&["OS_AUTH_URL", "Keystone"])
            .remedy(&[Set("OS_AUTH_URL", "<url>")]),
        mistake(&[Set("credentials", UNKNOWN_NETWORK)])
            .says(&["with `routes_externally` in clouds.yaml"])
            .remedy(&[Set("credentials", PUBLIC_NETWORK)]),
        mistake(&[Set("OS_EXTERNAL_NETWORK", "none")])
            .says(&["if the login uses no clouds.yaml, in OS_EXTERNAL_NETWORK"])
            .remedy(&[Set("OS_EXTERNAL_NETWORK", "public")]),
        mistake(&[Set("image", "none")])
            .says(&["use an image that `openstack image list` shows"])
            .remedy(&[Set("image", "debian-13")]),
        mistake(&[Quota(1), Set("count", "2")])
            .says(&["ask the cloud's operator for a higher quota, or choose fewer machines"])
            .remedy(&[Quota(2)])
            .remedy(&[Set("count", "1")]),
        mistake(&[Set("type", "v1.diskless")])
            .says(&["choose a machine type that has a disk of its own"])
            .remedy(&[Set("type", "m1.small")]),
    ];
    follow(&ACCOUNT, &mistakes).await;
}
