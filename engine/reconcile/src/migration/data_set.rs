//! Runs the commands of one data set (a migrated database), and parses their output. Unknown output is an error.

use super::world::MigrationError::Failed;
use super::world::{DataCommand, MigrationResult, MigrationWorld, catch_failure};
use quorate_manifest::manifest::{MigratedDataSet, Migration};
use quorate_manifest::time::Span;
use quorate_model::traffic::ClusterSide;

/// The time between two attempts of a check.
const POLL_INTERVAL: Span = Span::from_ms(50);
/// A read-only command gets `catchUpTimeout`, but at least this time.
const MIN_READ_TIMEOUT: Span = Span::from_secs(3);

/// Runs the commands of one data set in a world.
pub struct DataSetCommands<'a> {
    pub(super) world: &'a mut dyn MigrationWorld,
    pub(super) settings: &'a Migration,
    pub(super) set: &'a MigratedDataSet,
    /// Whether an earlier command with an unknown outcome can still take effect.
    pub(super) unsettled: bool,
    /// Whether an earlier process started the switchover.
    pub(super) is_resumed: bool,
}

impl<'a> DataSetCommands<'a> {
    /// Prepares to run the commands of `set`.
    pub fn new(
        world: &'a mut dyn MigrationWorld,
        settings: &'a Migration,
        set: &'a MigratedDataSet,
    ) -> Self {
        Self {
            world,
            settings,
            set,
            unsettled: false,
            is_resumed: false,
        }
    }

    /// Whether a side accepts writes.
    pub fn is_writable(&mut self, side: ClusterSide) -> MigrationResult<bool> {
        self.read(
            DataCommand::Writable,
            side,
            parse_writable,
            "`true` or `false`",
        )
    }

    pub(super) fn position(&mut self, side: ClusterSide) -> MigrationResult<u128> {
        self.read(
            DataCommand::Position,
            side,
            parse_position,
            "an integer or a log sequence number",
        )
    }

    pub(super) fn fail<T>(&self, why: &str) -> MigrationResult<T> {
        Err(Failed(format!("{}: {why}", self.set.name)))
    }

    pub(super) fn run(
        &mut self,
        command: DataCommand,
        side: ClusterSide,
    ) -> MigrationResult<String> {
        let timeout = if command.is_read_only() {
            self.settings.catch_up_timeout.0.max(MIN_READ_TIMEOUT)
        } else {
            self.settings.command_timeout.0
        };
        catch_failure(self.world.run(self.set, command, side, timeout))?.or_else(|why| {
            self.unsettled |= !command.is_read_only();
            self.fail(&format!(
                "`{}` failed for the {} cluster: {why}",
                command.name(),
                side.name()
            ))
        })
    }

    fn read<T>(
        &mut self,
        command: DataCommand,
        side: ClusterSide,
        parse: fn(&str) -> Option<T>,
        expected: &str,
    ) -> MigrationResult<T> {
        let output = self.run(command, side)?;
        if let Some(value) = parse(output.trim()) {
            return Ok(value);
        }
        let excerpt: String = output.trim().chars().take(60).collect();
        let (command, side) = (command.name(), side.name());
        self.fail(&format!(
            "`{command}` printed {excerpt:?} for the {side} cluster, but must print {expected}"
        ))
    }

    /// Repeats a check until it passes, or until `catchUpTimeout` has expired.
    fn poll_until(
        &mut self,
        check: impl Fn(&mut Self) -> MigrationResult<()>,
    ) -> MigrationResult<()> {
        let deadline = self.world.now() + self.settings.catch_up_timeout.0;
        loop {
            match check(self) {
                Err(Failed(_)) if self.world.now() < deadline => self.world.sleep(POLL_INTERVAL),
                result => return result,
            }
        }
    }

    /// Waits until a side reports the expected writability.
    pub(super) fn require_writable(
        &mut self,
        side: ClusterSide,
        expected: bool,
    ) -> MigrationResult<()> {
        self.poll_until(|it| match (it.is_writable(side)?, expected) {
            (true, false) => it.fail(&format!("the {} cluster is still writable", side.name())),
            (false, true) => it.fail(&format!("the {} cluster is not writable", side.name())),
            _ => Ok(()),
        })
    }

    /// Checks, while writes continue, that the target reaches the position that the source has now.
    pub(super) fn require_replication(&mut self, to: ClusterSide) -> MigrationResult<()> {
        let source = self.position(to.other())?;
        self.poll_until(|it| {
            let target = it.position(to)?;
            if target < source || (target > source && target > it.position(to.other())?) {
                return it.fail_on_gap(to, target, source);
            }
            Ok(())
        })
    }

    /// Waits for equal replication positions. The source is read last, so a write between the reads makes them differ.
    pub(super) fn require_equal(&mut self, to: ClusterSide) -> MigrationResult<()> {
        self.poll_until(|it| {
            let (target, source) = (it.position(to)?, it.position(to.other())?);
            if target != source {
                return it.fail_on_gap(to, target, source);
            }
            Ok(())
        })
    }

    fn fail_on_gap(&self, to: ClusterSide, target: u128, source: u128) -> MigrationResult<()> {
        let relation = if target < source {
            "behind"
        } else {
            "ahead of"
        };
        let (from, to, gap) = (to.other().name(), to.name(), target.abs_diff(source));
        self.fail(&format!(
            "the position of the {to} cluster is {gap} {relation} that of the {from} cluster"
        ))
    }

    /// Makes a side writable. Writes are paused until that succeeds, so it is tried three times.
    pub(super) fn promote(&mut self, side: ClusterSide) -> MigrationResult<()> {
        let mut attempt = 1;
        loop {
            let result = self.run(DataCommand::Promote, side);
            match result.and_then(|_| self.require_writable(side, true)) {
                Err(Failed(_)) if attempt < 3 => self.world.sleep(POLL_INTERVAL.times(4 * attempt)),
                result => return result,
            }
            self.unsettled = true;
            attempt += 1;
        }
    }

    /// Waits until no earlier command can take effect any more, and calls `watch` every second.
    pub(super) fn settle(
        &mut self,
        watch: impl Fn(&mut Self) -> MigrationResult<()>,
    ) -> MigrationResult<()> {
        let (name, timeout) = (&self.set.name, self.settings.command_timeout.0);
        self.world.announce(&format!(
            "{name}: waiting {timeout}, because an earlier command can still take effect"
        ));
        let deadline = self.world.now() + timeout;
        loop {
            self.world.sleep(Span::from_secs(1));
            let is_over = self.world.now() >= deadline;
            watch(self)?;
            self.world.check_stop()?;
            if is_over {
                return Ok(());
            }
        }
    }
}

fn parse_writable(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "1" => Some(true),
        "false" | "f" | "no" | "0" => Some(false),
        _ => None,
    }
}

fn parse_position(text: &str) -> Option<u128> {
    let hex = |text: &str| u32::from_str_radix(text, 16).ok().map(u128::from);
    match text.split_once('/') {
        Some((high, low)) => Some((hex(high)? << 32) | hex(low)?),
        None => text.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_output_is_unknown() {
        for text in ["", "NULL", "off", "1\n1", "-1", "0/", "ERROR: timeout"] {
            assert_eq!(
                (parse_position(text), parse_writable(text)),
                (None, None),
                "{text}"
            );
        }
    }

    #[test]
    fn positions_are_compared_as_numbers() {
        assert_eq!(parse_position("10"), Some(10));
        assert_eq!(parse_position("1/A"), Some(0x1_0000_000a));
    }
}
