//! Requests that start and restart machines.

use super::*;

const BOOT: Span = Span::from_secs(400);

#[test]
fn stopped_machine_starts_with_what_was_installed() {
    for verb in [Verb::Start, Verb::Restart] {
        let mut world = world(1);
        let machine = world.up("htz", 1);
        world.host(Verb::Create, &os(&machine)).unwrap();
        assert!(world.cloud.stop(&mut world.env, &machine.id));
        assert_eq!(world.state(&machine), MachineState::Stopped);
        assert_eq!(world.provider(verb, &machine), Ok(Reply::Done));
        assert_eq!(world.state(&machine), MachineState::Running);
        world.advance(BOOT);
        assert!(world.is_up(&machine));
        assert_eq!(world.cloud.installed(&machine.id).count(), 1);
    }
}

#[test]
fn restart_cures_a_machine_that_hangs_and_a_start_does_not() {
    for (verb, cures) in [(Verb::Start, false), (Verb::Restart, true)] {
        let mut world = world(1);
        let machine = world.up("htz", 1);
        assert!(world.cloud.pause(&mut world.env, &machine.id));
        assert_eq!(world.provider(verb, &machine), Ok(Reply::Done));
        world.advance(BOOT);
        assert_eq!(world.is_up(&machine), cures, "{verb}");
    }
}

#[test]
fn no_request_cures_a_power_cut() {
    let mut world = world(1);
    let machine = world.up("htz", 1);
    assert!(world.cloud.kill(&mut world.env, &machine.id));
    for verb in [Verb::Start, Verb::Restart] {
        assert_eq!(world.provider(verb, &machine), Ok(Reply::Done));
        world.advance(BOOT);
        assert!(!world.is_up(&machine), "{verb}");
    }
}

#[test]
fn lost_machine_and_static_host_cannot_be_started() {
    let mut world = world(1);
    let machine = world.up("htz", 1);
    assert!(world.cloud.destroy(&mut world.env, &machine.id));
    let host = static_host(1, "192.0.2.1");
    world.place(&host);
    assert!(world.cloud.stop(&mut world.env, &host.id));
    let shown = world.state(&host);
    assert_eq!(shown, MachineState::Running, "nothing shows that it is off");
    for verb in [Verb::Start, Verb::Restart] {
        assert_eq!(world.failure(verb, &machine), ErrorClass::NotFound);
        assert_eq!(world.failure(verb, &host), ErrorClass::Invalid);
    }
}
