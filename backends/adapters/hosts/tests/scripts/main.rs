//! Scripts for machines, run here with stand-ins for the programs they call.

mod advice;
mod binaries;
mod certificates;
mod containerd;
mod egress;
mod failover;
mod handshakes;
mod haproxy;
mod inotify;
mod iscsi;
mod maintenance;
mod markers;
mod other_cluster;
mod outdated_peer;
mod packages;
mod rbd;
mod release;
mod repository_key;
mod retransmission;
mod sandbox;
mod standby;
