//! Validates the steps, timeouts and data sets of a migration.

use super::view::{ManifestView, with_paths};
use quorate_manifest::diagnostic::{Finding, Path};
use quorate_manifest::manifest::MigratedDataSet;
use quorate_manifest::text::is_control;
use quorate_manifest::time::Span;
use std::collections::BTreeSet;

const INVALID: &str = "migration-invalid";

pub(super) fn validate(view: ManifestView<'_>, found: &mut Vec<Finding>) {
    let Some(migration) = &view.spec.migration else {
        return;
    };
    let path = |field: &str| view.spec_path("migration").field(field);
    let steps = &migration.steps;
    let are_whole_percentages = steps
        .iter()
        .all(|it| it.0 > 0 && it.0.is_multiple_of(10_000));
    if !are_whole_percentages || !steps.is_sorted_by(|a, b| a < b) {
        let message = "the steps are not whole, ascending percentages above 0%";
        found.push(
            Finding::error(INVALID, &path("steps"), message)
                .why("each step raises the share of the new cluster")
                .fix("write a list such as `[10%, 50%]`"),
        );
    }
    for (field, value, min) in [
        ("interval", migration.interval, 1),
        ("drainTimeout", migration.drain_timeout, 0),
        ("commandTimeout", migration.command_timeout, 1),
        ("catchUpTimeout", migration.catch_up_timeout, 1),
    ] {
        if !(Span::from_secs(min)..=Span::from_secs(3_600)).contains(&value.0) {
            found.push(
                Finding::error(INVALID, &path(field), format!("{field} cannot be {value}"))
                    .why("each step needs time, and the state is locked until the last one ends")
                    .fix(format!("choose a duration between {min}s and 1h")),
            );
        }
    }
    let mut names = BTreeSet::new();
    for (path, set) in with_paths(path("dataSets"), &migration.data_sets) {
        if set.name.trim().is_empty() || set.name.contains(is_control) || !names.insert(&set.name) {
            let message = format!(
                "the name `{}` is empty, unprintable or used twice",
                set.name
            );
            found.push(
                Finding::error(INVALID, &path.field("name"), message)
                    .why("the journal identifies a data set by its name")
                    .fix("give each data set a unique name"),
            );
        }
        check_commands(&path.field("commands"), set, found);
    }
}

fn check_commands(path: &Path, set: &MigratedDataSet, found: &mut Vec<Finding>) {
    let commands = &set.commands;
    for (field, command) in [
        ("writable", Some(&commands.writable)),
        ("stopWrites", Some(&commands.stop_writes)),
        ("position", Some(&commands.position)),
        ("promote", Some(&commands.promote)),
        ("follow", commands.follow.as_ref()),
    ] {
        if command.is_some_and(|it| it.trim().is_empty() || it.contains('\0')) {
            let message = format!("the command `{field}` is empty or has a null character");
            found.push(
                Finding::error(INVALID, &path.field(field), message)
                    .why("a switchover could stop writes and then fail to resume them")
                    .fix("write a shell command"),
            );
        }
    }
    if commands.follow.is_none() {
        let message = format!("the data set `{}` has no `follow` command", set.name);
        found.push(
            Finding::warning("migration-without-way-back", path, message)
                .why("the data can be switched back only if the old cluster replicates the new one")
                .fix("add a `follow` command that makes a side a replica of the other one"),
        );
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::INVALID;
    use crate::rule_cases::{RuleCase, assert_codes, case};
    use serde_json::{Value, json};

    pub(crate) fn cases() -> Vec<RuleCase> {
        let set = json!({"name": "orders", "commands": {
            "writable": "a", "stopWrites": "b", "position": "c", "promote": "d", "follow": "e",
        }});
        let valid = json!({"dataSets": [set]});
        let with = |code, path: &str, value| {
            case(code, "migration", valid.clone()).and_set(&format!("migration/{path}"), value)
        };
        vec![
            RuleCase::clean("migration", valid.clone()),
            with(INVALID, "steps", json!(["50%", "10%"])).with_error(),
            with(INVALID, "steps", json!(["0.5%"])),
            with(INVALID, "interval", json!("0s")),
            with(INVALID, "dataSets/-", set),
            with(INVALID, "dataSets/0/commands/promote", json!(" ")),
            with(
                "migration-without-way-back",
                "dataSets/0/commands/follow",
                Value::Null,
            )
            .with_warning(),
        ]
    }

    #[test]
    fn migration_rules_report_their_codes() {
        assert_codes(cases());
    }
}
