//! Generates the fault reference. Each fault has an example, which must be valid in a scenario.

use super::{assert_page, fields, format_of, in_repository, row, table_head};
use crate::explain::field::Field;
use quorate_chaos::scenario::Scenario;
use quorate_manifest::{document, manifest};

const MANIFEST: &str = "scenarios/manifests/maintained.yaml";

/// One line for each fault: its name, followed by the example's other fields.
const EXAMPLES: &str = "\
provider.outage, where: { provider: aws }
provider.api-throttle, where: { provider: htz }, rate: 1/s
provider.api-error, where: { provider: htz }, share: 30%
provider.lost-reply, where: { provider: htz }, share: 10%
provider.quota, where: { provider: aws }, limit: 3
provider.stock-out, where: { provider: aws }
provider.api-slow, where: { provider: gcp }, add: 6m
node.kill, where: { pool: workers-htz, pick: one }, for: 5m
node.stop, where: { role: worker }
node.pause, where: { name: control-aws/1 }, for: 30s
node.reboot, where: { role: control-plane, pick: leader }, at: 1m
node.reboot-required, where: { pick: all }
node.destroy, where: { workload: orders, pick: one }
process.kill, process: etcd, where: { role: control-plane, pick: one }, every: 2m
process.pause, process: haproxy, where: { pool: lb-aws }, for: 1m
disk.slow, where: { role: control-plane, pick: leader }, factor: 20
cpu.slow, where: { pool: workers-htz }, factor: 20
certificate.expire, process: kubelet, where: { role: worker, pick: one }
pods.partition, where: { pool: workers-aws }
node.no-forwarding, where: { pool: workers-aws }
pod.kill, where: { workload: web, pick: one }
net.partition, between: [{ provider: aws }, { provider: htz }]
net.delay, between: [{ provider: aws }, { provider: gcp }], add: 150ms, jitter: 20ms
net.loss, where: { provider: htz }, share: 5%
dns.outage, where: { provider: cf }
orchestrator.crash, at: 1m
procedure.crash, step: 12
procedure.reboot, optional: true
provider.login-refused, where: { provider: aws }, for: 5m
node.login-refused, where: { pool: lb-aws }
node.ssh-down, where: { role: worker, pick: one }
operator.drop-pool, where: { pool: workers-htz }, for: 2m
operator.wrong-account, where: { provider: htz }
operator.interrupt, when: changing, for: 5m
operator.apply, at: 1m
operator.old-state, at: 1m";

/// Removes the child fields of `phases.faults` from `scenario`, and returns the complete `faults` field.
pub(super) fn take_faults(scenario: &mut Field) -> Field {
    let faults = child_field(child_field(scenario, "phases"), "faults");
    let whole = faults.clone();
    faults.fields.clear();
    faults.kind = format!("[{}](faults.md)", faults.kind);
    whole
}

fn child_field<'a>(field: &'a mut Field, name: &str) -> &'a mut Field {
    field.fields.iter_mut().find(|it| it.name == name).unwrap()
}

fn example(verb: &str) -> String {
    let mut lines = EXAMPLES.lines();
    let line = lines.find(|line| line.split(',').next() == Some(verb));
    let line = line.unwrap_or_else(|| panic!("add an example of `{verb}` to {}", file!()));
    format!("{{ do: {line} }}")
}

#[test]
fn page_of_faults_is_current() {
    let mut faults = take_faults(&mut format_of("scenario"));
    let mut text = format!(
        "# Fault reference\n\nThis page lists the [faults](glossary.md) that you can add under `faults` in a \
        phase of a [scenario](../guides/scenarios.md).\nThe examples use the manifest \
        `{MANIFEST}`.\n{}",
        table_head(&["Fault", "Description and example"])
    );
    for verb in std::mem::take(&mut child_field(&mut faults, "do").values) {
        let meaning = format!("{}\n`{}`", verb.description, example(&verb.word));
        text += &row(&[&format!("`{}`", verb.word), &meaning]);
    }
    text += &fields::sections("scenario.phases.faults", &faults);
    assert_page("faults.md", &text);
}

#[test]
fn examples_of_faults_are_valid() {
    let bytes = std::fs::read(in_repository(MANIFEST)).unwrap();
    let manifest = manifest::load(&bytes, None).manifest.unwrap();
    for line in EXAMPLES.lines() {
        let text = format!(
            "{{apiVersion: quorate.dev/v1, kind: Scenario, name: s, manifest: m, orchestrator: {{safeguards: {{}}}},
              phases: [{{name: a, for: 10m, faults: [{{do: {line}}}]}}],
              expect: [{{measure: elections, atMost: 9}}]}}"
        );
        let read = document::read::<Scenario>(text.as_bytes(), &[]);
        let scenario = read.unwrap_or_else(|found| panic!("{line}: {found:#?}"));
        let found = quorate_chaos::run::validate(&scenario.value, &manifest);
        assert!(found.is_empty(), "{line}: {found:#?}");
    }
}
