//! Tests that the provisioning guide shows the program's actual output for the guide's own manifest.
//!
//! `QUORATE_BLESS=1` writes the output into the page.

use crate::harness::exits_with;
use crate::killed_applies::clouds::SimulatedClouds;
use crate::stopped_machines::with_machines;
use std::fs;
use std::ops::Range;

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../docs/guides/provisioning.md"
);

/// Returns the byte range of the content of the code block that follows the HTML comment `comment`.
fn block(page: &str, comment: &str) -> Range<usize> {
    let marker = format!("<!-- {comment} -->\n");
    let fence = page.find(&marker).expect(comment) + marker.len();
    let begin = fence + page[fence..].find('\n').unwrap() + 1;
    begin..begin + page[begin..].find("```\n").unwrap()
}

/// Sets up a simulated cloud, the user's SSH key, and the existing host.
fn set_up(manifest: &str) -> SimulatedClouds {
    let clouds = SimulatedClouds::of(&["aws"], 1, "faults: []");
    let dir = clouds.dir();
    with_machines(&clouds);
    fs::write(dir.join("shop.yaml"), manifest).unwrap();
    for key in [".ssh/id_ed25519", "machines/shop_rack_1/own"].map(|it| dir.join(it)) {
        fs::create_dir_all(key.parent().unwrap()).unwrap();
        fs::copy(dir.join("key"), &key).unwrap();
        fs::copy(dir.join("key.pub"), key.with_extension("pub")).unwrap();
    }
    let public = fs::read_to_string(dir.join("key.pub")).unwrap();
    let public: Vec<_> = public.split_whitespace().take(2).collect();
    let pin = format!("shop_rack_1 {}\n", public.join(" "));
    fs::write(dir.join("machines/shop_rack_1/pin"), pin).unwrap();
    clouds
}

#[test]
fn provisioning_guide_shows_real_output() {
    let page = fs::read_to_string(PAGE).unwrap();
    let clouds = set_up(&page[block(&page, "manifest")]);
    let run = |args: &[&str], code: i32| {
        let mut command = clouds.command(args);
        // No machine requests the mesh agent, so any file works. Hashing the whole program would be slow.
        command.arg("shop.yaml").env("QUORATE_AGENT", "key.pub");
        exits_with(code, command.env("COLUMNS", "120"))
    };
    let mut renewed = page.clone();
    let mut show = |name: &str, printed: &str| {
        let range = block(&renewed, &format!("tested output: {name}"));
        renewed.replace_range(range, printed);
    };
    show("plan", &run(&["plan", "--offline"], 2));
    let applied = run(&["apply", "--yes"], 0);
    let (_, summary) = applied.split_once("Done in ").unwrap();
    let (_seconds, summary) = summary.split_once(' ').unwrap();
    show("apply", &format!("Done in … {summary}"));
    show("status", &run(&["status"], 0));
    fs::write(clouds.dir().join("machines/shop_rack_1/locked"), "").unwrap();
    show("status with a problem", &run(&["status"], 2));

    if std::env::var_os("QUORATE_BLESS").is_some() {
        fs::write(PAGE, renewed).unwrap();
        return;
    }
    let differs = page
        .lines()
        .zip(renewed.lines())
        .find(|(old, new)| old != new);
    assert_eq!(differs, None, "renew {PAGE} with QUORATE_BLESS=1");
}
