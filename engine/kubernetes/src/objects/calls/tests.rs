use super::ServiceResolver;
use crate::Objects;
use serde_json::{Value, json};

fn cluster(container: &Value, data: &Value) -> Objects {
    let object = |kind, namespace, name, field: &str, content: Value| json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}, field: content});
    let service = |namespace, name, ip| {
        object(
            "Service",
            namespace,
            name,
            "spec",
            json!({"clusterIP": ip, "ports": [{"port": 80}]}),
        )
    };
    let pod = json!({"containers": [container], "volumes": [{"configMap": {"name": "files"}}]});
    let all = json!([
        object("Pod", "shop", "web", "spec", pod),
        object("ConfigMap", "shop", "files", "data", data.clone()),
        object(
            "ConfigMap",
            "shop",
            "shared",
            "data",
            json!({"API_HOST": "api", "DB_HOST": "orders.db"})
        ),
        service("shop", "api", "10.96.0.7"),
        service("shop", "members", "None"),
        service("db", "orders", "10.96.0.8"),
    ]);
    let mut objects = Objects::sanitizing();
    objects.read(&mut all.to_string().as_bytes()).unwrap();
    objects
}

fn calls(objects: &Objects) -> Vec<String> {
    let calls = ServiceResolver::new(objects).calls(&objects.pods.values().next().unwrap().spec);
    let text = |it: super::Call<'_>| format!("{} {}: {}", it.service, it.is_by_name, it.evidence);
    calls.into_iter().map(text).collect()
}

#[test]
fn variables_name_services_in_the_usual_forms() {
    for (name, value, expected) in [
        (
            "DB",
            "postgres://me:a/b@orders.db.svc.cluster.local:5432/shop",
            "db/orders",
        ),
        ("DB", "jdbc:mysql://orders.db/shop?user=api", "db/orders"),
        ("DB", "me:secret@tcp(orders.db:80)/shop", "db/orders"),
        ("DB", "user=me host=orders.db", "db/orders"),
        (
            "DB",
            "mongodb://members-0.members:80,api:80/shop",
            "shop/api shop/members",
        ),
        ("CART", "dns:///api:7070", "shop/api"),
        ("CART", "http://10.96.0.7", "shop/api"),
        ("CART", "api:80", "shop/api"),
        ("apiHost", "api", "shop/api"),
        ("SEEDS", "members-0.members.shop", "shop/members"),
        ("IMAGE", "api:7", ""),
        ("SERVICE_NAME", "api", ""),
        ("PASSWORD", "api", ""),
        ("DB_HOST", "orders", ""),
        ("URL", "https://api.example.com/api", ""),
        ("URL", "https://api:api@example.com", ""),
        ("NO_PROXY", "api.shop.svc", ""),
    ] {
        let found = calls(&cluster(
            &json!({"env": [{"name": name, "value": value}]}),
            &Value::Null,
        ));
        let services = Vec::from_iter(found.iter().filter_map(|it| it.split(' ').next()));
        assert_eq!(services.join(" "), expected, "{name}={value}");
    }
}

#[test]
fn evidence_names_the_setting_and_survives_a_saved_dump_without_its_value() {
    let namespace =
        json!({"name": "NS", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}});
    let key = json!({"valueFrom": {"configMapKeyRef": {"name": "shared", "key": "DB_HOST"}}});
    let (none, file) = (
        Value::Null,
        json!({"app.yaml": "# host: members\ndb:\n  host: orders.db\n  password: hunter2\napi:"}),
    );
    for (container, data, expected) in [
        (
            json!({"env": [namespace, {"name": "A", "value": "api"}, {"name": "B", "value": "http://me:hunter2@$(A).$(NS)"}]}),
            &none,
            "shop/api true: variable B",
        ),
        (
            json!({"args": ["--cache=redis://:hunter2@10.96.0.7"]}),
            &none,
            "shop/api false: argument --cache",
        ),
        (
            json!({"args": ["--host", "api"]}),
            &none,
            "shop/api true: argument --host",
        ),
        (
            json!({"command": ["client", "-phunter2", "api:80"]}),
            &none,
            "shop/api true: command line",
        ),
        (
            json!({"env": [key]}),
            &none,
            "db/orders true: key DB_HOST of ConfigMap shared",
        ),
        (
            json!({}),
            &file,
            "db/orders true: key app.yaml of ConfigMap files",
        ),
    ] {
        let objects = cluster(&container, data);
        let (saved, mut again) = (objects.sanitized(), Objects::default());
        again.read(&mut saved.as_bytes()).unwrap();
        assert_eq!([calls(&objects), calls(&again)], [[expected]; 2]);
        assert!(!saved.contains("hunter2"), "{saved}");
    }
}

#[test]
fn references_between_variables_do_not_exhaust_the_memory() {
    let doubled = (1..80)
        .map(|it| json!({"name": format!("V{it}"), "value": format!("$(V{0}) $(V{0})", it - 1)}));
    let all = Vec::from_iter(
        [json!({"name": "V0", "value": "http://api"})]
            .into_iter()
            .chain(doubled),
    );
    let found = calls(&cluster(&json!({"env": all}), &Value::Null));
    assert_eq!(found, ["shop/api true: variable V0"]);
}
