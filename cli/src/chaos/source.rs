//! Where the runs of a campaign come from.

use crate::scenario_world::RunnableScenario;
use crate::swarm::SearchedManifest;
use quorate_chaos::results::ChaosCampaign;
use quorate_chaos::swarm::SwarmCorpus;
#[cfg(feature = "reports")]
use quorate_manifest::manifest::Manifest;
#[cfg(feature = "reports")]
use std::sync::Arc;

pub(crate) enum CampaignSource {
    /// Scenarios, and failures of standard suites.
    Scenarios(Vec<RunnableScenario>),
    /// The number of random runs per manifest, the manifests, and the earlier runs that the search mutates.
    Search(u64, Vec<SearchedManifest>, SwarmCorpus),
    /// The merged reports of all shards.
    Shards(ChaosCampaign),
}

#[cfg(feature = "reports")]
impl CampaignSource {
    /// Returns the tested manifests with their file names. Shard reports contain no manifests.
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
