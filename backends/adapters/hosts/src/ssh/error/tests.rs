//! Tests how messages of OpenSSH 9.2 and exit codes are classified.

use super::*;
use crate::destination::SshIdentity;
use ErrorClass::{Auth, Busy, Exists, Invalid, Quota, Retryable, Unknown};
use std::time::Duration;

fn destination() -> SshDestination {
    SshDestination {
        address: "192.0.2.7".to_owned(),
        port: Some(2222),
        user: Some("root".to_owned()),
        key: SshIdentity::Agent,
    }
}

fn job(mutates: bool) -> MachineJob<'static> {
    MachineJob {
        title: "make the mesh peer",
        parts: Vec::new(),
        arguments: Vec::new(),
        input: None,
        limit: Duration::from_secs(30),
        mutates,
    }
}

#[test]
fn connect_error_classifies_messages_of_openssh() {
    let machine = ResourceId::new("shop/w/1");
    let cases = [
        (
            "ssh: connect to host 192.0.2.7 port 22: Connection refused",
            Retryable,
        ),
        (
            "ssh: connect to host 192.0.2.7 port 22: Connection timed out",
            Retryable,
        ),
        (
            "ssh: connect to host 192.0.2.7 port 22: No route to host",
            Retryable,
        ),
        (
            "ssh: Could not resolve hostname w1: Name or service not known",
            Retryable,
        ),
        (
            "kex_exchange_identification: Connection closed by remote host",
            Retryable,
        ),
        ("Connection reset by 192.0.2.7 port 22", Retryable),
        ("", Retryable),
        ("root@192.0.2.7: Permission denied (publickey).", Auth),
        (
            "Received disconnect from 192.0.2.7: 2: Too many authentication failures",
            Auth,
        ),
        ("Host key verification failed.", Auth),
        (
            "Unable to negotiate: no matching host key type found. Their offer: ssh-rsa",
            Auth,
        ),
        (
            "/home/me/.ssh/config: line 3: Bad configuration option: fast",
            Invalid,
        ),
    ];
    for (log, class) in cases {
        let error = connect_error(
            &machine,
            &destination(),
            &ConnectError::Ssh(log.to_owned()),
            &AcceptedKeys::Any,
        );
        assert_eq!(error.class, class, "{log}");
        assert!(
            error.detail.starts_with("shop/w/1 (root@192.0.2.7:2222): "),
            "{error}"
        );
    }
    let late = ConnectError::Timeout(Duration::from_secs(20));
    assert_eq!(
        connect_error(&machine, &destination(), &late, &AcceptedKeys::Any).class,
        Retryable
    );
    let key = ConnectError::KeyFile("/k: not found".to_owned());
    assert_eq!(
        connect_error(&machine, &destination(), &key, &AcceptedKeys::Any).class,
        Auth
    );
}

#[test]
fn changed_host_key_names_both_fingerprints_and_the_fix() {
    let log = "@@@\n@    WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!     @\n\
        The fingerprint for the ED25519 key sent by the remote host is\n\
        SHA256:5dyHS05QlZtcYOWQydsuXFDIwy5V8Fsywov6cwj9VJ8.\nPlease contact";
    let pin = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDgaKFMZaY7Yu17zdJKUShWqMo6sX4ZhvFVMLPwNxYQr";
    let machine = ResourceId::new("shop/w/1");
    let failure = ConnectError::Ssh(log.to_owned());
    let old = key_fingerprint(pin).unwrap();
    for (keys, fix) in [
        (
            AcceptedKeys::Pinned(pin.to_owned()),
            "`quorate forget --host-key shop/w/1 --state DIR`",
        ),
        (
            AcceptedKeys::Known(vec![pin.to_owned()]),
            "`ssh-keygen -R ADDRESS`",
        ),
    ] {
        let error = connect_error(&machine, &destination(), &failure, &keys);
        assert_eq!(error.class, Auth);
        for part in [
            old.as_str(),
            " to SHA256:5dyHS05QlZtcYOWQydsuXFDIwy5V8Fsywov6cwj9VJ8. ",
            "192.0.2.7",
            fix,
        ] {
            assert!(error.detail.contains(part), "{part} in {error}");
        }
    }
}

#[test]
fn job_result_classifies_exit_codes_and_messages() {
    let machine = ResourceId::new("shop/w/1");
    let cases = [
        (1, "cat: write error: No space left on device", Quota),
        (75, "tail: No space left on device", Quota),
        (1, "sudo: a password is required", Auth),
        (1, "me is not in the sudoers file.", Auth),
        (65, "no such thing", Invalid),
        (73, "another cluster's", Exists),
        (75, "cloud-init is still at work", Busy),
        (124, "", Retryable),
        (126, "", Invalid),
        (1, "E: Unable to fetch some archives", Retryable),
    ];
    for (code, stderr, class) in cases {
        let output = JobOutput {
            stdout: String::new(),
            stderr: stderr.to_owned(),
        };
        let end = JobOutcome::Exited(code, output);
        let error = job_result(&machine, &destination(), &job(true), end).unwrap_err();
        assert_eq!(error.class, class, "{code} {stderr}");
        assert!(error.detail.contains(stderr), "{error}");
        assert!(error.detail.contains("make the mesh peer"), "{error}");
    }
}

#[test]
fn error_is_one_line() {
    let text = "Reading package lists...\r\n\n\tE: no candidate\n".to_owned();
    let output = JobOutput {
        stdout: String::new(),
        stderr: text.clone(),
    };
    for end in [JobOutcome::Exited(100, output), JobOutcome::Lost(text)] {
        let machine = ResourceId::new("shop/w/1");
        let error = job_result(&machine, &destination(), &job(true), end).unwrap_err();
        let line = ": Reading package lists... E: no candidate";
        assert!(error.detail.ends_with(line), "{error}");
    }
}

#[test]
fn lost_connection_is_unknown_only_for_changing_jobs() {
    let machine = ResourceId::new("shop/w/1");
    let class = |mutates, end| {
        job_result(&machine, &destination(), &job(mutates), end)
            .unwrap_err()
            .class
    };
    for (mutates, lost) in [(true, Unknown), (false, Retryable)] {
        assert_eq!(class(mutates, JobOutcome::Lost(String::new())), lost);
        assert_eq!(class(mutates, JobOutcome::Timeout), lost);
        assert_eq!(class(mutates, JobOutcome::NeverStarted), Retryable);
    }
    assert_eq!(class(true, JobOutcome::NoProgram(String::new())), Invalid);
}

#[test]
fn without_keys_removes_wireguard_keys() {
    let key = "YAnz5TF+lXXJte14tji3zlMNq+hd2rYUIgJBgB3fBmk=";
    let words = without_keys(&format!(
        "Key is not the correct length or format: `{key}'\r\nend"
    ));
    assert_eq!(
        words,
        "Key is not the correct length or format: `(key)'\nend"
    );
    // Keys are also removed if the text is cut in the middle of a key.
    for pad in 0..60 {
        let text = format!("{key} {}", "x ".repeat((MESSAGE_BYTES - pad) / 2));
        assert!(!without_keys(&text).contains(&key[30..43]), "{pad}");
    }
    assert_eq!(without_keys("SHA256:abc = d"), "SHA256:abc = d");
}
