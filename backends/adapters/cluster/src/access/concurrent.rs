//! Runs several futures at once without spawning tasks, so that all of them stop when the caller is
//! dropped.

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use std::time::Duration;

pub(crate) type BoxedFuture<'a, T> = BoxFuture<'a, T>;

/// Futures that start together, and their head start over the next group.
pub(crate) type FutureGroup<'a, T> = (Vec<BoxedFuture<'a, T>>, Duration);

/// Returns the first result that satisfies `is_acceptable`, or else all results in order of completion. A group starts
/// when all earlier groups have finished, or when the previous group's head start has elapsed.
pub(crate) async fn first_acceptable<'a, T>(
    groups: Vec<FutureGroup<'a, T>>,
    is_acceptable: impl Fn(&T) -> bool,
) -> Result<T, Vec<T>> {
    let mut running = FuturesUnordered::<BoxedFuture<'a, T>>::new();
    let mut rejected = Vec::new();
    let mut groups = groups.into_iter();
    loop {
        let next = groups.next();
        let is_last = next.is_none();
        let head_start = match next {
            Some((futures, head_start)) => {
                running.extend(futures);
                head_start
            }
            None if running.is_empty() => return Err(rejected),
            None => Duration::MAX,
        };
        let wait = tokio::time::timeout(head_start, async {
            while let Some(response) = running.next().await {
                if is_acceptable(&response) {
                    return Some(response);
                }
                rejected.push(response);
            }
            None
        });
        match wait.await {
            Ok(Some(response)) => return Ok(response),
            Ok(None) if is_last => return Err(rejected),
            Ok(None) | Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(ms: u64, value: u32) -> BoxedFuture<'static, u32> {
        Box::pin(async move {
            tokio::time::sleep(Duration::from_millis(ms)).await;
            value
        })
    }

    #[tokio::test(start_paused = true)]
    async fn first_acceptable_waits_one_head_start_for_hanging_groups() {
        let dead = || Box::pin(std::future::pending()) as BoxedFuture<'static, u32>;
        let start = Duration::from_millis(20);
        let groups = vec![
            (vec![dead()], start),
            (vec![after(5, 7), after(1, 4)], start),
        ];
        assert_eq!(first_acceptable(groups, |n| *n == 7).await, Ok(7));
        let groups = vec![
            (vec![after(1, 4)], Duration::MAX),
            (vec![after(1, 7)], start),
        ];
        assert_eq!(
            first_acceptable(groups, |n| *n == 7).await,
            Ok(7),
            "no attempt ends earlier"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn first_acceptable_returns_all_results_when_none_is_acceptable() {
        let start = Duration::from_millis(1);
        let groups = vec![(vec![after(30, 1)], start), (vec![after(5, 2)], start)];
        assert_eq!(first_acceptable(groups, |_| false).await, Err(vec![2, 1]));
        let none: Vec<FutureGroup<'_, u32>> = Vec::new();
        assert_eq!(first_acceptable(none, |_| true).await, Err(vec![]));
    }
}
