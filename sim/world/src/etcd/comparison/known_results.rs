//! Published and measured numbers to compare with, each with its source and date.

/// A row of Fig. 16 of the Raft paper (2014), with the result of an independent model in Python (15 seeds of 1,000
/// trials each, 2026-11). Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct Fig16Row {
    /// The range of election timeouts.
    pub range: (u32, u32),
    /// The statistic, such as "median" or "max".
    pub statistic: &'static str,
    /// The paper's value; `None` means more than 10 s.
    pub paper: Option<f64>,
    /// The Python model's value; `None` means no leader within 60 s.
    pub model: Option<f64>,
}

/// The rows of Fig. 16. The tolerance is 10 % for medians and means, and a factor of 0.5 to 1.5 for maxima.
pub const FIG16: [Fig16Row; 5] = [
    fig16_row((150, 150), "any", None, None),
    fig16_row((150, 155), "median", Some(287.0), Some(283.5)),
    fig16_row((150, 200), "max", Some(513.0), Some(513.0)),
    fig16_row((12, 24), "mean", Some(35.0), Some(33.0)),
    fig16_row((12, 24), "max", Some(152.0), Some(120.0)),
];

const fn fig16_row(
    range: (u32, u32),
    statistic: &'static str,
    paper: Option<f64>,
    model: Option<f64>,
) -> Fig16Row {
    Fig16Row {
        range,
        statistic,
        paper,
        model,
    }
}

/// Leader loss without CheckQuorum's lease and without pre-vote, computed by a formula over 100,000 samples (2026-11):
/// detection, then two round trips and two writes of 1 ms. Times are in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct ComputedLoss {
    /// The number of voters.
    pub members: usize,
    /// The round-trip time.
    pub rtt_ms: u64,
    /// The detection time: mean, median, 99th percentile.
    pub detection: [f64; 3],
    /// The time without a leader that can commit: mean, 99th percentile.
    pub leaderless: [f64; 2],
    /// The share of losses in which a second member campaigns before the first one's vote request reaches it.
    pub near_ties: f64,
}

/// Leader loss with a heartbeat of 100 ms and an election timeout of 1,000 ms.
pub const COMPUTED: [ComputedLoss; 10] = [
    computed(3, 1, [1184.0, 1144.0, 1756.0], [1188.0, 1760.0], 0.001),
    computed(3, 10, [1189.0, 1149.0, 1761.0], [1211.0, 1783.0], 0.010),
    computed(3, 20, [1194.0, 1154.0, 1765.0], [1236.0, 1807.0], 0.020),
    computed(3, 50, [1208.0, 1168.0, 1779.0], [1310.0, 1881.0], 0.050),
    computed(3, 100, [1234.0, 1193.0, 1806.0], [1436.0, 2008.0], 0.096),
    computed(5, 1, [1050.0, 1011.0, 1540.0], [1054.0, 1544.0], 0.002),
    computed(5, 10, [1055.0, 1015.0, 1544.0], [1077.0, 1566.0], 0.019),
    computed(5, 20, [1060.0, 1020.0, 1551.0], [1102.0, 1593.0], 0.039),
    computed(5, 50, [1075.0, 1035.0, 1564.0], [1177.0, 1666.0], 0.095),
    computed(5, 100, [1100.0, 1060.0, 1590.0], [1302.0, 1792.0], 0.184),
];

const fn computed(
    members: usize,
    rtt_ms: u64,
    detection: [f64; 3],
    leaderless: [f64; 2],
    near_ties: f64,
) -> ComputedLoss {
    ComputedLoss {
        members,
        rtt_ms,
        detection,
        leaderless,
        near_ties,
    }
}

/// The time until there is a leader, according to a model with 200,000 samples (2026-11; 0.5 ms of network latency, 5
/// ms to write a vote). Times are in seconds.
#[derive(Debug, Clone, Copy)]
pub struct ModelledLoss {
    /// The number of voters.
    pub members: usize,
    /// Whether members obey CheckQuorum's lease.
    pub lease: bool,
    /// Whether pre-vote is enabled.
    pub pre_vote: bool,
    /// Median, 90th and 99th percentile.
    pub leader_s: [f64; 3],
    /// The share of losses that take more than 2.0 s.
    pub over_2s: f64,
    /// The share of losses that need more than one election.
    pub repeated: f64,
}

/// Results with and without lease and pre-vote. The rows with pre-vote are predictions: etcd 3.5 and later were not
/// measured.
pub const MODELLED: [ModelledLoss; 6] = [
    modelled(3, (true, false), [1.22, 1.84, 2.74], 0.085, 0.099),
    modelled(5, (true, false), [1.09, 1.88, 2.43], 0.072, 0.108),
    modelled(3, (false, false), [1.16, 1.56, 2.13], 0.011, 0.010),
    modelled(5, (false, false), [1.02, 1.30, 1.55], 0.0, 0.0),
    modelled(3, (true, true), [1.20, 1.60, 1.82], 0.001, 0.001),
    modelled(5, (true, true), [1.07, 1.35, 1.60], 0.0, 0.0),
];

const fn modelled(
    members: usize,
    (lease, pre_vote): (bool, bool),
    leader_s: [f64; 3],
    over_2s: f64,
    repeated: f64,
) -> ModelledLoss {
    ModelledLoss {
        members,
        lease,
        pre_vote,
        leader_s,
        over_2s,
        repeated,
    }
}

/// Leader loss on a real etcd 3.4.23 with default timers, one member per network namespace on one bridge, and no added
/// delay. Each row covers 20 lost leaders (measured 2026-11).
#[derive(Debug, Clone, Copy)]
pub struct MeasuredLoss {
    /// The number of voters.
    pub members: usize,
    /// How the leader was lost, and what other load the host had.
    pub fault: &'static str,
    /// Seconds until there is a leader: minimum, median, 90th percentile, maximum.
    pub leader_s: [f64; 4],
    /// The number of leader losses.
    pub losses: u32,
    /// The number of losses with more than 2.0 s without a leader, if they were counted.
    pub over_2s: Option<u32>,
}

/// Measurements of a real etcd 3.4.23.
pub const MEASURED: [MeasuredLoss; 8] = [
    measured(
        3,
        "SIGKILL, beside a build",
        [0.89, 1.21, 1.71, 2.45],
        (20, None),
    ),
    measured(
        5,
        "SIGKILL, beside a build",
        [0.90, 1.02, 1.38, 2.01],
        (20, None),
    ),
    measured(3, "SIGKILL", [0.91, 1.21, 2.33, 2.46], (20, None)),
    measured(5, "SIGKILL", [0.87, 1.08, 1.57, 2.23], (20, None)),
    measured(3, "link down", [0.93, 1.22, 2.36, 2.70], (20, None)),
    measured(5, "link down", [0.85, 1.15, 2.24, 2.28], (20, None)),
    measured(3, "all", [0.89, 1.21, 2.29, 2.70], (60, Some(7))),
    measured(5, "all", [0.85, 1.09, 1.89, 2.28], (60, Some(4))),
];

const fn measured(
    members: usize,
    fault: &'static str,
    leader_s: [f64; 4],
    (losses, over_2s): (u32, Option<u32>),
) -> MeasuredLoss {
    MeasuredLoss {
        members,
        fault,
        leader_s,
        losses,
        over_2s,
    }
}

/// Writes to three members of a real etcd 3.4.23 on one host, with a delay in each `fdatasync`
/// (measured 2026-12 by `bench/run slow-disk`).
#[derive(Debug, Clone, Copy)]
pub struct MeasuredSlowDisk {
    /// The delay, in milliseconds.
    pub sync_ms: u64,
    /// Whether all members have the delay, or only the leader.
    pub all_members: bool,
    /// Milliseconds between two writes.
    pub interval_ms: u64,
    /// The median duration of a write at the leader and at another member, in milliseconds.
    pub median_ms: [f64; 2],
}

/// Measurements with slow disks. No row had an election. The host was busy: without a delay a write took 4 to 8 ms.
pub const SLOW_DISKS: [MeasuredSlowDisk; 5] = [
    slow_disk(100, false, 200, [189.0, 113.0]),
    slow_disk(100, false, 50, [269.0, 179.0]),
    slow_disk(500, false, 1_000, [960.0, 507.0]),
    slow_disk(100, true, 200, [167.0, 207.0]),
    slow_disk(500, true, 1_000, [1_026.0, 980.0]),
];

const fn slow_disk(
    sync_ms: u64,
    all_members: bool,
    interval_ms: u64,
    median_ms: [f64; 2],
) -> MeasuredSlowDisk {
    MeasuredSlowDisk {
        sync_ms,
        all_members,
        interval_ms,
        median_ms,
    }
}
