//! Follows the advice that a command gives when it has lost the lock of a state in a bucket.

use super::*;
use crate::StoreError;
use std::path::Path;

fn assert_advises<T>(result: Result<T, LogError>, advice: &str) {
    let error = result.map(drop).unwrap_err();
    let message = StoreError::from_log_error(Path::new("s3://states/shop"), error).to_string();
    assert!(message.contains(advice), "{message}");
}

#[test]
fn overtaken_command_works_again_after_the_other_has_exited() {
    let world = SharedWorld::new(1, false);
    simulate(1, async {
        let (mut first, old) = start(&world, "a", IfHeld::Refuse).await.unwrap();
        let (mut other, new) = start(&world, "b", IfHeld::Force).await.unwrap();
        let advice = "wait for the other process, then run this command again";
        assert_advises(first.append(vec![1], &old).await, advice);
        old.end();
        first.release().await;
        assert_advises(
            start(&world, "c", IfHeld::Refuse).await,
            "wait until it ends",
        );

        other.append(vec![2], &new).await.unwrap();
        new.end();
        other.release().await;
        let (mut again, lease) = start(&world, "d", IfHeld::Refuse).await.unwrap();
        assert_eq!(again.file(), [2]);
        again.append(vec![3], &lease).await.unwrap();
    });
}

#[test]
fn command_works_again_after_its_lease_has_expired() {
    let world = SharedWorld::new(1, false);
    simulate(1, async {
        let (mut first, old) = start(&world, "a", IfHeld::Refuse).await.unwrap();
        first.append(vec![1], &old).await.unwrap();
        world.lock().is_down = true;
        assert_advises(
            first.append(vec![2], &old).await,
            "stopped: run this command again",
        );

        // Nobody has released the lock, and nobody has to.
        world.lock().is_down = false;
        let (mut again, lease) = start(&world, "b", IfHeld::Refuse).await.unwrap();
        assert_eq!(again.file(), [1]);
        again.append(vec![2], &lease).await.unwrap();
    });
}
