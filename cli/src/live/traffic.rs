//! `quorate traffic`: changes `avoid` of a provider in the user's file, and applies it. So no later command and no
//! service takes the change back.

use super::apply::apply_plainly;
use crate::advised_file::edit::edited;
use crate::args::{TrafficArgs, TrafficCommand};
use crate::exit::Exit;
use crate::terminal;
use quorate_engine::manifest::load;
use quorate_planning::advice::PatchOperation;
use quorate_report::plain;
use std::fs;

pub(crate) fn run(command: &TrafficCommand) -> Exit {
    let (args, avoid) = match command {
        TrafficCommand::Avoid(args) => (args, true),
        TrafficCommand::Restore(args) => (args, false),
    };
    let file = args.wanted.file.display();
    if let Err(why) = rewrite(args, avoid) {
        terminal::eprint(&format!("error: {}\n", plain(&format!("{file}: {why}"))));
        return Exit::Failed;
    }
    let verb = if avoid { "avoids" } else { "no longer avoids" };
    let news = format!("{file} {verb} {}", args.provider);
    terminal::eprint(&format!("{}.\n", plain(&news)));
    let exit = apply_plainly(&args.wanted, args.yes);
    if exit != Exit::Fine {
        terminal::eprint(
            "The file stays changed: a `quorate run` that reads it carries that out.\n",
        );
    }
    exit
}

fn rewrite(args: &TrafficArgs, avoid: bool) -> Result<(), Box<dyn std::error::Error>> {
    let path = fs::canonicalize(&args.wanted.file)?;
    let text = fs::read_to_string(&path)?;
    let text = with_avoid(&text, args.wanted.cluster.as_deref(), &args.provider, avoid)?;
    // On a full disk the manifest has to stay whole.
    let new = path.with_added_extension("quorate-new");
    fs::write(&new, text)?;
    fs::set_permissions(&new, fs::metadata(&path)?.permissions())?;
    Ok(fs::rename(new, path)?)
}

fn with_avoid(
    text: &str,
    cluster: Option<&str>,
    provider: &str,
    avoid: bool,
) -> Result<String, String> {
    let read = |text: &str| load(text.as_bytes(), cluster).manifest;
    let mut meant = read(text)
        .ok_or("it is no manifest in Quorate's format, or has mistakes: see `quorate check`")?;
    let providers = &mut meant.spec.providers;
    let Some(at) = providers.iter().position(|it| it.name == provider) else {
        let names: Vec<_> = providers.iter().map(|it| &*it.name).collect();
        return Err(format!(
            "there is no provider `{provider}`, only {}",
            names.join(", ")
        ));
    };
    if std::mem::replace(&mut providers[at].avoid, avoid) == avoid {
        return Ok(text.to_owned());
    }
    let path = format!("/spec/providers/{at}/avoid");
    let operation = match avoid {
        true => PatchOperation::Add {
            path,
            value: true.into(),
        },
        false => PatchOperation::Remove { path },
    };
    let new = edited(text, None, &operation).filter(|new| read(new) == Some(meant));
    new.ok_or(format!(
        "write `avoid: {avoid}` at `{provider}` yourself, and apply it"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_manifest_has_its_old_bytes() {
        let block = include_str!("../../../scenarios/manifests/three-clouds.yaml");
        let flow = include_str!("../../../scenarios/manifests/three-switches.yaml");
        for (text, provider) in [
            (block, "aws"),
            (&block.replace('\n', "\r\n"), "aws"),
            (flow, "b"),
        ] {
            let avoided = with_avoid(text, None, provider, true).unwrap();
            assert!(avoided.contains("avoid: true"));
            assert_eq!(with_avoid(&avoided, None, provider, true).unwrap(), avoided);
            assert_eq!(with_avoid(&avoided, None, provider, false).unwrap(), text);
        }
        assert!(
            with_avoid(block, None, "asw", true)
                .unwrap_err()
                .contains("only htz, aws")
        );
    }
}
