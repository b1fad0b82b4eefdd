//! Tests switchovers of a fake, file-based database, including failing commands and a killed program.

use quorate_state::StateStore;
use quorate_testing::wait_until;
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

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
const TO_OLD: &str = "traffic switchover --to old --yes";
const LOG_TO_NEW: &str = "stop old\npromote new\nfollow old\n";

struct Shop(tempfile::TempDir);

impl Shop {
    fn new() -> Self {
        let shop = Self(tempfile::tempdir().unwrap());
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
        StateStore::open(&shop.path(".quorate/shop"), "shop", "test").unwrap();
        shop
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn command(&self, line: &str) -> Command {
        let mut command = crate::bare_program();
        command.current_dir(self.0.path()).args(line.split(' '));
        command
    }

    fn start(&self, line: &str) -> Child {
        let output = File::create(self.path("output")).unwrap();
        self.command(line)
            .stdout(output.try_clone().unwrap())
            .stderr(output)
            .spawn()
            .unwrap()
    }

    fn expect(&self, line: &str, code: i32, words: &str) {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(
            output.status.code() == Some(code) && text.contains(words),
            "{line}: {text}"
        );
    }
}

#[test]
fn data_switches_over_once_and_back() {
    let shop = Shop::new();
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
        let shop = Shop::new();
        shop.write(file, text);
        shop.expect(TO_NEW, 1, words);
        assert_eq!(shop.read("log"), "");
    }
    let shop = Shop::new();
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
    let shop = Shop::new();
    shop.write("fail-follow", "");
    shop.expect(TO_NEW, 1, "no way back yet");
    for name in ["fail-follow", ".quorate/shop/migration-phases"] {
        fs::remove_file(shop.path(name)).unwrap();
    }
    let mut second = shop.start(TO_NEW);
    wait_until("it waits", || {
        shop.read("output").contains("on another computer")
    });
    second.kill().unwrap();
    second.wait().unwrap();
    assert_eq!(shop.read("log"), "stop old\npromote new\n");
}

#[test]
fn killed_switchover_waits_for_its_orphan_and_resumes() {
    for step in LOG_TO_NEW.lines() {
        let shop = Shop::new();
        shop.write(&format!("hold-{}", step.split_once(' ').unwrap().0), "");
        let mut first = shop.start(TO_NEW);
        wait_until("the command runs", || shop.path("held").exists());
        first.kill().unwrap();
        first.wait().unwrap();
        let mut second = shop.start(TO_NEW);
        let waits = || shop.read("output").contains("waiting for a command");
        wait_until("it waits or ends", || {
            waits() || second.try_wait().unwrap().is_some()
        });
        fs::remove_file(shop.path("held")).unwrap();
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
    let shop = Shop::new();
    shop.write("fail-promote", "");
    shop.expect(TO_NEW, 1, "exit code 7 (refused); writes may be paused");
    shop.expect("traffic status", 2, "promoting the new cluster");
    shop.write(
        "cluster.yaml",
        &MANIFEST.replace("change promote", "change open"),
    );
    shop.expect(TO_NEW, 1, "--accept-changed-commands");
    shop.expect(
        &format!("{TO_NEW} --accept-changed-commands"),
        0,
        "switched over",
    );
    assert_eq!(shop.read("log"), LOG_TO_NEW.replace("promote", "open"));
}

#[test]
fn sighup_or_a_closed_pipe_does_not_leave_writes_paused() {
    for closes_pipe in [false, true] {
        let shop = Shop::new();
        shop.write("hold-stop", "");
        let mut child = shop
            .command(TO_NEW)
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        wait_until("the command runs", || shop.path("held").exists());
        if closes_pipe {
            drop(child.stderr.take());
        } else {
            let sent = Command::new("kill")
                .args(["-s", "HUP", &child.id().to_string()])
                .status();
            assert!(sent.unwrap().success());
        }
        fs::remove_file(shop.path("held")).unwrap();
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
    let shop = Shop::new();
    shop.write("fail-follow", "");
    shop.expect(TO_NEW, 1, "no way back yet");
    shop.write(
        "cluster.yaml",
        MANIFEST.split_once("  migration:").unwrap().0,
    );
    shop.expect(TO_NEW, 1, "--accept-changed-commands");
    shop.expect(
        &format!("{TO_NEW} --accept-changed-commands"),
        0,
        "left as they are",
    );
    shop.expect(TO_NEW, 1, "has no data sets");
}

#[test]
fn rehearsal_runs_none_of_the_commands() {
    let shop = Shop::new();
    shop.expect("chaos --migration", 0, "The migration passed all");
    shop.expect(
        "chaos cluster.yaml --migration --swarm 1",
        64,
        "cannot be used with",
    );
    assert_eq!(shop.read("log"), "");
}
