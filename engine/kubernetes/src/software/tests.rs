use super::*;
use crate::{Name, Objects};
use serde_json::json;

fn name(namespace: &str, name: &str) -> Name {
    Name {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

#[test]
fn manual_has_each_row_with_its_source() {
    let page = include_str!("../../../../docs/reference/software.md");
    for row in TABLE {
        let (Matcher::Label(mark, _)
        | Matcher::Key(mark)
        | Matcher::Named(mark)
        | Matcher::Owner(mark)) = row.matcher;
        let source = format!("]({})", row.source);
        let is_row = |line: &str| [row.name, mark, &source].iter().all(|it| line.contains(it));
        assert!(page.lines().any(is_row), "{row:?}");
    }
}

#[test]
fn charts_are_recognized_by_their_templates() {
    let majority = Some(Needed::Majority);
    for (kind, container, image, claim, needs) in [
        ("StatefulSet", "etcd", "mirror/store:3", "data", majority),
        (
            "StatefulSet",
            "main",
            "host:5000/zookeeper@sha256:0",
            "data",
            majority,
        ),
        ("StatefulSet", "sentinel", "redis:8", "data", majority),
        ("StatefulSet", "nats", "nats:2", "nats-js", majority),
        ("StatefulSet", "vault", "vault", "data", majority),
        (
            "StatefulSet",
            "vault",
            "vault",
            "audit",
            Some(Needed::Pods(1)),
        ),
        ("StatefulSet", "main", "etcd-backup", "data", None),
        ("Deployment", "rabbitmq", "rabbitmq", "data", None),
    ] {
        let object = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "a"}, "spec": {
            "volumeClaimTemplates": [{"metadata": {"name": claim}}],
            "template": {"spec": {"containers": [{"name": container, "image": image}]}}}});
        let mut objects = Objects::default();
        objects.read(&mut object.to_string().as_bytes()).unwrap();
        let ((kind, _), controller) = objects.controllers.first_key_value().unwrap();
        assert_eq!(requirements_of(kind, controller).needs, needs, "{object}");
    }
}

#[test]
fn databases_are_told_from_caches_and_tools() {
    for (images, expected) in [
        ("postgres:17", true),
        ("registry.redhat.io/rhel9/postgresql-15@sha256:0", true),
        ("istio/proxyv2 bitnami/mongodb", true),
        ("shop/web postgres", false),
        ("postgres-exporter", false),
        ("mysql-operator", false),
        ("redis", false),
    ] {
        let containers = images.split(' ').map(|image| crate::ContainerImage {
            name: "main".to_owned(),
            image: image.to_owned(),
        });
        let pod = PodSpec {
            containers: containers.collect(),
            ..PodSpec::default()
        };
        assert_eq!(is_database(&pod), expected, "{images}");
    }
}

#[test]
fn patterns_match_whole_names() {
    let matches = |it| Pattern::new(it).matches("Cluster.cnpg.io", &name("db", "orders"));
    for pattern in [
        "db",
        " d* ",
        "*/o*d*s",
        "cluster db/*",
        "Cluster.cnpg.io db/orders",
    ] {
        assert!(matches(pattern), "{pattern}");
    }
    for pattern in [
        "",
        "d",
        "orders",
        "db/order",
        "db/orders*s",
        "Service db/orders",
    ] {
        assert!(!matches(pattern), "{pattern}");
    }
}

#[test]
fn later_entries_override_single_keys() {
    let text = "workloads:\n- {match: shop, needs: 50%, rto: 1m}\n- {match: shop/web, needs: 3}";
    let file = Requirements::read(text).unwrap();
    let web = file.of("Deployment", &name("shop", "web"));
    assert_eq!(
        (web.needs, web.rto),
        (Some(Needed::Pods(3)), Some(Span::from_secs(60)))
    );
    assert_eq!(
        file.of("Deployment", &name("shop", "cart"))
            .needs
            .unwrap()
            .of(13),
        7
    );
}

#[test]
fn errors_are_reported() {
    for (text, message) in [
        ("", "has no document"),
        ("workloads:\n- match: */web", "in quotes"),
        ("- match: a", "line 1: expected one field, `workloads`"),
        ("workloads:\n- needs: 2", "line 2: each entry needs `match`"),
        (
            "workloads:\n- match: a\n  need: 2",
            "line 3: `need` is not one of",
        ),
        ("workloads:\n- {match: a, group: a/b}", "must be a name"),
        ("workloads:\n- {match: a, data: no}", "`disposable`"),
        ("workloads:\n- {match: a, needs: 150%}", "but it is `150%`"),
        (
            "workloads:\n- {match: a, failover: 30}",
            "must be a duration",
        ),
        (
            "workloads:\n- {match: a, failover: 999999999d}",
            "must be a duration",
        ),
    ] {
        let error = Requirements::read(text).unwrap_err().to_string();
        assert!(error.contains(message), "{error}");
    }
    let errors = |key: &str| {
        Declared::of(&[(key.to_owned(), "2".to_owned())].into())
            .errors
            .len()
    };
    let keys = [
        "quorate.dev/needs",
        "quorate.dev/need",
        "quorate.dev/fast-failover",
    ];
    assert_eq!(keys.map(errors), [0, 1, 0]);
}
