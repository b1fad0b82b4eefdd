//! The quorum guard against a table of etcd's rules, and against random histories.

use super::*;
use crate::tests::policy;
use MemberChange::{AddLearner, MoveLeader, Promote, Remove, Restart};
use proptest::prelude::*;
use quorate_model::resource::ResourceId;

const OLD: EtcdVersion = EtcdVersion::new(3, 5, 29);
const NEW: EtcdVersion = EtcdVersion::new(3, 5, 30);
const LAX: Policy = Policy {
    declared: 0,
    scale_down: true,
    force: false,
};

fn id(number: u32) -> ResourceId {
    ResourceId::new(format!("shop/cp/{number}"))
}

fn member(number: u32, healthy: bool) -> MemberView {
    MemberView {
        machine: id(number),
        learner: false,
        started: true,
        healthy,
        leader: false,
    }
}

fn learner(number: u32, healthy: bool) -> MemberView {
    MemberView {
        learner: true,
        ..member(number, healthy)
    }
}

/// Returns `n` voters, of which the first `h` are healthy and the first is the leader.
fn cluster(n: u32, h: u32) -> Vec<MemberView> {
    let mut view: Vec<MemberView> = (0..n).map(|i| member(i, i < h)).collect();
    view[0].leader = true;
    view
}

/// Columns: voters; connected voters; whether the old and the new rule allow adding a member; and (voters, healthy
/// voters, tolerance) after removing a healthy and a dead voter, or `None` if that is refused or impossible.
type Row = (
    u32,
    u32,
    bool,
    bool,
    Option<(u32, u32, i64)>,
    Option<(u32, u32, i64)>,
);

const TABLE: [Row; 17] = [
    (1, 1, true, true, None, None),
    (2, 2, true, true, Some((1, 1, 0)), None),
    (2, 1, false, false, None, None),
    (3, 3, true, true, Some((2, 2, 0)), None),
    (3, 2, false, false, None, Some((2, 2, 0))),
    (4, 4, true, true, Some((3, 3, 1)), None),
    (4, 3, false, true, Some((3, 2, 0)), Some((3, 3, 1))),
    (5, 5, true, true, Some((4, 4, 1)), None),
    (5, 4, false, true, Some((4, 3, 0)), Some((4, 4, 1))),
    (5, 3, false, false, None, Some((4, 3, 0))),
    (6, 6, true, true, Some((5, 5, 2)), None),
    (6, 5, false, true, Some((5, 4, 1)), Some((5, 5, 2))),
    (6, 4, false, true, Some((5, 3, 0)), Some((5, 4, 1))),
    (7, 7, true, true, Some((6, 6, 2)), None),
    (7, 6, false, true, Some((6, 5, 1)), Some((6, 6, 2))),
    (7, 5, false, true, Some((6, 4, 0)), Some((6, 5, 1))),
    (7, 4, false, false, None, Some((6, 4, 0))),
];

#[test]
fn allow_change_follows_etcds_rules() {
    for (n, h, add_old, add_new, remove_healthy, remove_dead) in TABLE {
        let view = cluster(n, h);
        let add = AddLearner(id(99));
        for (version, expected) in [(OLD, add_old), (NEW, add_new)] {
            assert_eq!(
                etcd_allows(&add, &view, version).is_ok(),
                expected,
                "add {n}/{h}"
            );
            let result = allow_change(&add, &view, version, &LAX);
            assert_eq!(result.is_ok(), expected, "add {n}/{h}: {result:?}");
            // Remove the last healthy voter. It is the leader, which the policy refuses, only if it is the only one.
            let mut removals = vec![(id(h - 1), remove_healthy)];
            if h < n {
                removals.push((id(n - 1), remove_dead));
            }
            for (who, expected) in removals {
                let change = Remove(who);
                let allowed = etcd_allows(&change, &view, version).is_ok();
                assert_eq!(allowed, expected.is_some(), "{change:?} of {n}/{h}");
                let after = allow_change(&change, &view, version, &LAX)
                    .ok()
                    .map(|a| a.after);
                let after = after.map(|s| (s.voters, s.healthy, s.spare_voters()));
                if !(n == 2 && h == 1) {
                    assert_eq!(after, expected, "{change:?} of {n}/{h}");
                }
            }
        }
    }
}

#[test]
fn refusals_suggest_a_remedy() {
    let mut three = cluster(3, 3);
    let text = |change, view: &[MemberView], version, policy: &Policy| match allow_change(
        &change, view, version, policy,
    ) {
        Ok(allowed) => format!("allowed, {} after", allowed.after),
        Err(refusal) => refusal.to_string(),
    };
    let shown = [
        text(Remove(id(0)), &three, NEW, &policy(3)),
        text(Remove(id(2)), &three, NEW, &policy(3)),
        text(Remove(id(1)), &cluster(2, 2), NEW, &policy(3)),
        text(Remove(id(0)), &cluster(1, 1), NEW, &LAX),
        text(AddLearner(id(9)), &cluster(5, 4), OLD, &policy(5)),
        text(AddLearner(id(3)), &cluster(3, 2), NEW, &policy(3)),
        text(Promote(id(3)), &three, NEW, &policy(3)),
        text(Remove(id(1)), &cluster(3, 2), NEW, &policy(3)),
        text(Remove(id(1)), &cluster(3, 1), NEW, &policy(3)),
        text(MoveLeader(id(0)), &cluster(1, 1), NEW, &policy(1)),
        {
            three.push(learner(3, false));
            text(AddLearner(id(4)), &three, NEW, &policy(3))
        },
        text(Promote(id(3)), &three, NEW, &policy(3)),
        text(Remove(id(3)), &three, NEW, &policy(3)),
    ];
    insta::assert_snapshot!(shown.join("\n"), @r"
    shop/cp/0 is the etcd leader: move leadership to another voter first, or writes stop for a while
    allowed, 2/2, tolerates 0 after
    removing shop/cp/1 leaves 1 of the 3 voters that the manifest declares: add a member first, or ask for a scale-down
    shop/cp/0 is the last voter: removing it destroys the data; add another one first
    etcd 3.5.29 adds a member only while every voter is connected, and 4 of 5 are: wait for the others, or remove a failed member first
    with the new member there are 4 voters and a quorum is 3, but only 2 are healthy until it has joined: wait for the others, or remove a failed member first
    shop/cp/3 is not a member: add it as a learner first
    without shop/cp/1, 1 of 2 voters would be healthy and a quorum is 2: bring another member back first
    1 of 3 voters are healthy and a quorum is 2, so etcd cannot commit any change: bring members back, or restore from a snapshot
    no healthy voter besides shop/cp/0 can become the leader (1 of 1 healthy): add one
    shop/cp/3 is still a learner, and etcd 3.5.30 allows only one: promote or remove it first
    shop/cp/3 is not healthy: after its promotion, 3 of 4 voters would be healthy and a quorum is 3; wait until it has caught up, or remove it
    allowed, 3/3, tolerates 1 after
    ");
}

#[test]
fn freshly_connected_member_neither_counts_nor_leaves_freely() {
    let ids = [id(0), id(1), id(2)];
    let members = |last| {
        [ConnectionState::Settled, ConnectionState::Settled, last]
            .iter()
            .zip(&ids)
            .map(|(link, machine)| MemberConnection {
                machine,
                learner: false,
                started: true,
                link: *link,
            })
            .collect::<Vec<_>>()
    };
    let leave = Remove(id(2));
    assert!(etcd_rules_allow(&leave, &members(ConnectionState::Down), NEW).is_ok());
    assert!(matches!(
        etcd_rules_allow(&leave, &members(ConnectionState::Fresh), NEW),
        Err(MembershipRefusal::QuorumWouldBreak { .. })
    ));
    assert!(etcd_rules_allow(&leave, &members(ConnectionState::Settled), NEW).is_ok());
}

#[test]
fn members_that_never_started_do_not_count_as_started() {
    let mut view = cluster(3, 3);
    view[1].started = false;
    view[2].started = false;
    let refused = etcd_allows(&Remove(id(0)), &view, NEW);
    assert!(matches!(
        refused,
        Err(MembershipRefusal::TooFewStarted {
            started: 0,
            needed: 2,
            ..
        })
    ));
    view.push(learner(3, true));
    let refused = etcd_allows(&Promote(id(3)), &view, NEW);
    assert!(matches!(
        refused,
        Err(MembershipRefusal::TooFewStarted {
            started: 2,
            needed: 3,
            ..
        })
    ));
    let text = refused.unwrap_err().to_string();
    assert!(text.contains("start the members"), "{text}");
    view[1].started = true;
    assert!(etcd_allows(&Promote(id(3)), &view, NEW).is_ok());
}

#[test]
fn force_overrides_policy_and_says_so_but_never_etcd() {
    let forced = |declared| Policy {
        force: true,
        ..policy(declared)
    };
    let remove =
        |view: &[MemberView], who, policy| allow_change(&Remove(id(who)), view, NEW, &policy);
    let allowed = remove(&cluster(2, 2), 1, forced(3)).expect("forced");
    assert!(matches!(
        allowed.forced,
        Some(MembershipRefusal::BelowDeclared { .. })
    ));
    let allowed = remove(&cluster(3, 3), 0, forced(3)).expect("forced");
    assert!(matches!(
        allowed.forced,
        Some(MembershipRefusal::IsLeader { .. })
    ));
    assert_eq!(
        remove(&cluster(3, 3), 2, forced(3)).expect("fine").forced,
        None
    );
    assert!(
        remove(&cluster(3, 2), 1, forced(3)).is_err(),
        "etcd's own rule"
    );
    assert!(
        remove(&cluster(1, 1), 0, forced(3)).is_err(),
        "the last voter"
    );
}

#[test]
fn change_already_made_is_allowed() {
    let mut view = cluster(3, 3);
    view.push(learner(3, true));
    let now = FailureTolerance::of(&view);
    for (change, done) in [
        (AddLearner(id(1)), true),
        (AddLearner(id(3)), true),
        (Promote(id(1)), true),
        (Promote(id(3)), false),
        (MoveLeader(id(0)), false),
        (MoveLeader(id(1)), true),
        (Remove(id(9)), true),
        (Remove(id(3)), false),
    ] {
        assert_eq!(change.is_applied(&view), done, "{change:?}");
        let allowed = allow_change(&change, &view, NEW, &policy(3)).expect("allowed");
        if done {
            assert_eq!(allowed.after, now, "{change:?}");
        }
    }
    view[3].started = false;
    assert!(!AddLearner(id(3)).is_applied(&view));
}

/// As long as there is a quorum, a dead or missing member can be removed or replaced.
#[test]
fn dead_members_can_always_be_replaced() {
    for version in [OLD, NEW] {
        for declared in 1..=9 {
            for n in 1..=9u32 {
                for h in quorum(n)..=n {
                    let view = cluster(n, h);
                    let can =
                        |change| allow_change(&change, &view, version, &policy(declared)).is_ok();
                    let remove = h < n && can(Remove(id(n - 1)));
                    let add = can(AddLearner(id(99)));
                    let expected = h < n || n < declared;
                    assert!(
                        !expected || remove || add,
                        "{version} declared {declared}: {n}/{h}"
                    );
                }
            }
        }
    }
}

fn change_of(kind: u8, who: u32) -> MemberChange {
    match kind % 6 {
        0 => AddLearner(id(who)),
        1 => Promote(id(who)),
        2 => MoveLeader(id(who)),
        3 => Restart(id(who)),
        _ => Remove(id(who)),
    }
}

/// Applies a change as etcd would. `healthy` is the state of a new member.
fn apply(change: &MemberChange, view: &mut Vec<MemberView>, healthy: bool) {
    match change {
        AddLearner(id) if view.iter().all(|m| m.machine != *id) => {
            view.push(MemberView {
                machine: id.clone(),
                learner: true,
                started: true,
                healthy,
                leader: false,
            });
        }
        AddLearner(_) => {}
        Promote(id) => {
            let member = view.iter_mut().find(|m| m.machine == *id);
            member.expect("only members are promoted").learner = false;
        }
        MoveLeader(id) => {
            let next = view
                .iter()
                .position(|m| m.healthy && !m.learner && m.machine != *id)
                .expect("a successor");
            for (at, member) in view.iter_mut().enumerate() {
                member.leader = at == next;
            }
        }
        Remove(id) => view.retain(|m| m.machine != *id),
        Restart(_) => {}
    }
}

/// Performs one action, such as `add 3`. The guard must allow it, unless the action is `recover`.
fn act(
    view: &mut Vec<MemberView>,
    action: &str,
    version: EtcdVersion,
) -> Result<(), MembershipRefusal> {
    let (verb, number) = action.split_once(' ').unwrap();
    let (machine, mut policy) = (id(number.parse().unwrap()), policy(3));
    policy.scale_down = verb == "scale-down";
    let change = match verb {
        "add" => AddLearner(machine),
        "promote" => Promote(machine),
        "hand-over" => MoveLeader(machine),
        "restart" => Restart(machine),
        "remove" | "scale-down" => Remove(machine),
        "recover" => {
            let member = view.iter_mut().find(|it| it.machine == machine).unwrap();
            member.healthy = true;
            return Ok(());
        }
        other => panic!("{other} is not an action"),
    };
    allow_change(&change, view, version, &policy)?;
    apply(&change, view, true);
    Ok(())
}

/// Columns: the members, the refused action, part of the advice, and the actions that follow it and must succeed. `V`
/// is a voter and `L` a learner, in lower case if unhealthy. The first member is the leader.
const ADVICE: &str = "\
Vvv  | add 9        | bring members back       | recover 1, recover 2, add 9
VVV  | promote 9    | add it as a learner      | add 9, promote 9
VVVL | add 9        | promote or remove it     | promote 3, add 9
VVVL | add 9        | promote or remove it     | remove 3, add 9
VVv  | add 9        | remove a failed member   | remove 2, add 9
VVv  | add 9        | wait for the others      | recover 2, add 9
VVv  | remove 1     | bring another member     | recover 2, remove 1
VVv  | restart 1    | bring another member     | recover 2, restart 1
V    | scale-down 0 | add another one first    | add 9, promote 9, hand-over 0, scale-down 0
VVVl | promote 3    | until it has caught up   | recover 3, promote 3
VVVl | promote 3    | or remove it             | remove 3, add 9, promote 9
VVV  | remove 0     | move leadership          | hand-over 0, remove 0
V    | hand-over 0  | add one                  | add 9, promote 9, hand-over 0
VV   | remove 1     | add a member first       | add 9, promote 9, remove 1
VV   | remove 1     | or ask for a scale-down  | scale-down 1";

#[test]
fn advice_of_refusals_helps() {
    for (row, version) in ADVICE.lines().flat_map(|row| [(row, OLD), (row, NEW)]) {
        let cells: Vec<_> = row.split('|').map(str::trim).collect();
        let [members, refused, advice, actions] = cells.try_into().unwrap();
        let members = (0..).zip(members.chars()).map(|(number, it)| MemberView {
            learner: "Ll".contains(it),
            leader: number == 0,
            ..member(number, it.is_uppercase())
        });
        let mut view = members.collect();
        let refusal = act(&mut view, refused, version).unwrap_err();
        assert!(refusal.to_string().contains(advice), "{row}: {refusal}");
        for action in actions.split(", ") {
            assert_eq!(act(&mut view, action, version), Ok(()), "{row}");
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn allowed_changes_never_lose_quorum(
        n in 1u32..8,
        dead in 0u32..4,
        declared in 1u32..8,
        scale_down: bool,
        new: bool,
        steps in prop::collection::vec((any::<u8>(), 0u32..10, any::<bool>()), 1..40),
    ) {
        let healthy = n.saturating_sub(dead).max(quorum(n));
        let mut view = cluster(n, healthy);
        let policy = Policy { declared, scale_down, force: false };
        let version = if new { NEW } else { OLD };
        for (kind, who, alive) in steps {
            let change = change_of(kind, who);
            let (before, members) = (FailureTolerance::of(&view), view.len());
            let Ok(allowed) = allow_change(&change, &view, version, &policy) else { continue };
            let led = view.iter().any(|m| m.leader && m.machine == *change.machine());
            apply(&change, &mut view, alive);
            prop_assert_eq!(allowed.after, FailureTolerance::of(&view), "the tolerance announced");
            prop_assert!(FailureTolerance::of(&view).spare_voters() >= 0, "{:?} took quorum", change);
            prop_assert!(!(led && matches!(change, Remove(_))), "a leader left");
            prop_assert!(view.iter().filter(|m| m.learner).count() <= 1, "two learners");
            let after = FailureTolerance::of(&view);
            let joined = after.voters == before.voters && view.len() > members;
            prop_assert!(
                !joined || before.voters == 1 || before.healthy >= quorum(before.voters + 1),
                "a quorum remains while a new member joins"
            );
            let shrunk = after.voters < before.voters;
            prop_assert!(
                !shrunk || scale_down || after.voters + 1 >= declared
                    || after.healthy == before.healthy,
                "a healthy voter left below the declared size"
            );
        }
    }
}
