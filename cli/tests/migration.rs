//! Tests switchovers of a fake, file-based database, including failing commands and a killed program.

use crate::harness::{WorkDir, kill, send_signal};
use quorate_state::StateStore;
use quorate_testing::wait_until;
use std::fs::{self, File};
use std::process::{Child, Stdio};

const MANIFEST: &str = "apiVersion: quorate.dev/v1
kind: Cluster
metadata: { name: shop }
spec:
  providers: [{ name: rack, type: static }]
  nodePools: [{ name: w, provider: rack, hosts: [{ address: host.invalid }] }]
  migration:
    commandTimeout: 3m
    catchUpTimeout: 1m
    dataSets:
      - name: orders
        commands:
          writable: cat $QUORATE_SIDE
          position: cat position
          stopWrites: sh change stop false
          promote: sh change promote true
          follow: sh change follow false
";

/// The file `hold-VERB` delays one command until `held` is removed.
const CHANGE: &str = r#"if [ -e "hold-$1" ]; then
  mv "hold-$1" held
  while [ -e held ]; do sleep 0.01; done
fi
if [ -e "fail-$1" ]; then echo refused >&2; exit 7; fi
echo "$2" >"$QUORATE_SIDE"
echo "$1 $QUORATE_SIDE" >>log
[ "$(cat old)$(cat new)" != truetrue ] || echo "two writers" >>log
"#;

const TO_NEW: &str = "traffic switchover --to new --yes";
const TO_NEW_CHANGED: &str = "traffic switchover --to new --yes --accept-changed-commands";
const TO_OLD: &str = "traffic switchover --to old --yes";
const LOG_TO_NEW: &str = "stop old\npromote new\nfollow old\n";

fn new_shop() -> WorkDir {
    let shop = WorkDir::new();
    for (name, text) in [
        ("cluster.yaml", MANIFEST),
        ("change", CHANGE),
        ("old", "true"),
        ("new", "false"),
        ("position", "0/1A\r\n"),
        ("log", ""),
    ] {
        shop.write(name, text);
    }
    StateStore::open(&shop.join(".quorate/shop"), "shop", "test").unwrap();
    shop
}

/// Starts a command that prints to the file `output`.
fn start(shop: &WorkDir, line: &str) -> Child {
    let output = File::create(shop.join("output")).unwrap();
    let mut command = shop.command(line);
    command.stdout(output.try_clone().unwrap()).stderr(output);
    command.spawn().unwrap()
}

#[test]
fn data_switches_over_once_and_back() {
    let shop = new_shop();
    shop.expect("traffic switchover --to new", 130, "--yes");
    assert_eq!(shop.read("log"), "");
    shop.expect(TO_NEW, 0, "switched over to the new cluster");
    shop.expect(TO_NEW, 0, "only in the new cluster");
    shop.expect(
        "traffic status",
        0,
        "read-only in the old cluster, writable in the new",
    );
    shop.expect(TO_OLD, 0, "only in the old cluster");
    assert_eq!(
        shop.read("log"),
        format!("{LOG_TO_NEW}stop new\npromote old\nfollow new\n")
    );
}

#[test]
fn unknown_or_unsafe_start_stops_no_writes() {
    for (file, text, words) in [
        ("position", "", "must print an integer"),
        ("new", "", "must print `true` or `false`"),
        ("new", "true", "both clusters are writable"),
    ] {
        let shop = new_shop();
        shop.write(file, text);
        shop.expect(TO_NEW, 1, words);
        assert_eq!(shop.read("log"), "");
    }
    let shop = new_shop();
    shop.expect(
        &format!("{TO_NEW} --state other"),
        1,
        "has no state of shop",
    );
    shop.expect("traffic shift cluster.yaml 50% --yes", 1, "`oldCluster`");
    shop.expect("traffic shift cluster.yaml 101", 64, "from 0 to 100");
}

#[test]
fn switchover_of_another_computer_is_not_resumed_at_once() {
    let shop = new_shop();
    shop.write("fail-follow", "");
    shop.expect(TO_NEW, 1, "no way back yet");
    for name in ["fail-follow", ".quorate/shop/migration-phases"] {
        fs::remove_file(shop.join(name)).unwrap();
    }
    let mut second = start(&shop, TO_NEW);
    wait_until("it waits", || {
        shop.read("output").contains("on another computer")
    });
    kill(&mut second);
    assert_eq!(shop.read("log"), "stop old\npromote new\n");
}

#[test]
fn killed_switchover_waits_for_its_orphan_and_resumes() {
    for step in LOG_TO_NEW.lines() {
        let shop = new_shop();
        shop.write(&format!("hold-{}", step.split_once(' ').unwrap().0), "");
        let mut first = start(&shop, TO_NEW);
        wait_until("the command runs", || shop.join("held").exists());
        kill(&mut first);
        let mut second = start(&shop, TO_NEW);
        let waits = || shop.read("output").contains("waiting for a command");
        wait_until("it waits or ends", || {
            waits() || second.try_wait().unwrap().is_some()
        });
        fs::remove_file(shop.join("held")).unwrap();
        let _watchdog = quorate_testing::Watchdog::start(&second);
        assert!(
            second.wait().unwrap().success() && waits(),
            "{}",
            shop.read("output")
        );
        assert_eq!(
            shop.read("log"),
            LOG_TO_NEW.replace(step, &format!("{step}\n{step}"))
        );
    }
}

#[test]
fn failed_promotion_never_reopens_the_source_and_changed_commands_need_a_flag() {
    let shop = new_shop();
    shop.write("fail-promote", "");
    shop.expect(TO_NEW, 1, "exit code 7 (refused); writes may be paused");
    shop.expect("traffic status", 2, "promoting the new cluster");
    shop.write(
        "cluster.yaml",
        &MANIFEST.replace("change promote", "change open"),
    );
    shop.expect(TO_NEW, 1, "--accept-changed-commands");
    shop.expect(TO_NEW_CHANGED, 0, "switched over");
    assert_eq!(shop.read("log"), LOG_TO_NEW.replace("promote", "open"));
}

#[test]
fn sighup_or_a_closed_pipe_does_not_leave_writes_paused() {
    for closes_pipe in [false, true] {
        let shop = new_shop();
        shop.write("hold-stop", "");
        let mut child = shop
            .command(TO_NEW)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        wait_until("the command runs", || shop.join("held").exists());
        if closes_pipe {
            drop(child.stderr.take());
        } else {
            send_signal(&child, "HUP");
        }
        fs::remove_file(shop.join("held")).unwrap();
        let _watchdog = quorate_testing::Watchdog::start(&child);
        assert_eq!(
            child.wait().unwrap().code(),
            Some(if closes_pipe { 141 } else { 0 })
        );
        assert_eq!(shop.read("log"), LOG_TO_NEW);
    }
}

#[test]
fn switchover_of_a_removed_data_set_can_be_ended() {
    let shop = new_shop();
    shop.write("fail-follow", "");
    shop.expect(TO_NEW, 1, "no way back yet");
    shop.write(
        "cluster.yaml",
        MANIFEST.split_once("  migration:").unwrap().0,
    );
    shop.expect(TO_NEW, 1, "--accept-changed-commands");
    shop.expect(TO_NEW_CHANGED, 0, "left as they are");
    shop.expect(TO_NEW, 1, "has no data sets");
}

#[test]
fn rehearsal_runs_none_of_the_commands() {
    let shop = new_shop();
    shop.expect("chaos --migration", 0, "The migration passed all");
    shop.expect(
        "chaos cluster.yaml --migration --swarm 1",
        64,
        "cannot be used with",
    );
    assert_eq!(shop.read("log"), "");
}
