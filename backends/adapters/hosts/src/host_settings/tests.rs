//! Runs the jobs for host settings in a directory that stands in for a machine.

mod rollback;

use super::*;
use crate::scripts::PROBE_HOST_SETTINGS;
use crate::{LIMIT, MachineJob};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

const STAND_INS: &str = r#"
check_prepared() { :; }
sync() { :; }
sleep() { :; }
systemd() { false; }
run_later() { :; }
passing_checks() { [ -e /etc/breaks ] || echo "the node is Ready"; }
systemctl() { [ "$1" != restart ] || echo restarted; }
ctr() {
    state=ok
    if grep -q mirrors "$containerd_config" && grep -q certs.d "$containerd_config"; then state=error; fi
    echo "io.containerd.grpc.v1 cri linux/amd64 $state"
}
modprobe() { [ "$1" = known ]; }
is_installed() { [ "$1" = present ]; }
install_packages() { echo "installed $*"; }
"#;

const CONFIG: &str = "etc/containerd/config.toml";
const TABLES: [&str; 2] = [
    "[plugins.\"io.containerd.grpc.v1.cri\".registry",
    "[plugins.'io.containerd.cri.v1.images'.registry",
];

fn source(mut pool: Value, registries: &Value) -> HostSettingsSource {
    pool["name"] = json!("w");
    pool["provider"] = json!("a");
    pool["roles"] = json!(["worker"]);
    let manifest = json!({
        "apiVersion": "quorate.dev/v1", "kind": "Cluster", "metadata": {"name": "shop"},
        "spec": {"providers": [], "nodePools": [pool], "kubernetes": {"version": "1.35.2", "registries": registries}},
    });
    HostSettingsSource {
        manifest: Arc::new(serde_json::from_value(manifest).unwrap()),
        compares_local_files: true,
    }
}

fn source_for_pool(pool: Value) -> HostSettingsSource {
    source(pool, &json!([]))
}

fn desired(source: &HostSettingsSource) -> NodeSettings {
    host_settings(&source.manifest, &source.manifest.spec.node_pools[0])
}

fn trial(source: &HostSettingsSource) -> SettingsTrial {
    let machine = ResourceId::new("shop/w/1");
    source
        .trial(&machine, &desired(source), Duration::ZERO)
        .unwrap()
}

struct MachineDirectory(tempfile::TempDir);

impl MachineDirectory {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, path: &str, text: &str) -> String {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    fn read(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.0.path().join(path)).ok()
    }

    /// Returns the standard output, or the standard error if the job fails.
    fn run(&self, job: &MachineJob<'_>) -> Result<String, String> {
        let (root, mut text) = (self.0.path().to_str().unwrap(), job.text());
        for top in ["/etc/", "/var/lib/", "/proc/sys/"] {
            text = text.replace(top, &format!("{root}{top}"));
        }
        let output = Command::new("sh").args(["-c", &text]).output().unwrap();
        let to_text = |bytes: &[u8]| String::from_utf8_lossy(bytes).replace(root, "");
        if output.status.success() {
            Ok(to_text(&output.stdout))
        } else {
            Err(to_text(&output.stderr))
        }
    }

    fn run_with_stand_ins(&self, mut job: MachineJob<'_>) -> Result<String, String> {
        job.parts.insert(job.parts.len() - 1, STAND_INS);
        self.run(&job)
    }

    fn apply(&self, source: &HostSettingsSource) -> Result<String, String> {
        let output = self.run_with_stand_ins(trial(source).update)?;
        Ok(output + &self.run_with_stand_ins(trial(source).confirmation(false))?)
    }

    fn changes(&self, source: &HostSettingsSource) -> Option<String> {
        let probe = MachineJob::reading("probe", &[PROBE_HOST_SETTINGS], LIMIT);
        let reported = source.report(&ResourceId::new("shop/w/1"), &self.run(&probe).unwrap());
        desired(source).changes_since(&reported)
    }
}

#[test]
fn workers_get_backups_without_the_password_of_etcd() {
    let (machine, mut source) = (MachineDirectory::new(), source_for_pool(json!({})));
    let password = machine.write("password", "short\n");
    let key = machine.write("key", "id:secret");
    let backups =
        json!({"to": "s3://b/c", "credentials": {"file": key}, "password": {"file": password}});
    let manifest = Arc::make_mut(&mut source.manifest);
    manifest.spec.volume_backups = serde_json::from_value(backups).unwrap();
    let problems = unreadable_sources(manifest, &manifest.spec.node_pools);
    assert!(problems.first().unwrap().contains("at least 16 characters"));

    machine.write("password", "a long enough password\n");
    let files = managed_files(manifest, &manifest.spec.node_pools[0]);
    let contents = files.iter().flat_map(|it| it.content().unwrap());
    let contents = String::from_utf8(contents.collect()).unwrap();
    assert!(contents.contains("repositories='s3:https://s3.amazonaws.com/b/c/shop'"));
    assert!(!contents.contains("a long enough password"));
    // Existing backups depend on this hash, which the guide derives with sha256sum.
    assert!(contents.contains("b9eada9843d3e8ade94ea5f824f9eda73f9a8407d3c86ea2a9cccca6647ae86a"));
}

#[test]
fn removed_entries_restore_what_the_machine_had() {
    let machine = MachineDirectory::new();
    let motd = machine.write("etc/motd", "original");
    machine.write("proc/sys/vm/a", "1\t2\n");
    let text = "it's $(false) `x` \\n\r\nEND\nü";
    let tuned = source_for_pool(json!({
        "files": [{"path": "/etc/motd", "content": text, "mode": "0750"}, {"path": "/etc/a/b", "content": ""}],
        "sysctls": {"vm.a": "3 4"}, "packages": ["present", "jq"], "kernelModules": ["known"],
    }));
    for _ in 0..2 {
        assert_eq!(machine.apply(&tuned).unwrap(), "installed jq\n");
    }
    assert_eq!(machine.changes(&tuned), None);
    assert_eq!(machine.read("etc/motd").unwrap(), text);
    assert_eq!(
        fs::metadata(motd).unwrap().permissions().mode() & 0o777,
        0o750
    );
    assert_eq!(machine.read("proc/sys/vm/a").unwrap(), "3 4\n");
    let added = [
        ("etc/sysctl.d/zz-quorate-pool.conf", "vm.a = 3 4\n"),
        ("etc/modules-load.d/quorate-pool.conf", "known\n"),
        ("etc/a/b", ""),
    ];
    for (path, text) in added {
        assert_eq!(machine.read(path).unwrap(), text);
    }
    machine.write("etc/motd", "edited");
    let changes = machine.changes(&tuned).unwrap();
    assert!(
        changes.starts_with("files[/etc/motd] (other content)"),
        "{changes}"
    );

    machine.apply(&source_for_pool(json!({}))).unwrap();
    assert_eq!(machine.read("etc/motd").unwrap(), "original");
    assert_eq!(machine.read("proc/sys/vm/a").unwrap(), "1\t2\n");
    assert!(added.iter().all(|(path, _)| machine.read(path).is_none()));
}

#[test]
fn a_failed_update_names_its_cause_and_is_rolled_back() {
    let (machine, plain) = (MachineDirectory::new(), source_for_pool(json!({})));
    machine.write("etc/data/kept", "");
    for (pool, cause) in [
        (json!({"sysctls": {"vm.typo": 1}}), "no sysctl vm.typo"),
        (
            json!({"kernelModules": ["typo"]}),
            "module typo cannot be loaded",
        ),
        (
            json!({"files": [{"path": "/etc/data", "content": ""}]}),
            "not a regular file",
        ),
    ] {
        let error = machine.apply(&source_for_pool(pool)).unwrap_err();
        assert!(error.contains(cause), "{error}");
        assert_eq!(machine.changes(&plain), None);
    }
    assert!(machine.read("etc/data/kept").is_some());
}

#[test]
fn a_login_is_added_rotated_and_removed_beside_those_of_the_user() {
    for table in TABLES {
        let machine = MachineDirectory::new();
        let own = format!("{table}.configs.\"own.example.com\".auth]\nauth = \"own\"\n");
        machine.write(CONFIG, &format!("  {table}]\n  config_path = ''\n{own}"));
        let local = MachineDirectory::new();
        let file = local.write("login", "\u{feff}ana:a\"b\r\n");
        let registries = json!([{"name": "docker.io", "credentials": {"file": file},
                                 "mirrors": [{"url": "https://m.example.com/v2/hub/"}]}]);
        let mut source = source(json!({}), &registries);
        let has_login = |login: &str| {
            let login = STANDARD.encode(login);
            let end = format!(
                "{own}{table}.configs.\"registry-1.docker.io\".auth]\n  auth = \"{login}\"\n"
            );
            machine.read(CONFIG).unwrap().ends_with(&end)
        };
        assert_eq!(machine.apply(&source).unwrap(), "restarted\n");
        assert_eq!(machine.apply(&source).unwrap(), "");
        assert!(has_login("ana:a\"b"));
        assert_eq!(machine.changes(&source), None);
        let hosts = machine.read("etc/containerd/certs.d/docker.io/hosts.toml");
        assert!(hosts.unwrap().ends_with("override_path = true\n"));

        local.write("login", "ana:new");
        assert!(machine.changes(&source).is_some());
        source.compares_local_files = false;
        assert_eq!(machine.changes(&source), None);
        assert_eq!(machine.apply(&source).unwrap(), "restarted\n");
        assert!(has_login("ana:new"));
        machine.apply(&source_for_pool(json!({}))).unwrap();
        assert!(machine.read(CONFIG).unwrap().ends_with(&own));
    }
}

#[test]
fn containerd_gets_its_configuration_back_if_it_rejects_the_new_one() {
    let (machine, table) = (MachineDirectory::new(), TABLES[0]);
    let config = format!("{table}]\nconfig_path = ''\n{table}.mirrors.a]\n");
    machine.write(CONFIG, &config);
    let file = machine.write("login", "ana:secret");
    let registries = json!([{"name": "ghcr.io", "credentials": {"file": file}}]);
    let error = machine.apply(&source(json!({}), &registries)).unwrap_err();
    assert!(error.contains("was restored"), "{error}");
    assert_eq!(machine.read(CONFIG).unwrap(), config);
    assert_eq!(machine.apply(&source_for_pool(json!({}))).unwrap(), "");
}

#[test]
fn unusable_sources_are_named_without_their_content() {
    let machine = MachineDirectory::new();
    for text in ["hunter2", "{\"auths\":\"hunter2\"}", "password: hunter2"] {
        let file = machine.write("login", text);
        let registries = json!([{"name": "ghcr.io", "credentials": {"file": file}, "ca": file}]);
        let manifest = source(json!({}), &registries).manifest;
        let problems = unreadable_sources(&manifest, &manifest.spec.node_pools);
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(
            problems
                .iter()
                .all(|it| it.contains(&file) && !it.contains("hunter2"))
        );
    }
}
