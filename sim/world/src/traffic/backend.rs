//! The backends of a load balancer, and how HAProxy tracks their health.
//!
//! This module does not depend on timers or the network: check results come in, and intervals go out.

use crate::ids::EndpointId;
use crate::traffic::env::BackendRef;
use crate::traffic::forward::ForwardSettings;
use crate::traffic::steering::BackendSteering;
use quorate_manifest::time::{Span, Time};

/// A backend of a listener.
#[derive(Debug, Clone)]
pub(crate) struct BackendState {
    pub(crate) machine: EndpointId,
    /// Distinguishes this backend from earlier ones with the same index.
    pub(crate) serial: u16,
    /// HAProxy's counter: `rise + fall - 1` is fully up, below `rise` is down.
    pub(crate) health: u8,
    /// When the last check started. Paused checks resume on the schedule that follows from this time.
    pub(crate) checked_at: Time,
    /// Set while the health checks are paused because their result is known in advance; the value is that result.
    pub(crate) paused: Option<KnownCheck>,
}

/// The result of checks that could only confirm the state of a backend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KnownCheck {
    Passes,
    TimesOut,
}

impl KnownCheck {
    /// The time from the start of one such check to the start of the next.
    pub(crate) fn period(self, settings: &ForwardSettings) -> Span {
        match self {
            Self::Passes => settings.interval,
            Self::TimesOut => settings.check_connect_timeout + settings.down_interval,
        }
    }
}

/// The effect of a check result on a backend's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BackendTransition {
    Stays,
    GoesDown,
    ComesUp,
}

impl BackendState {
    pub(crate) fn is_up(&self, settings: &ForwardSettings) -> bool {
        self.health >= settings.rise
    }

    pub(crate) fn is_fully_up(&self, settings: &ForwardSettings) -> bool {
        self.health + 1 == settings.rise + settings.fall
    }

    /// Counts a check result with HAProxy's rules for `rise` and `fall`.
    pub(crate) fn count(&mut self, settings: &ForwardSettings, ok: bool) -> BackendTransition {
        let max_health = settings.rise + settings.fall - 1;
        match (ok, self.is_up(settings)) {
            (true, true) => {
                self.health = (self.health + 1).min(max_health);
                BackendTransition::Stays
            }
            (true, false) => {
                self.health += 1;
                if self.health < settings.rise {
                    return BackendTransition::Stays;
                }
                self.health = max_health;
                BackendTransition::ComesUp
            }
            (false, true) => {
                self.health -= 1;
                if self.health >= settings.rise {
                    return BackendTransition::Stays;
                }
                self.health = 0;
                BackendTransition::GoesDown
            }
            (false, false) => {
                self.health = 0;
                BackendTransition::Stays
            }
        }
    }

    /// The interval to the next check, as HAProxy chooses it.
    pub(crate) fn next_check_after(&self, settings: &ForwardSettings) -> Span {
        if self.is_fully_up(settings) {
            settings.interval
        } else if self.health == 0 {
            settings.down_interval
        } else {
            settings.fast_interval
        }
    }
}

/// The backends of one `backend` section in HAProxy's configuration.
#[derive(Debug, Clone)]
pub(super) struct BackendList {
    pub(super) settings: ForwardSettings,
    /// A backend keeps its index, because timers identify it by index and serial.
    slots: Vec<Option<BackendState>>,
    /// Healthy machines, in order of index.
    up: Vec<EndpointId>,
    pub(super) steering: BackendSteering,
    /// The order in which the healthy machines get connections.
    rotation: Vec<EndpointId>,
    cursor: usize,
    /// Counts the retries that went to a backend outside the rotation.
    retries: usize,
    last_serial: u16,
}

impl BackendList {
    pub(super) fn new(settings: ForwardSettings) -> Self {
        Self {
            settings,
            slots: Vec::new(),
            up: Vec::new(),
            steering: BackendSteering::default(),
            rotation: Vec::new(),
            cursor: 0,
            retries: 0,
            last_serial: 0,
        }
    }

    fn update_rotation(&mut self) {
        let settings = self.settings;
        self.up.clear();
        let backends = self.slots.iter().flatten();
        self.up
            .extend(backends.filter(|b| b.is_up(&settings)).map(|b| b.machine));
        self.rotation = self.steering.rotation(&self.up);
    }

    pub(super) fn steer(&mut self, steering: &BackendSteering) {
        if self.steering != *steering {
            self.steering = steering.clone();
            self.update_rotation();
        }
    }

    /// Whether some backends are up and others are not.
    pub(super) fn is_partly_up(&self) -> bool {
        !self.up.is_empty() && self.up.len() < self.slots.iter().flatten().count()
    }

    /// The next backend in the rotation.
    #[inline(always)]
    pub(super) fn next(&self) -> Option<EndpointId> {
        self.rotation.get(self.next_index()).copied()
    }

    /// Advances the rotation, because its next backend gets a connection.
    #[inline(always)]
    pub(super) fn advance(&mut self) {
        self.cursor = self.next_index() + 1;
    }

    /// Undoes the last `advance`, because the connection was not made after all.
    pub(super) fn rewind(&mut self) {
        self.cursor = self
            .cursor
            .checked_sub(1)
            .unwrap_or(self.rotation.len() - 1);
    }

    #[inline(always)]
    fn next_index(&self) -> usize {
        if self.cursor < self.rotation.len() {
            self.cursor
        } else {
            0
        }
    }

    /// Picks the next backend by round robin, and skips `avoid` if there is another backend.
    pub(super) fn pick(&mut self, avoid: Option<EndpointId>) -> Option<EndpointId> {
        for _ in 0..2 {
            let Some(machine) = self.next() else {
                self.cursor = 0;
                return None;
            };
            self.advance();
            if Some(machine) != avoid || self.up.len() == 1 {
                return Some(machine);
            }
        }
        // The only backend at the load balancer's own provider has failed, so the retry goes to another provider.
        let mut others = self.steering.usable(&self.up);
        others.retain(|it| Some(*it) != avoid);
        self.retries += 1;
        let index = self.retries.checked_rem(others.len());
        index.map(|index| others[index]).or(avoid)
    }

    #[cfg(test)]
    pub(super) fn is_up(&self, machine: EndpointId) -> bool {
        self.up.contains(&machine)
    }

    /// Whether a backend other than `machine` is up.
    pub(super) fn has_other(&self, machine: EndpointId) -> bool {
        self.up.iter().any(|&up| up != machine)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.up.is_empty()
    }

    pub(super) fn backend(&mut self, id: BackendRef) -> Option<&mut BackendState> {
        let backend = self.slots.get_mut(usize::from(id.slot))?.as_mut()?;
        (backend.serial == id.serial).then_some(backend)
    }

    pub(super) fn count(&mut self, id: BackendRef, ok: bool) -> BackendTransition {
        let settings = self.settings;
        let transition = self
            .backend(id)
            .map_or(BackendTransition::Stays, |backend| {
                backend.count(&settings, ok)
            });
        if transition != BackendTransition::Stays {
            self.update_rotation();
        }
        transition
    }

    /// Resets one backend as a restart of the process does: it counts as up until one check fails.
    pub(super) fn reset(&mut self, id: BackendRef) {
        let rise = self.settings.rise;
        if let Some(backend) = self.backend(id) {
            backend.health = rise;
        }
        self.update_rotation();
    }

    /// Indices and serials of backends whose checks are paused.
    pub(super) fn paused(&self) -> impl Iterator<Item = (u16, u16)> {
        let slots = self.slots.iter().enumerate();
        slots.filter_map(|(slot, backend)| {
            let backend = backend
                .as_ref()
                .filter(|backend| backend.paused.is_some())?;
            Some((slot as u16, backend.serial))
        })
    }

    /// Reloads with new settings, which resets the health checks as a restart does.
    pub(super) fn reload(&mut self, settings: ForwardSettings) {
        self.settings = settings;
        self.restart();
    }

    /// Resets all backends, because the process has restarted: each counts as up until one check fails.
    pub(super) fn restart(&mut self) {
        let rise = self.settings.rise;
        for backend in self.slots.iter_mut().flatten() {
            backend.health = rise;
        }
        self.update_rotation();
    }

    /// Sets the backends. Removed ones get no new connections but keep their existing ones. Returns the indices and
    /// serials of the new backends.
    pub(super) fn set(&mut self, machines: &[EndpointId]) -> Vec<(u16, u16)> {
        // For each machine, whether it should be a backend but is not one yet.
        let id_limit = machines
            .iter()
            .max()
            .map_or(0, |last| usize::from(*last) + 1);
        let mut missing = vec![false; id_limit];
        for &machine in machines {
            missing[usize::from(machine)] = true;
        }
        for slot in &mut self.slots {
            let machine = slot.as_ref().map(|backend| usize::from(backend.machine));
            let desired = machine.and_then(|machine| missing.get_mut(machine));
            if !desired.is_some_and(std::mem::take) {
                *slot = None;
            }
        }
        let mut added = Vec::new();
        let mut slot = 0;
        for &machine in machines {
            if !std::mem::take(&mut missing[usize::from(machine)]) {
                continue;
            }
            while self.slots.get(slot).is_some_and(Option::is_some) {
                slot += 1;
            }
            self.last_serial = self.last_serial.wrapping_add(1);
            let backend = Some(BackendState {
                machine,
                serial: self.last_serial,
                health: self.settings.rise,
                checked_at: Time::ZERO,
                paused: None,
            });
            match self.slots.get_mut(slot) {
                Some(free) => *free = backend,
                None => self.slots.push(backend),
            }
            added.push((slot as u16, self.last_serial));
        }
        self.update_rotation();
        added
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::ListenerId;
    use quorate_manifest::manifest::{BackendCheck, LbKind};

    /// A list with one backend, and the reference for its checks.
    fn single_backend(settings: ForwardSettings) -> (BackendList, BackendRef) {
        let mut backends = BackendList::new(settings);
        let (slot, serial) = backends.set(&[7].map(EndpointId))[0];
        let id = BackendRef {
            load_balancer: EndpointId(0),
            listener: ListenerId(0),
            slot,
            serial,
            with_etcd: false,
        };
        (backends, id)
    }

    #[test]
    fn backend_counts_rise_and_fall_like_haproxy() {
        let settings = ForwardSettings::of(LbKind::Api, &BackendCheck::default());
        let (mut backends, id) = single_backend(settings);
        let fast = settings.fast_interval;
        // (whether the check passes, the transition, the interval to the next check)
        let steps = [
            (true, BackendTransition::Stays, settings.interval),
            (false, BackendTransition::Stays, fast),
            (true, BackendTransition::Stays, settings.interval),
            (false, BackendTransition::Stays, fast),
            (false, BackendTransition::GoesDown, settings.down_interval),
            (false, BackendTransition::Stays, settings.down_interval),
            (true, BackendTransition::Stays, fast),
            (false, BackendTransition::Stays, settings.down_interval),
            (true, BackendTransition::Stays, fast),
            (true, BackendTransition::ComesUp, settings.interval),
        ];
        for (step, (ok, transition, next)) in steps.into_iter().enumerate() {
            assert_eq!(backends.count(id, ok), transition, "step {step}");
            let backend = backends.backend(id).expect("it stays configured");
            assert_eq!(backend.next_check_after(&settings), next, "step {step}");
        }
    }

    #[test]
    fn new_backend_goes_down_at_its_first_failed_check() {
        let settings = ForwardSettings::of(LbKind::Ingress, &BackendCheck::default());
        let (mut backends, id) = single_backend(settings);
        assert_eq!(backends.count(id, false), BackendTransition::GoesDown);
        assert!(backends.is_empty());
    }

    #[test]
    fn pick_rotates_and_avoids_the_last_backend() {
        let settings = ForwardSettings::of(LbKind::Api, &BackendCheck::default());
        let mut backends = BackendList::new(settings);
        backends.set(&[4, 5, 6].map(EndpointId));
        let turns: Vec<_> = (0..4).filter_map(|_| backends.pick(None)).collect();
        assert_eq!(turns, [4, 5, 6, 4].map(EndpointId));
        assert_eq!(backends.pick(Some(EndpointId(5))), Some(EndpointId(6)));
        backends.set(&[6].map(EndpointId));
        assert_eq!(
            backends.pick(Some(EndpointId(6))),
            Some(EndpointId(6)),
            "the only one"
        );
        assert!(!backends.has_other(EndpointId(6)));
    }

    #[test]
    fn set_keeps_the_slots_of_remaining_backends() {
        let settings = ForwardSettings::of(LbKind::Api, &BackendCheck::default());
        let mut backends = BackendList::new(settings);
        let first = backends.set(&[4, 5, 6, 7].map(EndpointId));
        assert_eq!(first, [(0, 1), (1, 2), (2, 3), (3, 4)]);
        assert!(
            backends.set(&[5, 7].map(EndpointId)).is_empty(),
            "none is new"
        );
        assert_eq!(backends.up, [5, 7].map(EndpointId));
        // New backends fill the free slots first. Duplicate machines are added once.
        let new = backends.set(&[7, 9, 9, 8, 5, 2].map(EndpointId));
        assert_eq!(new, [(0, 5), (2, 6), (4, 7)]);
        assert_eq!(backends.up, [9, 5, 8, 7, 2].map(EndpointId));
        backends.set(&[]);
        assert!(backends.is_empty());
    }
}
