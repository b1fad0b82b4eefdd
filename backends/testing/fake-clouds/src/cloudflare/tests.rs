//! Tests the model without sockets.

use crate::test_account::VendorTestAccount;
use crate::{CloudVendor, FakeCloudSettings};
use serde_json::{Value, json};

fn account() -> (VendorTestAccount, String) {
    let mut account = VendorTestAccount::with(&FakeCloudSettings::new(CloudVendor::Cloudflare));
    let (status, created) = account.request("POST", "/zones", &json!({"name": "example.com"}));
    assert_eq!(status, 200, "{created}");
    let id = created["result"]["id"].as_str().expect("an id");
    let records = format!("/zones/{id}/dns_records");
    (account, records)
}

fn address(name: &str, content: &str) -> Value {
    json!({"name": name, "type": "A", "content": content, "ttl": 60})
}

#[test]
fn a_batch_changes_everything_or_nothing() {
    let (mut account, records) = account();
    let batch = format!("{records}/batch");
    let both = json!({"posts": [address("www", "127.0.0.1"), address("www", "127.0.0.2")]});
    let (status, created) = account.request("POST", &batch, &both);
    assert_eq!(status, 200, "{created}");
    let first = created["result"]["posts"][0]["id"].clone();
    let duplicate = json!({"deletes": [{"id": first}], "posts": [address("www", "127.0.0.2")]});
    let (status, refused) = account.request("POST", &batch, &duplicate);
    assert_eq!(
        (status, &refused["errors"][0]["code"]),
        (400, &json!(81_058))
    );
    let path = format!("{records}?name=www.example.com&per_page=1");
    let listed = account.get(&path);
    assert_eq!(listed["result"][0]["id"], first, "it was not deleted");
    assert_eq!(listed["result_info"]["total_pages"], 2);
}

#[test]
fn a_change_keeps_the_fields_that_it_does_not_name() {
    let (mut account, records) = account();
    let (_, created) = account.request("POST", &records, &address("@", "127.0.0.1"));
    let path = format!(
        "{records}/{}",
        created["result"]["id"].as_str().expect("an id")
    );
    let (status, changed) = account.request("PATCH", &path, &json!({"content": "127.0.0.9"}));
    assert_eq!(status, 200, "{changed}");
    let expected = json!(["example.com", "127.0.0.9", 60]);
    let shown = account.get(&path)["result"].clone();
    assert_eq!(
        json!([shown["name"], shown["content"], shown["ttl"]]),
        expected
    );
    assert_eq!(account.status("DELETE", &path), 200);
    assert_eq!(account.status("GET", &path), 404);
}

#[test]
fn a_list_has_only_what_its_filters_select() {
    let (mut account, records) = account();
    for (name, comment) in [("www", "ours"), ("www2", "theirs")] {
        let mut record = address(name, "127.0.0.1");
        record["comment"] = json!(comment);
        assert_eq!(account.request("POST", &records, &record).0, 200);
    }
    let cases = [
        ("name=www.example.com", 1),
        ("name.exact=www.example.com", 1),
        ("name.startswith=www&comment.contains=our", 1),
        ("name.endswith=.Example.com", 2),
        ("content.exact=127.0.0.9", 0),
    ];
    for (filter, count) in cases {
        let listed = account.get(&format!("{records}?{filter}"));
        assert_eq!(listed["result_info"]["total_count"], count, "{filter}");
    }
}
