//! `quorate run` and `quorate standby`: start the service, which is in `quorate-run`.

mod unit;

use crate::args::{ClusterArgs, DEFAULT_INTERVAL_S, DEFAULT_REMOVAL_DELAY_S, RunArgs, StandbyArgs};
use crate::exit::Exit;
use crate::input::all_bytes;
use crate::live::{STDERR, exit_of, fail, refuse, unfinished};
use crate::read_manifest::read_manifest_of;
use quorate_bucket::BucketUrl;
use quorate_manifest::manifest::{DEFAULT_REPAIR_TIMEOUT_S, Manifest, ProviderKind};
use quorate_operations::runtime;
use quorate_run::{ManifestFile, ServiceExit, ServiceSettings, check_standby, standby_manifest};
use quorate_state::StateStore;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// How long a standby that is not allowed to run waits before it exits, because each restart reads the whole state.
const RESTART_DELAY: Duration = Duration::from_secs(300);

pub(crate) fn run(args: &RunArgs) -> Exit {
    if args.unit {
        return unit::print(args);
    }
    if args.wanted.file == Path::new("-") {
        return refuse("the service reads its manifest again when it changes: give it as a file");
    }
    let manifest = match read_manifest_of(&args.wanted) {
        Ok(manifest) => manifest,
        Err(exit) => return exit,
    };
    if let Some(warning) = short_timeout_warning(&manifest, args.patience) {
        STDERR.line(&warning);
    }
    let settings = ServiceSettings {
        file: Some(Arc::new(args.wanted.clone())),
        state: args.wanted.live.state.clone(),
        agent: args.wanted.live.agent.clone(),
        interval_s: args.interval,
        repair_timeout_s: args.patience,
        removal_delay_s: args.notice,
        listen: args.listen,
        messages: STDERR,
    };
    serve(&settings, manifest)
}

/// Warns about a repair timeout below the default at AWS or Azure, which have no hard reset and so restart slowly.
fn short_timeout_warning(manifest: &Manifest, timeout_s: u64) -> Option<String> {
    let spec = &manifest.spec;
    let slow = spec.providers.iter().find(|provider| {
        matches!(provider.kind, ProviderKind::Aws | ProviderKind::Azure)
            && spec
                .node_pools
                .iter()
                .any(|it| it.provider == provider.name)
    })?;
    (timeout_s < DEFAULT_REPAIR_TIMEOUT_S).then(|| {
        format!(
            "warning: the provider {} can take minutes to restart a machine, so a repair may delete one that is about \
             to return: set `--repair-timeout` to at least {DEFAULT_REPAIR_TIMEOUT_S}",
            slow.name
        )
    })
}

/// Runs the service with the manifest that is stored in the state. With `--check`, only verifies that it could run.
pub(crate) fn standby(args: &StandbyArgs) -> Exit {
    if !BucketUrl::is_bucket_path(&args.state) {
        return refuse("a standby needs the state in a bucket: `--state s3://BUCKET/PREFIX`");
    }
    let store = match StateStore::open_read_only(&args.state) {
        Ok(store) => store,
        Err(error) => return refuse(&error),
    };
    let manifest = match standby_manifest(&store) {
        Ok(manifest) if args.check => {
            return exit_of(runtime::block_on(check_standby(&manifest, &store)).map_err(fail));
        }
        Ok(manifest) => manifest,
        Err(why) => {
            drop(store);
            let exit = refuse(&why);
            std::thread::sleep(if args.check {
                Duration::ZERO
            } else {
                RESTART_DELAY
            });
            return exit;
        }
    };
    drop(store);
    let settings = ServiceSettings {
        file: None,
        state: Some(args.state.clone()),
        agent: None,
        interval_s: DEFAULT_INTERVAL_S,
        repair_timeout_s: DEFAULT_REPAIR_TIMEOUT_S,
        removal_delay_s: DEFAULT_REMOVAL_DELAY_S,
        listen: args.listen,
        messages: STDERR,
    };
    serve(&settings, manifest)
}

fn serve(settings: &ServiceSettings, manifest: Arc<Manifest>) -> Exit {
    match runtime::runtime().block_on(quorate_run::serve(settings, manifest)) {
        ServiceExit::Stopped => Exit::Fine,
        ServiceExit::Interrupted => Exit::Stopped,
        ServiceExit::Failed => Exit::Failed,
    }
}

impl ManifestFile for ClusterArgs {
    fn read(&self) -> Option<Arc<Manifest>> {
        read_manifest_of(self).ok()
    }

    fn bytes(&self) -> Option<Vec<u8>> {
        all_bytes(&self.file, self.cluster.as_deref())
    }

    fn command_line(&self, subcommand: &str) -> String {
        unfinished::command_line(self, subcommand)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_manifest::manifest::load;

    #[test]
    fn short_repair_timeout_is_a_risk_only_for_machines_that_restart_slowly() {
        let text = include_str!("../../../scenarios/manifests/three-clouds.yaml");
        let mut manifest = load(text.as_bytes(), None).manifest.unwrap();
        let warning = short_timeout_warning(&manifest, 599).unwrap();
        assert!(warning.contains("provider aws") && warning.ends_with("at least 600"));
        assert_eq!(short_timeout_warning(&manifest, 600), None);
        manifest.spec.node_pools.retain(|it| it.provider != "aws");
        assert_eq!(short_timeout_warning(&manifest, 60), None);
    }
}
