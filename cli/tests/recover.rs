//! Tests which backup `quorate recover` selects from a bucket that has backups of several clusters.

use crate::harness::{assert_contains, text};
use crate::memory_bucket;
use crate::simulated_cluster::{SimulatedCluster, manifest};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;

fn put(endpoint: &str, key: &str) {
    let mut stream = TcpStream::connect(endpoint.trim_start_matches("http://")).unwrap();
    let request = format!("PUT /copies/backup/shop/{key}.tar.gz.age HTTP/1.1");
    write!(stream, "{request}\r\nContent-Length: 1\r\n\r\nx").unwrap();
    stream.read_exact(&mut [0]).unwrap();
}

#[test]
fn recover_asks_which_cluster_is_meant() {
    let endpoint = memory_bucket::serve();
    let cluster = SimulatedCluster::new();
    let roles = "count: 1, roles: [control-plane, worker]";
    let pools = manifest(1, "cx23").replace("count: 1", roles);
    cluster.write(&format!("{pools}  kubernetes: {{ version: 1.35.3 }}\n"));
    std::fs::write(cluster.dir.path().join("age.txt"), "").unwrap();
    let recover = |more: &[&str]| {
        let mut command = cluster.command(&["recover", "shop.yaml", "--identity=age.txt"]);
        command.arg(format!("--from=s3://copies?endpoint={endpoint}"));
        command.envs([("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b")]);
        text(&command.args(more).output().unwrap())
    };
    // The backups are not valid encrypted files, so the error names the backup that was downloaded.
    let assert_selects = |more: &[&str], name: &str| {
        let printed = recover(more);
        let damaged = printed.contains(&format!("{name} cannot be opened"));
        assert!(damaged && !printed.contains("is not in"), "{printed}");
    };
    put(&endpoint, "old.db");
    assert_selects(&[], "old.db");
    put(&endpoint, "00000000000000a7/production.db");
    put(&endpoint, "00000000000000a8/rehearsal.db");
    let asked = recover(&[]);
    assert_contains(&asked, "choose one with `--uid UID`");
    assert_selects(&["--uid=00000000000000a7"], "production.db");
    assert_selects(&["--snapshot=old.db"], "old.db");
}
