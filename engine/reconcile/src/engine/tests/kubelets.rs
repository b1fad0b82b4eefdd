//! A whole run in which renewals of kubelet serving certificates fail.

use super::{handle, task};
use crate::engine::preview::reconstruct_journal;
use crate::engine::{Engine, Mode};
use crate::seam::{Effect, EngineExit, Event};
use crate::tests::{built, kubernetes, small_cluster};
use quorate_manifest::time::Time;
use quorate_model::call::{AdapterId, ApiError, Call, CertificateAge, ErrorClass, Reply, Verb};
use std::collections::BTreeSet;
use std::sync::Arc;

#[test]
fn failing_renewals_do_not_block_the_others() {
    let mut manifest = small_cluster(1, 24);
    let kubelet = &mut kubernetes(&mut manifest).kubelet;
    kubelet.insert("serverTLSBootstrap".to_owned(), true.into());
    let mut observed = built(&manifest);
    for report in observed.machines.values_mut() {
        report.as_mut().unwrap().kubelet_certificate = Some(CertificateAge::Due);
    }
    let mut engine = Engine::new(task(Arc::new(manifest), Mode::Apply), &[]);
    engine.journal = reconstruct_journal(&observed);
    let mut tried = BTreeSet::new();
    let mut respond = |call: &Call| match (&call.adapter, call.verb) {
        (AdapterId::Provider(name), Verb::List) => {
            observed.providers[&**name].clone().map(Reply::List)
        }
        (_, Verb::Probe) => observed.machines[&call.target.machine()]
            .clone()
            .map(Reply::Machine),
        (_, Verb::Read) => Ok(Reply::Cluster(observed.cluster().unwrap().clone())),
        _ => {
            assert!(call.target.is_kubelet_certificate(), "{}", call.target);
            tried.insert(call.target.clone());
            Err(ApiError::new(ErrorClass::Invalid, "no request"))
        }
    };
    let (mut now, mut events, mut wakes) =
        (Time::ZERO, vec![Event::Start], BTreeSet::<Time>::new());
    for _ in 0..10_000 {
        if events.is_empty() {
            now = now.max(wakes.pop_first().expect("it waits for something"));
        }
        for effect in handle(&mut engine, now, events.pop().unwrap_or(Event::Wake)) {
            match effect {
                Effect::Call { id, call, .. } => {
                    let outcome = respond(&call);
                    events.push(Event::Response { call: id, outcome });
                }
                Effect::WakeAt(at) => wakes.extend([at]),
                Effect::Record(_) | Effect::Notify(_) => {}
                Effect::Done(exit) => {
                    assert!(matches!(exit, EngineExit::Incomplete(_)), "{exit:?}");
                    assert_eq!(tried.len(), 4, "each plan begins with another node");
                    return;
                }
            }
        }
    }
    panic!("the engine does not end");
}
