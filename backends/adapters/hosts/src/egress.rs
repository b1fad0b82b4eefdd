//! The proxy and the resolvers through which a machine reaches the internet.

use crate::MachineJob;
use quorate_manifest::manifest::Egress;

/// Adds the arguments of `egress.sh`.
pub(crate) fn with_egress(job: MachineJob<'static>, egress: &Egress) -> MachineJob<'static> {
    let resolvers: Vec<_> = egress.resolvers.iter().map(ToString::to_string).collect();
    job.with("Q_HTTP_PROXY", egress.proxy.clone().unwrap_or_default())
        .with("Q_NO_PROXY", egress.no_proxy.join(","))
        .with("Q_RESOLVERS", resolvers.join(" "))
}
