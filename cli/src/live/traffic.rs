//! `quorate traffic`: sets a provider's `avoid` field in the user's manifest file and applies it, so that no later
//! command or service reverts the change. Planning first waits for every unreachable machine, so the witnesses (the
//! failover agents on the control plane nodes) are notified before the plan is made.

use super::apply::{apply_with_defaults, ask};
use super::migration;
use crate::advised_file::overlay::apply_to_overlay;
use crate::args::{TrafficArgs, TrafficCommand};
use crate::exit::Exit;
use crate::input::{IncludedFile, load_again, load_files};
use crate::live::{context_of, refuse};
use crate::read_manifest::read_manifest_quietly;
use crate::terminal;
use quorate_manifest::text::plain;
use quorate_operations::witnesses;
use quorate_planning::advice::PatchOperation;
use std::fs;
use std::io::{self, IsTerminal as _, Write as _};

/// Why `avoid` could not be changed in a manifest file.
#[derive(Debug, thiserror::Error)]
enum AvoidError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(
        "the file is not a Quorate manifest, or has errors: see `quorate check`, and convert an InputManifest with `quorate render`"
    )]
    NoManifest,
    #[error("there is no provider `{provider}`, only {}", .known.join(", "))]
    UnknownProvider {
        provider: String,
        known: Vec<String>,
    },
    #[error(
        "the file cannot be edited automatically: set `avoid: {avoid}` on the provider \
         `{provider}`, and apply the manifest"
    )]
    NotEditable { provider: String, avoid: bool },
}

pub(crate) fn run(command: &TrafficCommand) -> Exit {
    let (args, avoid) = match command {
        TrafficCommand::Avoid(args) => (args, true),
        TrafficCommand::Restore(args) => (args, false),
        TrafficCommand::Shift(args) => return migration::shift(args),
        TrafficCommand::Switchover(args) => return migration::switchover(args),
        TrafficCommand::Status(args) => return migration::status(args),
    };
    let file = args.wanted.file.display();
    if let Err(why) = rewrite_manifest(args, avoid) {
        return refuse(&format!("{file}: {why}"));
    }
    let verb = if avoid { "avoids" } else { "no longer avoids" };
    let message = format!("{file} {verb} {}", args.provider);
    terminal::eprint(&format!("{}.\n", plain(&message)));
    let confirm = |question: &str| {
        args.yes || (io::stdin().is_terminal() && ask::confirm_reversible(question))
    };
    if let Some(manifest) = read_manifest_quietly(&args.wanted)
        && let Some((notified, count)) =
            witnesses::send_avoided(&context_of(&manifest, &args.wanted.live), confirm)
    {
        terminal::eprint(&format!(
            "{notified} of {count} control plane nodes now apply this to the endpoints of Services.\n"
        ));
    }
    let exit = apply_with_defaults(&args.wanted, args.yes);
    if exit != Exit::Fine {
        terminal::eprint(
            "The change remains in the manifest, so a `quorate run` that reads this file will \
             apply it.\n",
        );
    }
    exit
}

fn rewrite_manifest(args: &TrafficArgs, avoid: bool) -> Result<(), AvoidError> {
    let path = fs::canonicalize(&args.wanted.file)?;
    let text = fs::read_to_string(&path)?;
    let (name, cluster) = (
        args.wanted.file.to_string_lossy(),
        args.wanted.cluster.as_deref(),
    );
    let (_, bases) = load_files(&name, text.as_bytes(), cluster);
    let text = with_avoid(&text, &bases, cluster, &args.provider, avoid)?;
    // Write a new file and rename it, so that a full disk cannot truncate the manifest.
    let temp_path = path.with_added_extension("quorate-new");
    let mut file = fs::File::create(&temp_path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::set_permissions(&temp_path, fs::metadata(&path)?.permissions())?;
    fs::rename(temp_path, &path)?;
    // The witnesses are notified before the journal records the change, so only the file makes the intent durable.
    Ok(fs::File::open(path.parent().unwrap_or(&path))?.sync_all()?)
}

/// Returns the manifest's text with the provider's `avoid` field set. Fails if the edit would change anything else.
fn with_avoid(
    text: &str,
    bases: &[IncludedFile],
    cluster: Option<&str>,
    provider: &str,
    avoid: bool,
) -> Result<String, AvoidError> {
    let load = |text: &str| {
        let loaded = load_again(text.as_bytes(), bases, cluster);
        loaded.document()?;
        loaded.manifest
    };
    let mut expected = load(text).ok_or(AvoidError::NoManifest)?;
    let providers = &mut expected.spec.providers;
    let Some(index) = providers.iter().position(|it| it.name == provider) else {
        return Err(AvoidError::UnknownProvider {
            provider: provider.to_owned(),
            known: providers.iter().map(|it| it.name.clone()).collect(),
        });
    };
    if std::mem::replace(&mut providers[index].avoid, avoid) == avoid {
        return Ok(text.to_owned());
    }
    let path = format!("/spec/providers/{index}/avoid");
    let operation = if avoid {
        PatchOperation::Add {
            path,
            value: true.into(),
        }
    } else {
        PatchOperation::Remove { path }
    };
    let new_text = apply_to_overlay(text, bases, cluster, &operation)
        .filter(|new_text| load(new_text) == Some(expected));
    new_text.ok_or_else(|| AvoidError::NotEditable {
        provider: provider.to_owned(),
        avoid,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_of_a_base_is_avoided_in_the_manifest_itself() {
        let text = "apiVersion: quorate.dev/v1\nkind: Cluster\nextends: a\nmetadata: { name: b }\n";
        let base = include_str!("../../../scenarios/manifests/three-clouds.yaml");
        let avoiding = with_avoid(base, &[], None, "aws", true).unwrap();
        for (base, avoid, line) in [
            (base, true, "avoid: true"),
            (&avoiding, false, "avoid: null"),
        ] {
            let bases = [IncludedFile {
                name: "a".to_owned(),
                path: "a".to_owned(),
                bytes: base.into(),
            }];
            let changed = with_avoid(text, &bases, None, "aws", avoid).unwrap();
            let added = format!("spec:\n  providers:\n    - {{ name: aws, {line} }}\n");
            assert_eq!(changed, format!("{text}{added}"));
            let back = with_avoid(&changed, &bases, None, "aws", !avoid).unwrap();
            assert!(!back.contains(line), "{back}");
        }
    }

    #[test]
    fn a_restored_manifest_has_its_old_bytes() {
        let block = include_str!("../../../scenarios/manifests/three-clouds.yaml");
        let flow = include_str!("../../../scenarios/manifests/three-switches.yaml");
        for (text, provider) in [
            (block, "aws"),
            (&block.replace('\n', "\r\n"), "aws"),
            (flow, "b"),
        ] {
            let avoided = with_avoid(text, &[], None, provider, true).unwrap();
            assert!(avoided.contains("avoid: true"));
            assert_eq!(
                with_avoid(&avoided, &[], None, provider, true).unwrap(),
                avoided
            );
            assert_eq!(
                with_avoid(&avoided, &[], None, provider, false).unwrap(),
                text
            );
        }
        assert!(
            with_avoid(block, &[], None, "asw", true)
                .unwrap_err()
                .to_string()
                .contains("only htz, aws")
        );
    }
}
