use super::*;
use crate::input::measured_data::MeasuredData;
use crate::input::{self, ManifestPurpose};

const BASE: &str = "spec:
  kubernetes: {version: 1.34.3}
  providers: [{name: own, type: static}]
  nodePools:
    - {name: cp, provider: own, roles: [control-plane], hosts: [{address: 192.0.2.1}]}
    - {name: w, provider: own, roles: [worker], hosts: [{address: 192.0.2.2}]}
  addons: [{name: web, namespace: shop, files: [web.yaml]}]";
const HEAD: &str =
    "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: {name: shop}\nextends: base/all.yaml\n";
const WEB: &str = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: web}\n\
        spec: {template: {spec: {containers: [{name: a, image: hunter2}]}}}\n";

#[test]
fn an_edit_of_the_file_of_a_builtin_addon_is_a_change() {
    use quorate_manifest::manifest::Builtin;
    use quorate_model::graph::builtin::inputs;
    let dir = tempfile::tempdir().unwrap();
    let [file, release] = ["shop.yaml", "release.yaml"].map(|it| dir.path().join(it));
    let field = format!("1.34.3, localStorage: {{manifest: {}}}", json!(release));
    let (without_addons, _) = BASE.split_once("  addons").unwrap();
    let spec = without_addons.replace("1.34.3", &field);
    std::fs::write(&file, HEAD.replace("extends: base/all.yaml", &spec)).unwrap();
    let read = || {
        let data = MeasuredData::default();
        let found = input::manifest(&file, None, &data, ManifestPurpose::Build);
        found.ok().map(|it| it.manifest).unwrap()
    };
    let kubernetes = read().spec.kubernetes.unwrap();
    assert!(kubernetes.local_storage.unwrap().unreadable);
    let [before, after] = ["a", "b"].map(|text| {
        std::fs::write(&release, text).unwrap();
        (
            inputs(&read(), Builtin::LocalStorage),
            input::all_bytes(&file, None),
        )
    });
    assert_ne!(before.0, after.0);
    assert_ne!(before.1, after.1);
}

#[test]
fn addons_are_digested_and_simulated_but_never_stored() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("base")).unwrap();
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    let (file, data) = (dir.path().join("shop.yaml"), MeasuredData::default());
    let read = |purpose| {
        input::manifest(&file, None, &data, purpose)
            .ok()
            .map(|it| it.manifest)
    };
    write("shop.yaml", HEAD);
    write("base/all.yaml", BASE);
    assert!(
        read(ManifestPurpose::Build).is_some(),
        "a missing file stops no repair"
    );
    assert!(read(ManifestPurpose::Evaluate).is_none());

    write("base/web.yaml", WEB);
    assert_eq!(
        read(ManifestPurpose::Evaluate).unwrap().spec.workloads[0].name,
        "web"
    );

    write("base/Chart.yaml", "name: a");
    write(
        "shop.yaml",
        &format!(
            "{HEAD}spec: {{addons: [{{name: db, chart: {{path: base}}, values: {{a: hunter2}}}}]}}"
        ),
    );
    let (before, watched) = (
        read(ManifestPurpose::Build).unwrap(),
        input::all_bytes(&file, None),
    );
    assert_eq!(before.spec.addons[0].objects, ["Deployment shop/web"]);
    assert!(!format!("{before:?}{}", json!(before)).contains("hunter2"));
    assert_eq!(
        serde_json::from_value::<Manifest>(json!(before)).unwrap(),
        before
    );

    write("base/web.yaml", &WEB.replace("hunter2", "other"));
    let after = read(ManifestPurpose::Build).unwrap();
    for at in [0, 1] {
        assert_ne!(
            before.spec.addons[at].identity(),
            after.spec.addons[at].identity()
        );
    }
    assert_ne!(watched, input::all_bytes(&file, None));
}

#[test]
fn ignored_files_change_only_the_legacy_digest() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("templates")).unwrap();
    let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
    let read = || {
        let mut addon =
            serde_json::from_value(json!({"name": "app", "chart": {"path": "."}})).unwrap();
        read_addon(&mut addon, dir.path()).unwrap();
        addon
    };
    write(
        "Chart.yaml",
        "{ apiVersion: v2, name: app, version: 1.0.0 }\n",
    );
    write(".helmignore", "*.md\n");
    write("templates/all.yaml", "\n");
    let before = read();
    assert_eq!(before.legacy_digest, None);

    write("README.md", "a\n");
    let digest = read().legacy_digest;
    // An earlier release, which did not read `.helmignore`, planned this digest.
    let legacy = quorate_model::resource::AddonSpec::of(&Addon { digest, ..read() });
    assert_eq!(legacy.digest, "d47d163740e3cfd1");

    // Emacs uses a dangling symbolic link as its lock file.
    std::os::unix::fs::symlink("nobody", dir.path().join("templates/.#all.yaml")).unwrap();
    assert_eq!(read().digest, before.digest);
}
