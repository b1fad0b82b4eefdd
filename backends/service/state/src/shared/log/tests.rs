//! Several runners share a state in a simulated object store that delays, loses and repeats requests, while the runners
//! crash, freeze and come back. Every run depends only on its seed.

mod first_use;
mod lost_lock;
mod world;

use super::*;
use crate::shared::lease::{HEARTBEAT_INTERVAL, TAKEOVER_DELAY};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until, timeout};
use world::SharedWorld;

/// The number of jobs. Each must be done exactly once.
const JOBS: usize = 4;
/// How long a runner's cloud request may be in flight after the runner was allowed to send it.
const SLOWEST_ACT_MS: u64 = 2_800;

/// A runner's own clock, which starts at an arbitrary time and runs up to 0.5 % fast or slow.
fn clock(world: &SharedWorld) -> Clock {
    let (started, offset) = (Instant::now(), world.pick(1_000_000));
    let rate = 0.995 + world.lock().rng.unit() * 0.01;
    Arc::new(move || offset + started.elapsed().mul_f64(rate))
}

/// Returns the log as a new process sees it.
fn new_log(world: &SharedWorld) -> SharedLog {
    SharedLog::new(Arc::new(world.clone()), clock(world))
}

fn holder(name: &str) -> LockHolder {
    LockHolder {
        pid: 1,
        command: "quorate run".to_owned(),
        since_s: 0,
        host: Some(name.to_owned()),
    }
}

/// Starts a command, which acquires the lock and keeps its lease alive.
async fn start(
    world: &SharedWorld,
    name: &str,
    if_held: IfHeld,
) -> Result<(SharedLog, Arc<Lease>), LogError> {
    let mut log = new_log(world);
    let lease = Arc::new(take(&mut log, name, if_held).await?);
    tokio::spawn(log.keep_alive(Arc::clone(&lease)));
    Ok((log, lease))
}

async fn take(log: &mut SharedLog, name: &str, if_held: IfHeld) -> Result<Lease, LogError> {
    log.take(name, &holder(name), if_held).await
}

/// Does a job in a cloud. The request was allowed, but takes effect a little later.
async fn act(world: &SharedWorld, term: u64, job: usize) {
    let (response, responded) = oneshot::channel();
    let (world, delay) = (world.clone(), world.pick(SLOWEST_ACT_MS));
    tokio::spawn(async move {
        sleep(delay).await;
        let mut world = world.lock();
        let working = world.working;
        assert!(
            term >= working,
            "term {term} acts while term {working} works"
        );
        assert!(world.done.insert(job), "job {job} is done twice");
        let _sender_is_gone = response.send(());
    });
    responded.await.expect("it is answered");
}

/// Works with the lock: every job is recorded before it is done, as the driver does.
async fn work(world: &SharedWorld, log: &mut SharedLog, lease: &Lease) -> Result<(), LogError> {
    let term = log.term_number();
    {
        let mut world = world.lock();
        assert!(term > world.working, "a term begins once");
        world.working = term;
    }
    let mut jobs = log.file().to_vec();
    jobs.resize(JOBS, 0);
    for job in 0..JOBS {
        if jobs[job] == 2 {
            continue;
        }
        // A job that an earlier holder has started may already be done.
        let was_started = jobs[job] == 1;
        sleep(world.pick(6_000)).await;
        jobs[job] = 1;
        log.append(jobs.clone(), lease).await?;
        if !(was_started && world.lock().done.contains(&job)) {
            act(world, term, job).await;
        }
        jobs[job] = 2;
        log.append(jobs.clone(), lease).await?;
    }
    Ok(())
}

/// A process that waits for the lock, works, and exits. It deletes records as soon as it may.
async fn process(world: &SharedWorld, name: &str) -> Result<(), LogError> {
    let mut log = new_log(world);
    log.snapshot_every = 1;
    let writer = format!("{name}-{}", world.lock().rng.bits());
    let if_held = if world.chance(50) {
        IfHeld::Wait
    } else {
        IfHeld::Refuse
    };
    let lease = Arc::new(log.take(&writer, &holder(name), if_held).await?);
    let alive = log.keep_alive(Arc::clone(&lease));
    let worked = tokio::select! {
        biased;
        () = alive => Err(LogError::LeaseExpired),
        worked = work(world, &mut log, &lease) => worked,
    };
    lease.end();
    // To the other processes, a holder that does not release the lock looks as if it was killed.
    if worked.is_ok() && world.chance(80) {
        log.release().await;
    }
    worked
}

/// Runs a future, but pauses it between two moments, like a suspended laptop or a stopped process.
async fn frozen<F: Future>(inner: F, from: Instant, until: Instant) -> F::Output {
    let mut inner = pin!(inner);
    let mut thaw = pin!(sleep_until(until));
    poll_fn(|context| {
        if (from..until).contains(&Instant::now()) && thaw.as_mut().poll(context).is_pending() {
            return Poll::Pending;
        }
        inner.as_mut().poll(context)
    })
    .await
}

/// Starts one process after another until all jobs are done.
async fn runner(world: SharedWorld, name: String) {
    while world.lock().done.len() < JOBS {
        sleep(world.pick(4_000)).await;
        let from = Instant::now() + world.pick(20_000);
        let freeze = if world.chance(30) {
            world.pick(90_000)
        } else {
            Duration::ZERO
        };
        let lifetime = if world.chance(40) {
            world.pick(30_000)
        } else {
            Duration::from_secs(3_600)
        };
        // The timeout simulates a crash at whichever point the process is waiting.
        let process = frozen(process(&world, &name), from, from + freeze);
        drop(timeout(lifetime, process).await);
    }
}

fn simulate(seed: u64, work: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    let limit = Duration::from_secs(3_600);
    let ended = runtime.block_on(async { timeout(limit, work).await });
    assert!(ended.is_ok(), "seed {seed}: nothing is done for an hour");
}

/// Two or three runners with one seed. Returns whether records were deleted.
fn interleave(seed: u64) -> bool {
    let world = SharedWorld::new(seed, true);
    simulate(seed, async {
        let count = 2 + seed % 2;
        let tasks = (0..count).map(|number| {
            let runner = runner(world.clone(), format!("runner-{number}"));
            tokio::spawn(runner)
        });
        for task in tasks.collect::<Vec<_>>() {
            task.await
                .unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        }
        // Requests that are still in flight may also take effect.
        sleep(Duration::from_secs(60)).await;
    });
    // A failed assertion in a spawned task ends only that task, and poisons the world's mutex.
    let world = world.0.lock();
    let world = world.unwrap_or_else(|_| panic!("seed {seed}"));
    !world.objects.contains_key(&log_key(1))
}

#[test]
fn runners_never_act_at_the_same_time() {
    // `QUORATE_INTERLEAVINGS=10000` tries that many seeds, which takes a few minutes.
    let configured = std::env::var("QUORATE_INTERLEAVINGS").ok();
    let seeds = configured.map_or(500, |count| count.parse().expect("a number"));
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let pruned = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for first in 0..threads {
            let pruned = &pruned;
            scope.spawn(move || {
                for seed in (first..seeds).step_by(threads as usize) {
                    pruned.fetch_add(usize::from(interleave(seed)), Ordering::Relaxed);
                }
            });
        }
    });
    assert!(pruned.into_inner() > 0, "some runners delete records");
}

/// The object store has no faults here, so only the wait is measured. The other half of the 30 s is for the observation
/// that follows.
#[test]
fn take_replaces_a_dead_holder_within_15_s() {
    for seed in 0..200 {
        let world = SharedWorld::new(seed, false);
        simulate(seed, async {
            let mut first = new_log(&world);
            let lease = take(&mut first, "first", IfHeld::Refuse).await.unwrap();
            let lease = Arc::new(lease);
            let mut second = new_log(&world);
            let life = Duration::from_secs(12) + world.pick(5_000);
            let refused = async {
                let held = take(&mut second, "second", IfHeld::Refuse).await;
                assert!(matches!(held, Err(LogError::Held(_))), "it is alive");
                sleep(Duration::from_secs(3_600)).await;
            };
            let both = async { tokio::join!(first.keep_alive(lease), refused) };
            let _killed = timeout(life, both).await;
            let died = Instant::now();
            let mut lease = take(&mut second, "second", IfHeld::Refuse).await;
            while let Err(LogError::Held(_)) = lease {
                // The second process has seen the last heartbeat arrive.
                lease = take(&mut second, "second", IfHeld::Refuse).await;
            }
            assert!(lease.unwrap().is_valid());
            let took = died.elapsed();
            assert!(took < Duration::from_secs(15), "seed {seed}: {took:?}");
        });
    }
}

#[test]
fn standby_yields_to_a_command_but_not_to_another_standby() {
    for seed in 0..50 {
        let world = SharedWorld::new(seed, false);
        simulate(seed, async {
            let (standby, person) = (
                LockHolder::for_this_process(LockHolder::STANDBY),
                holder("c"),
            );
            let [mut first, mut second, mut command] = [(); 3].map(|()| new_log(&world));
            let lease = Arc::new(first.take("a", &standby, IfHeld::Refuse).await.unwrap());
            let works = async {
                tokio::select! {
                    () = first.keep_alive(Arc::clone(&lease)) => {}
                    () = first.lock_requested() => lease.end(),
                }
                first.release().await;
            };
            let asks = async {
                sleep(Duration::from_secs(60) + world.pick(5_000)).await;
                assert!(lease.is_valid());
                let taken = command.take("c", &person, IfHeld::Refuse);
                // A last heartbeat can arrive after the release. The lease then has to expire.
                timeout(Duration::from_secs(20), taken)
                    .await
                    .unwrap()
                    .unwrap();
                assert!(!lease.is_valid());
            };
            tokio::select! {
                _ = second.take("b", &standby, IfHeld::Wait) => panic!("seed {seed}: the standby was first"),
                _ = async { tokio::join!(works, asks) } => {}
            }
        });
    }
}

/// The file of a state with many transactions is read from a snapshot and the records after it, and the
/// older records are deleted.
#[test]
fn catch_up_reads_every_append() {
    let world = SharedWorld::new(1, false);
    simulate(1, async {
        let (mut log, lease) = start(&world, "a", IfHeld::Refuse).await.unwrap();
        sleep(TAKEOVER_DELAY + HEARTBEAT_INTERVAL).await;
        let (mut file, mut waiting) = (vec![0; 20_000], new_log(&world));
        waiting.catch_up().await.unwrap();
        for number in 0..200 {
            file[number * 90] = 1;
            log.append(file.clone(), &lease).await.unwrap();
            if number % 50 == 7 {
                let mut reader = new_log(&world);
                reader.catch_up().await.unwrap();
                assert!(reader.file() == file, "{number}");
            }
        }
        sleep(Duration::from_secs(20)).await;
        let snapshots = world.list("snapshot/").await.unwrap();
        assert_eq!(snapshots, [128, 160, 192].map(snapshot_key));
        let records = world.list("log/").await.unwrap();
        assert_eq!(records, (129..=201).map(log_key).collect::<Vec<_>>());
        waiting.catch_up().await.unwrap();
        assert!(waiting.file() == file, "it begins again at a snapshot");
    });
}

/// A holder that has lost the lock by force may not notice for a long time, until its next number is free again.
#[test]
fn append_after_a_forced_takeover_fails_although_its_record_was_deleted() {
    let world = SharedWorld::new(1, false);
    simulate(1, async {
        let (mut first, mut second) = (new_log(&world), new_log(&world));
        let old = take(&mut first, "a", IfHeld::Refuse).await.unwrap();
        let old = Arc::new(old);
        tokio::spawn(first.keep_alive(Arc::clone(&old)));
        first.append(vec![1], &old).await.unwrap();
        let new = take(&mut second, "b", IfHeld::Force).await.unwrap();
        assert_eq!(second.previous_holder(), Some(&holder("a")));
        let new = Arc::new(new);
        tokio::spawn(second.keep_alive(Arc::clone(&new)));
        let late = first.append(vec![2], &old).await;
        assert!(matches!(late, Err(LogError::Overtaken)), "{late:?}");

        sleep(TAKEOVER_DELAY + HEARTBEAT_INTERVAL).await;
        second.snapshot_every = 1;
        for byte in 0..10 {
            second.append(vec![byte], &new).await.unwrap();
        }
        sleep(Duration::from_secs(20)).await;
        let next = log_key(first.next_index);
        assert!(!world.lock().objects.contains_key(&next), "it was deleted");
        assert!(old.is_valid(), "it still shows signs of life");
        let late = first.append(vec![2], &old).await;
        assert!(matches!(late, Err(LogError::Overtaken)), "{late:?}");
    });
}
