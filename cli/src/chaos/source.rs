//! Where the runs of a campaign come from.

use crate::scenario_world::RunnableScenario;
use crate::swarm::SearchedManifest;
use quorate_chaos::results::ChaosCampaign;
use quorate_chaos::swarm::SwarmCorpus;
#[cfg(feature = "reports")]
use quorate_manifest::manifest::Manifest;
#[cfg(feature = "reports")]
use std::sync::Arc;

/// Where the runs of a campaign come from.
pub(crate) enum CampaignSource {
    /// Scenarios, and failures of standard suites.
    Scenarios(Vec<RunnableScenario>),
    /// So many random runs of each manifest, and earlier ones that they vary.
    Search(u64, Vec<SearchedManifest>, SwarmCorpus),
    /// Reports of all shards.
    Shards(ChaosCampaign),
}

#[cfg(feature = "reports")]
impl CampaignSource {
    /// The manifests whose clusters are tried, with their files. Reports of shards do not have them.
    pub(crate) fn clusters(&self) -> Vec<(&str, &Arc<Manifest>)> {
        match self {
            Self::Scenarios(scenarios) => {
                let clusters = scenarios.iter();
                let clusters = clusters.filter_map(|one| Some((&*one.file, one.cluster.as_ref()?)));
                clusters.collect()
            }
            Self::Search(_, searched, _) => {
                let clusters = searched.iter().map(|one| (&*one.file, &one.manifest));
                clusters.collect()
            }
            Self::Shards(_) => Vec::new(),
        }
    }
}
