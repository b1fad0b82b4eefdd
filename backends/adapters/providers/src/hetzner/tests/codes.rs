//! Error codes, pages, and names of placement groups.

use super::*;
use crate::hetzner::answers::{meaning, next_page, refusal};
use crate::hetzner::servers::group_name;

#[test]
fn meaning_gives_each_code_its_class() {
    use ErrorClass::*;
    let table = [
        ("unauthorized", Auth, Auth),
        ("forbidden", Auth, Auth),
        ("token_readonly", Auth, Auth),
        ("resource_limit_exceeded", Quota, Quota),
        ("resource_unavailable", Capacity, Capacity),
        ("placement_error", Capacity, Capacity),
        ("no_space_left_in_location", Capacity, Capacity),
        ("uniqueness_error", Exists, Exists),
        ("locked", Busy, Busy),
        ("conflict", Busy, Busy),
        ("resource_in_use", Busy, Busy),
        ("rate_limit_exceeded", Retryable, Retryable),
        ("maintenance", Retryable, Retryable),
        ("unavailable", Retryable, Retryable),
        ("invalid_input", Invalid, Invalid),
        ("json_error", Invalid, Invalid),
        ("protected", Invalid, Invalid),
        ("no_subnet_available", Invalid, Invalid),
        ("not_found", NotFound, NotFound),
        ("timeout", Retryable, Unknown),
        ("bad_gateway", Retryable, Unknown),
        ("service_error", Retryable, Unknown),
    ];
    for (code, reading, changing) in table {
        let meaning = meaning(code).unwrap_or_else(|| panic!("{code} is known"));
        assert_eq!(meaning.class(false), reading, "{code}, reading");
        assert_eq!(meaning.class(true), changing, "{code}, changing");
    }
    assert_eq!(meaning("something_new"), None);
}

#[test]
fn refusal_and_next_page_read_answers() {
    let body = json!({"error": {"code": "locked", "message": "is locked", "details": null}});
    let parsed = refusal(&body).unwrap();
    assert_eq!(parsed.to_string(), "is locked (locked)");
    assert_eq!(refusal(&json!({"servers": []})), None);
    let page = |next: Value| json!({"meta": {"pagination": {"page": 1, "next_page": next}}});
    let expected = vec![("page".to_owned(), "2".to_owned())];
    assert_eq!(next_page(&page(json!(2))), Some(expected));
    assert_eq!(next_page(&page(Value::Null)), None);
    assert_eq!(next_page(&json!({"servers": []})), None);
}

#[test]
fn group_name_puts_ten_machines_into_a_group() {
    let group = |path: &str| group_name(&ResourceId::new(path));
    assert_eq!(group("shop/htz-cp/1"), "shop-htz-cp-spread1");
    assert_eq!(group("shop/htz-cp/10"), "shop-htz-cp-spread1");
    assert_eq!(group("shop/htz-cp/11"), "shop-htz-cp-spread2");
    assert_eq!(group("shop/htz-cp/0"), "shop-htz-cp-spread1");
}
