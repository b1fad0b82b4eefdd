use super::*;
use flate2::{Compression, write::GzEncoder};

/// A bundle as older versions of troubleshoot.sh write it: arrays of objects without a kind.
const BUNDLE: [(&str, &str); 10] = [
    (
        "cluster-resources/nodes.json",
        r#"[{"metadata": {"name": "a"}, "status": {"nodeInfo": {}}}]"#,
    ),
    (
        "cluster-resources/pods/shop.json",
        r#"[{"metadata": {"name": "web"}}]"#,
    ),
    ("cluster-resources/pods/logs/web.log", "{ not JSON"),
    ("cluster-resources/pods/._shop.json", "\0\u{5}"),
    (
        "cluster-resources/pvcs/shop.json",
        r#"[{"metadata": {"name": "data"}}, {"#,
    ),
    (
        "cluster-resources/pod-disruption-budgets-errors.json",
        r#"{"shop": "forbidden"}"#,
    ),
    ("cluster-resources/pods-errors.json", "{}"),
    ("cluster-resources/pvs.json", ""),
    (
        "plugins/e2e/sonobuoy_results.yaml",
        "name: e2e\nstatus: passed\nitems:\n- name: junit_01.xml\n",
    ),
    ("analysis.json", r#"[{"name": "version"}]"#),
];

fn write(root: &Path, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
    let path = root.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(&path, bytes).unwrap();
    path
}

fn read(files: &[PathBuf]) -> Result<Objects, DumpError> {
    dump(files, Objects::default()).unwrap().1
}

#[test]
fn bundle_is_read_as_a_directory_and_as_an_archive() {
    let root = tempfile::tempdir().unwrap();
    let directory = root.path().join("bundle");
    for (name, text) in BUNDLE {
        write(&directory, name, text);
    }
    let mut archive = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
    archive.append_dir_all("bundle", &directory).unwrap();
    let bytes = archive.into_inner().unwrap().finish().unwrap();
    for path in [directory, write(root.path(), "bundle.tar.gz", &bytes)] {
        let objects = read(&[path]).unwrap();
        assert_eq!([objects.nodes.len(), objects.pods.len()], [1, 1]);
        let unknown = objects.unknown();
        let unknown = unknown
            .iter()
            .map(|it| (it.subject.rsplit('/').next().unwrap(), it.changes_verdict));
        let expected = [
            ("poddisruptionbudgets", true),
            ("pvs.json", true),
            ("shop.json", true),
            ("files without Kubernetes objects", false),
        ];
        assert_eq!(unknown.collect::<Vec<_>>(), expected);
    }
    assert!(read(&[write(root.path(), "cut.tgz", &bytes[..bytes.len() - 4])]).is_err());
}

#[test]
fn several_files_are_one_dump_unless_one_is_something_else() {
    let root = tempfile::tempdir().unwrap();
    let [nodes, pods] = [0, 1].map(|at| write(root.path(), BUNDLE[at].0, BUNDLE[at].1));
    let objects = read(&[pods.clone(), nodes.clone()]).unwrap();
    let place = objects.position(objects.nodes["a"].line);
    assert_eq!(
        (objects.pods.len(), place),
        (1, Some((nodes.to_str().unwrap(), 1)))
    );
    let manifest = write(
        root.path(),
        "a.yaml",
        "apiVersion: quorate.dev/v1\nkind: Cluster\n",
    );
    assert!(dump(std::slice::from_ref(&manifest), Objects::default()).is_none());
    assert!(read(&[nodes.clone(), manifest]).unwrap_err().is_usage());
    assert!(read(&[nodes, pods.with_extension("missing")]).is_err());
    let zip = read(&[write(root.path(), "a.zip", "PK\x03\x04")]).unwrap_err();
    assert!(zip.to_string().ends_with("pass the directory"));
}

#[test]
fn saved_dump_gets_the_same_assessment() {
    let assessment = |objects: &Objects| {
        let found = quorate_impact::assess(objects, &quorate_impact::LossOptions::default());
        let text = serde_json::to_string_pretty(&found).unwrap();
        let lines = text.lines().filter(|it| !it.contains("\"line\":"));
        lines.collect::<String>()
    };
    let shop = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios/dumps/shop.yaml");
    let mut original = dump(&[shop], Objects::sanitizing()).unwrap().1.unwrap();
    original.record_denied(quorate_kubernetes::Kind::Job);
    let root = tempfile::tempdir().unwrap();
    let saved = read(&[write(root.path(), "saved.json", original.sanitized())]).unwrap();
    assert!(assessment(&saved).contains("shop/orders"));
    assert_eq!(assessment(&saved), assessment(&original));
}
