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

/// The error of a job that ends in this way.
fn job_error(mutates: bool, end: JobOutcome) -> ApiError {
    let mut job = MachineJob::reading("make the mesh peer", &[], Duration::from_secs(30));
    job.mutates = mutates;
    job_result(&ResourceId::new("shop/w/1"), &destination(), &job, end).unwrap_err()
}

#[test]
fn connect_error_classifies_messages_of_openssh() {
    let transient = [
        "ssh: connect to host 192.0.2.7 port 22: Connection refused",
        "ssh: connect to host 192.0.2.7 port 22: Connection timed out",
        "ssh: connect to host 192.0.2.7 port 22: No route to host",
        "ssh: Could not resolve hostname w1: Name or service not known",
        "kex_exchange_identification: Connection closed by remote host",
        "Connection reset by 192.0.2.7 port 22",
        "",
    ];
    let denied = [
        "root@192.0.2.7: Permission denied (publickey).",
        "Received disconnect from 192.0.2.7: 2: Too many authentication failures",
        "Host key verification failed.",
        "Unable to negotiate: no matching host key type found. Their offer: ssh-rsa",
    ];
    let invalid = ["/home/me/.ssh/config: line 3: Bad configuration option: fast"];
    let machine = ResourceId::new("shop/w/1");
    let error_of = |failure: ConnectError| {
        connect_error(&machine, &destination(), &failure, &AcceptedKeys::Any)
    };
    for (logs, class) in [
        (&transient[..], Retryable),
        (&denied[..], Auth),
        (&invalid[..], Invalid),
    ] {
        for &log in logs {
            let error = error_of(ConnectError::Ssh(log.to_owned()));
            assert_eq!(error.class, class, "{log}");
            let prefix = "shop/w/1 (root@192.0.2.7:2222): ";
            assert!(error.detail.starts_with(prefix), "{error}");
        }
    }
    let late = ConnectError::Timeout(Duration::from_secs(20));
    assert_eq!(error_of(late).class, Retryable);
    let key = ConnectError::KeyFile("/k: not found".to_owned());
    assert_eq!(error_of(key).class, Auth);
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
        let error = job_error(true, end);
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
        let error = job_error(true, end);
        let line = ": Reading package lists... E: no candidate";
        assert!(error.detail.ends_with(line), "{error}");
    }
}

#[test]
fn lost_connection_is_unknown_only_for_changing_jobs() {
    let class = |mutates, end| job_error(mutates, end).class;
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
