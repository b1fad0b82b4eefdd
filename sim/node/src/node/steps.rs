//! The effects of each step on a node, except for kubeadm and API requests.

use super::job::{Awaited, Job, Phase, PhaseOutcome};
use super::processes::{DATABASE, RESTORED, WAL, time_text};
use super::{Failsafe, REBOOT_REQUIRED, SimNode, kubeadm};
use crate::env::{NodeEffect, NodeEnv};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_manifest::time::Span;
use quorate_model::random::{hash_name, mix};
use quorate_node::{ClusterRequest, Component, EtcdStep, FileChange, NodeStep, SystemStep, paths};

/// The duration of a snapshot upload, and of an `etcdutl` run. With this value the API responds about a minute after a
/// restore starts, which is the upper bound of measurements on real machines.
const DATA_TRANSFER_TIME: Span = Span::from_secs(20);
/// The time to install updates.
const UPDATE_TIME: Span = Span::from_secs(20);

impl SimNode {
    /// Appends the phases of a step.
    pub(crate) fn plan(&self, step: NodeStep, phases: &mut Vec<Phase>) {
        match step {
            NodeStep::Change(all) => phases.extend(all.into_iter().map(Phase::File)),
            NodeStep::Pause(span) => phases.push(Phase::Pause(span)),
            NodeStep::Kubeadm(run) => kubeadm::plan(run, phases),
            NodeStep::Api(route, ClusterRequest::AwaitReady(_)) => phases.extend([
                Phase::Await(Awaited::Api(route), 0),
                Phase::Await(Awaited::NodeReady, 3),
            ]),
            NodeStep::Etcd(EtcdStep::Upload(_, to)) => phases.extend([
                Phase::Work(DATA_TRANSFER_TIME),
                Phase::File(FileChange::write(to, "snapshot")),
            ]),
            NodeStep::System(SystemStep::InstallUpdates) => phases.push(Phase::Work(UPDATE_TIME)),
            step => phases.push(Phase::Step(step)),
        }
    }

    pub(crate) fn run_step(
        &mut self,
        env: &mut dyn NodeEnv,
        job: &mut Job,
        step: NodeStep,
    ) -> PhaseOutcome {
        let require = |is_ok: bool| is_ok.then(String::new).ok_or_else(|| "no".to_owned());
        let result = match step {
            NodeStep::Read { texts, names, .. } => {
                job.response.files = self.files().select(&texts, &names);
                require(true)
            }
            NodeStep::Api(route, request) => self.request(env, route, &request),
            NodeStep::Probe(component) => require(self.runs(component) && env.is_ready(component)),
            NodeStep::ProbeKubelet => {
                require(self.kubelet_release().is_some() && env.kubelet_runs())
            }
            NodeStep::FindProgram(_) => require(self.files().exists(paths::RELEASES)),
            NodeStep::Etcd(EtcdStep::IsStopped(_)) => {
                require(!self.runs(Component::Etcd) && !env.etcd_runs())
            }
            NodeStep::Etcd(EtcdStep::Tool { arguments, .. }) => self.run_etcdutl(job, &arguments),
            step => Ok(self.run_infallible(env, step)),
        };
        match result {
            Ok(output) => job.response.output = output,
            Err(errors) => return PhaseOutcome::Failed(errors),
        }
        PhaseOutcome::DONE
    }

    /// Runs a step that cannot fail, and returns its output.
    fn run_infallible(&mut self, env: &mut dyn NodeEnv, step: NodeStep) -> String {
        match step {
            NodeStep::ListImages => return self.images(),
            NodeStep::Random => {
                self.serial += 1;
                let word = mix(hash_name(&self.name) ^ u64::from(self.serial));
                return STANDARD.encode(word.to_le_bytes().repeat(4)) + "\n";
            }
            NodeStep::RestartKubelet { .. } => {
                self.start_kubelet(env);
                return time_text(env.date());
            }
            NodeStep::DisableServer(_) => self.set_out_of_rotation(env, true),
            NodeStep::EnableServer(name) => {
                self.set_out_of_rotation(env, false);
                let is_up = self.runs(Component::ApiServer) && env.is_ready(Component::ApiServer);
                let status = if is_up { "UP" } else { "DOWN" };
                return format!("api,{name},0,0,,,,,,,,,,,,,0,{status},\n");
            }
            NodeStep::KillApiServer(_) => self.kill_pod(env, Component::ApiServer),
            NodeStep::Failsafe {
                name,
                after,
                condition,
                steps,
            } => {
                let failsafe = Failsafe {
                    due: env.now() + after,
                    condition,
                    steps,
                };
                self.failsafes.insert(name, failsafe);
            }
            NodeStep::System(SystemStep::ReadFacts) => {
                let needs_reboot = self.files().exists(REBOOT_REQUIRED);
                let needs_reboot = if needs_reboot { "yes" } else { "no" };
                return format!("{}/1 packages {needs_reboot} 0\n", self.boot_count);
            }
            NodeStep::System(SystemStep::Reboot) => {
                let soon = Phase::Pause(Span::from_secs(1));
                let phases = vec![soon, Phase::Effect(NodeEffect::Reboots)];
                self.jobs.push(Job::new(None, env.now(), phases));
            }
            NodeStep::ReloadUnits | NodeStep::Log(_) => {}
            other => unreachable!("{other:?} has phases of its own"),
        }
        String::new()
    }

    /// Runs `etcdutl snapshot`. The restored data is text that names its origin.
    fn run_etcdutl(&self, job: &mut Job, arguments: &[String]) -> Result<String, String> {
        let value = |name: &str| arguments.iter().find_map(|it| it.strip_prefix(name));
        let Some(dir) = value("--data-dir=") else {
            return Ok("--bump-revision".to_owned());
        };
        if self.files().exists(dir) {
            return Err(format!("data-dir {dir} not empty"));
        }
        let cluster = value("--initial-cluster-token=").unwrap_or_default();
        let data = format!("{RESTORED} {} as {cluster}", self.read(&arguments[1]));
        for file in [WAL, DATABASE] {
            let change = FileChange::write(format!("{dir}/member/{file}"), &data);
            job.phases.push_front(Phase::File(change));
        }
        job.phases.push_front(Phase::Work(DATA_TRANSFER_TIME));
        Ok(String::new())
    }

    /// The newest installed release, such as `v1.35.2`.
    pub(crate) fn newest_release(&self) -> String {
        let last = self.files().texts_in(paths::RELEASES).last();
        let dir = last.and_then(|(path, _)| path.split('/').next());
        format!("v{}", dir.unwrap_or_default())
    }

    /// Lists the images of all installed releases. In this model, a release's packages include all its images.
    fn images(&self) -> String {
        let all = self.files().texts_in(paths::RELEASES);
        let releases = all.filter_map(|(path, _)| path.strip_suffix("/bin/kubeadm"));
        releases
            .map(|release| kubeadm::images(&format!("v{release}")))
            .collect()
    }
}
