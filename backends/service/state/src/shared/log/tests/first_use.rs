//! The first use of an object store that is slow or unsuitable.

use super::*;

#[test]
fn take_refuses_a_store_that_ignores_conditions() {
    let world = SharedWorld::new(1, false);
    world.lock().ignores_conditions = true;
    simulate(1, async {
        let taken = new_log(&world).take("a", &holder("a"), IfHeld::Force).await;
        let error = taken.map(drop).unwrap_err().to_string();
        assert!(error.contains("ignores `If-None-Match`"), "{error}");
        assert!(world.list("log/").await.unwrap().is_empty());
        world.lock().ignores_conditions = false;
        let taken = new_log(&world).take("a", &holder("a"), IfHeld::Force).await;
        taken.map(drop).unwrap();
    });
}

/// After 8 s the first lease would be valid, but would expire before the first heartbeat.
#[test]
fn lease_survives_a_slow_first_write() {
    for slow in [8, 15] {
        let world = SharedWorld::new(1, false);
        simulate(1, async {
            let warm_at = Instant::now() + Duration::from_secs(slow);
            world.lock().warm_at = Some(warm_at);
            let mut log = new_log(&world);
            let lease = log.take("a", &holder("a"), IfHeld::Refuse).await.unwrap();
            assert!(
                warm_at.elapsed() < HEARTBEAT_INTERVAL,
                "it does not wait for itself"
            );
            assert_eq!(log.previous_holder(), None);
            let lease = Arc::new(lease);
            tokio::spawn(log.keep_alive(Arc::clone(&lease)));
            sleep(TAKEOVER_DELAY).await;
            log.append(vec![1], &lease).await.unwrap();
        });
    }
}

#[test]
fn catch_up_waits_for_slow_downloads_of_snapshots_and_records() {
    let world = SharedWorld::new(1, false);
    simulate(1, async {
        let mut log = new_log(&world);
        log.snapshot_every = 2;
        let lease = log.take("a", &holder("a"), IfHeld::Refuse).await.unwrap();
        log.append(vec![1], &lease).await.unwrap();
        log.append(vec![2], &lease).await.unwrap();
        world.lock().download_time = Some(Duration::from_secs(300));
        let mut reader = new_log(&world);
        reader.catch_up().await.unwrap();
        assert_eq!((reader.snapshot_index, reader.file()), (2, &[2][..]));
    });
}
