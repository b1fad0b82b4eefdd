//! Follows the advice on credentials that a DNS provider refuses.

use super::vendor::{OpenApi, ZONE};
use super::{assert_creates, owner, record, site};
use quorate_adapter_contract::{ProviderAdapter as _, Secret};
use quorate_dns::hosted::{ClusterZones, HostedAdapter, HostedZoneApi};
use quorate_vendor_http::{UserEnvironment, aws, cloudflare};
use std::sync::Arc;

/// The ways to log in to a fake account.
pub(crate) struct Logins<'a> {
    pub(crate) kind: &'a str,
    pub(crate) endpoint: &'a str,
    /// A value of `credentials` that the account refuses.
    pub(crate) refused: &'a str,
    /// A value of `credentials` that the account accepts.
    pub(crate) accepted: &'a str,
    /// Environment variables that the account accepts.
    pub(crate) variables: &'a [(&'a str, &'a str)],
}

impl Logins<'_> {
    pub(crate) async fn follow_advice<A: HostedZoneApi>(&self, open: OpenApi<A>) {
        let adapter = |field: Option<&str>, variables: &[(&str, &str)]| {
            let user = UserEnvironment::from_variables(variables);
            let mut site = site(self.kind, 1, self.endpoint, None);
            let named = field.map(str::to_owned);
            let secret = match self.kind {
                "aws" => aws::credentials(named, &user).unwrap(),
                "cloudflare" => cloudflare::token(named, &user),
                other => panic!("this test has no login for {other}"),
            };
            site.secret = secret.map(Secret::new);
            let api = open(&site, Some(self.endpoint.to_owned())).unwrap();
            let zones = ClusterZones::new(&[ZONE.to_owned()], &[]).unwrap();
            HostedAdapter::new(api, owner(1), zones)
        };
        let [www, api] =
            ["www.example.test", "api.example.test"].map(|name| record(name, ZONE, 60, &[1]));
        // The variables are ignored while the field is set.
        let refused = adapter(Some(self.refused), self.variables);
        let problems = refused.preflight(&[Arc::clone(&www)]).await.problems;
        let names: Vec<_> = self.variables.iter().map(|(name, _)| *name).collect();
        let advice = format!(
            "`credentials` or, without that field, in {}",
            names.join(" and ")
        );
        assert!(problems[0].what.contains(&advice), "{problems:?}");
        assert_creates(&adapter(Some(self.accepted), &[]), &www).await;
        assert_creates(&adapter(None, self.variables), &api).await;
    }
}
