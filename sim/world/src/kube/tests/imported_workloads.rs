//! Tests of shared and overlapping budgets, webhooks, DaemonSets and readiness probes.

use super::*;
use quorate_manifest::manifest::{BudgetRule, PodAmount, WorkloadBudget, WorkloadWebhook};
use quorate_model::call::BudgetCause;
use quorate_placement::{LabelSelector, PodAffinityTerm};

fn with_budgets(name: &str, replicas: u32, budgets: &[&str]) -> WorkloadSpec {
    let budget = |name: &&str| WorkloadBudget {
        name: (*name).to_owned(),
        rule: BudgetRule::MinAvailable(PodAmount::Count(2)),
        always_evicts_unhealthy: false,
    };
    WorkloadSpec {
        budgets: budgets.iter().map(budget).collect(),
        ..spec(name, replicas)
    }
}

fn admitted_by_policy(name: &str, replicas: u32) -> WorkloadSpec {
    let webhook = WorkloadWebhook {
        name: "policy.example.com".to_owned(),
        backends: vec!["policy".to_owned()],
    };
    WorkloadSpec {
        webhooks: vec![webhook],
        ..spec(name, replicas)
    }
}

#[test]
fn shared_budget_lets_the_pods_of_three_workloads_go_one_by_one() {
    let mut fixture = fixture(1, &[("a", 1)]);
    let all = ["a", "b", "c"].map(|name| fixture.deploy(with_budgets(name, 1, &["shop/all"])));
    fixture.add(EndpointId(4), "a", false);
    fixture.kube.drain(&mut fixture.env, EndpointId(3));
    fixture.until(|it| {
        assert!(all.iter().map(|id| it.serving(*id)).sum::<u32>() >= 2);
        !it.env.drained.is_empty()
    });
    assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
}

#[test]
fn pod_with_two_budgets_is_never_evicted() {
    let mut fixture = fixture(1, &[("a", 2)]);
    fixture.deploy(with_budgets("web", 4, &["shop/all", "shop/web"]));
    fixture.kube.drain(&mut fixture.env, EndpointId(3));
    fixture.run(secs(60));
    assert_eq!(fixture.evictions(), []);
    let blocking = fixture.kube.blocking_budgets(EndpointId(3));
    let blocking: Vec<_> = blocking.iter().map(|it| (&*it.name, it.cause)).collect();
    assert_eq!(
        blocking,
        ["shop/all", "shop/web"].map(|name| (name, BudgetCause::Overlap))
    );
}

#[test]
fn webhook_needs_a_second_pod_to_admit_its_own_replacement() {
    for (replicas, serving, deadlock) in [(1, 0, Some(true)), (2, 2, None)] {
        let mut fixture = fixture(1, &[("a", 1), ("b", 1)]);
        let policy = fixture.deploy(admitted_by_policy("policy", replicas));
        fixture.kill(fixture.kube.ready_nodes(policy)[0]);
        fixture.run(secs(900));
        assert_eq!(fixture.serving(policy), serving);
        let refusal = fixture.kube.webhook_refusal(policy);
        assert_eq!(refusal.map(|it| it.is_deadlock), deadlock);
    }
}

#[test]
fn refused_pod_is_created_at_the_next_retry_after_the_webhook_is_back() {
    let mut fixture = fixture(1, &[("a", 1)]);
    let policy = fixture.deploy(spec("policy", 0));
    let web = fixture.deploy(admitted_by_policy("web", 1));
    fixture.kube.scale(&mut fixture.env, web, 2);
    fixture.run(secs(100));
    fixture.kube.scale(&mut fixture.env, policy, 1);
    let created = secs(100) + fixture.until(|it| it.kube.pod_statuses(web).count() == 2);
    // Fifteen delays that double from 5 ms add up to 164 s.
    assert!((secs(163)..secs(167)).contains(&created), "{created}");
}

#[test]
fn daemon_set_stays_in_a_drain_and_follows_the_nodes() {
    let mut fixture = fixture(1, &[("a", 2)]);
    let mut agent = spec("agent", 2);
    agent.template.is_daemon = true;
    agent.template.pod_anti_affinity.required = vec![PodAffinityTerm {
        selector: Some(LabelSelector::of(agent.template.labels.clone())),
        topology_key: label::HOSTNAME.to_owned(),
        ..PodAffinityTerm::default()
    }];
    let agent = fixture.deploy(agent);
    fixture.kube.drain(&mut fixture.env, EndpointId(3));
    fixture.add(EndpointId(5), "a", false);
    fixture.run(secs(60));
    assert_eq!(fixture.env.drained[0].2, DrainOutcome::Done);
    assert_eq!(fixture.kube.ready_nodes(agent), [3, 4, 5].map(EndpointId));
    fixture.kube.remove_node(&mut fixture.env, EndpointId(3));
    fixture.kill(EndpointId(4));
    fixture.run(secs(600));
    let counts = fixture.kube.counts(agent);
    assert_eq!((counts.desired, counts.ready, counts.pending), (2, 1, 0));
    assert_eq!(fixture.evictions(), []);
}

#[test]
fn probes_delay_a_new_pod() {
    let start = |ready_delay| {
        let mut fixture = fixture(1, &[("a", 1)]);
        let web = fixture.deploy(WorkloadSpec {
            ready_delay,
            ..spec("web", 0)
        });
        fixture.kube.scale(&mut fixture.env, web, 1);
        fixture.until(|it| it.serving(web) == 1)
    };
    assert_eq!(start(secs(90)), start(Span::ZERO) + secs(90));
}
