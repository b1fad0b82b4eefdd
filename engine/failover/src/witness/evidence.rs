//! A witness's measurements at one moment, aggregated by provider.

use crate::ballot::Symptom;
use crate::quality::{PathQuality, Replies};
use crate::settings::FailoverSettings;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A provider counts as losing packets if at least this share of pings gets no reply, in at least this many gaps.
const PROVIDER_LOSS: f32 = 0.1;
const PROVIDER_GAPS: f32 = 7.0;

/// What a witness knows about another machine.
pub(crate) struct MachineEvidence<'a> {
    pub(crate) quality: &'a PathQuality,
    /// Whether a majority of the witnesses gets no reply.
    pub(crate) is_lost: bool,
    /// Whether this witness has had no reply for several seconds.
    pub(crate) is_long_unreachable: bool,
    /// Whether the machine's agent polls the witnesses' ballots, and so follows their orders to use a relay.
    pub(crate) polls: bool,
    /// The time at which the machine last returned to service.
    pub(crate) returned_at: Option<u64>,
}

pub(crate) struct Evidence<'a> {
    pub(crate) settings: &'a FailoverSettings,
    pub(crate) machines: BTreeMap<Ipv4Addr, MachineEvidence<'a>>,
    /// The number of ready pods on each node.
    pub(crate) ready_pods: &'a BTreeMap<Ipv4Addr, u32>,
    /// The current time, in ticks.
    pub(crate) now: u64,
}

impl<'a> Evidence<'a> {
    pub(super) fn providers(&self) -> impl Iterator<Item = &'a str> + Clone + use<'a> {
        self.settings
            .degradation
            .providers
            .keys()
            .map(String::as_str)
    }

    /// The measured machines of a provider.
    pub(super) fn at(&self, provider: &str) -> impl Iterator<Item = &MachineEvidence<'a>> {
        let machines = self.settings.machines_at(provider).iter();
        machines.filter_map(|it| self.machines.get(it))
    }

    /// Whether `test` is true for more than half of a provider's machines. The witness's own machine counts as false.
    pub(super) fn is_true_for_most(
        &self,
        provider: &str,
        test: impl Fn(&MachineEvidence<'a>) -> bool,
    ) -> bool {
        let is_own = self
            .settings
            .machines_at(provider)
            .contains(&self.settings.address);
        let count = self.at(provider).count() + usize::from(is_own);
        2 * self.at(provider).filter(|it| test(it)).count() > count
    }

    pub(super) fn replies_from(&self, provider: &str) -> Replies {
        self.at(provider).map(|it| it.quality.recent()).sum()
    }

    pub(super) fn machine_symptom(&self, machine: &MachineEvidence<'_>) -> Option<Symptom> {
        let flaps = machine.is_lost && self.now < crate::path::next_return(machine.returned_at);
        machine
            .quality
            .symptom()
            .or(flaps.then_some(Symptom::Flapping))
    }

    pub(super) fn provider_symptom(&self, provider: &str) -> Option<Symptom> {
        let replies = self.replies_from(provider);
        if replies.gaps >= PROVIDER_GAPS
            && replies.loss() >= PROVIDER_LOSS
            && self.is_true_for_most(provider, |it| it.quality.has_repeated_gaps())
        {
            return Some(Symptom::Loss);
        }
        let symptom = self
            .at(provider)
            .filter_map(|it| self.machine_symptom(it))
            .min();
        symptom.filter(|_| self.is_true_for_most(provider, |it| self.machine_symptom(it).is_some()))
    }

    /// The higher of the recent and the long-term packet loss to a provider's machines, other than the excluded ones.
    pub(super) fn background_loss(
        &self,
        provider: &str,
        is_excluded: impl Fn(Ipv4Addr) -> bool,
    ) -> f32 {
        let machines = self.settings.machines_at(provider).iter();
        let machines = machines.filter(|it| !is_excluded(**it));
        let paths = machines.filter_map(|it| Some(self.machines.get(it)?.quality));
        let recent: Replies = paths.clone().map(PathQuality::recent).sum();
        recent
            .loss()
            .max(paths.map(|it| it.long_term).sum::<Replies>().loss())
    }

    /// The share of ready pods that remains if traffic avoids some machines. It is 1 if no pod is known.
    pub(super) fn remaining_pod_share(&self, is_avoided: impl Fn(Ipv4Addr) -> bool) -> f32 {
        let (mut avoided, mut total) = (0, 0);
        for (node, pods) in self.ready_pods {
            if is_avoided(*node) {
                avoided += pods;
            } else if self
                .machines
                .get(node)
                .is_some_and(|it| it.is_long_unreachable)
            {
                continue;
            }
            total += pods;
        }
        1.0 - avoided as f32 / total.max(1) as f32
    }
}
