//! Embeds the node agents, so that `quorate` stays a single file.
//!
//! `QUORATE_AGENTS` names a directory of agents that `packaging/agents` has built. Without it, a build for Linux compiles
//! the agent for its own architecture. That takes a second Cargo process, because one build cannot have two profiles.
//! A development build embeds nothing, and uses itself as the agent.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-env-changed=QUORATE_AGENTS");
    let out_dir = PathBuf::from(env_var("OUT_DIR"));
    let is_development = env::var_os("CARGO_CFG_DEBUG_ASSERTIONS").is_some();
    let prebuilt = env_var("QUORATE_AGENTS");
    let agents = if env_var("CARGO_FEATURE_LIVE").is_empty() {
        Vec::new()
    } else if !prebuilt.is_empty() {
        prebuilt_agents(&Path::new("..").join(prebuilt))?
    } else if env_var("CARGO_CFG_TARGET_OS") == "linux" && !is_development {
        vec![build_agent(&out_dir)?]
    } else {
        Vec::new()
    };
    let items = agents.iter().map(|it| format!("include_bytes!({it:?})"));
    let list = format!("&[{}]", items.collect::<Vec<_>>().join(", "));
    fs::write(out_dir.join("agents.rs"), list)
}

fn env_var(name: &str) -> String {
    env::var(name).unwrap_or_default()
}

fn prebuilt_agents(directory: &Path) -> io::Result<Vec<PathBuf>> {
    println!("cargo::rerun-if-changed={}", directory.display());
    let names = ["quorate-agent-x86_64", "quorate-agent-aarch64"];
    let files = names.iter().map(|it| directory.join(it).canonicalize());
    let found: Vec<_> = files.flatten().collect();
    if found.is_empty() {
        let message = format!("QUORATE_AGENTS has neither {}", names.join(" nor "));
        return Err(io::Error::other(message));
    }
    Ok(found)
}

/// Builds the agent once for all profiles. `out_dir` is `TARGET_DIRECTORY/PROFILE/build/PACKAGE/out`.
fn build_agent(out_dir: &Path) -> io::Result<PathBuf> {
    let directory = out_dir
        .ancestors()
        .nth(4)
        .unwrap_or(out_dir)
        .join("node-agent");
    let target = env_var("TARGET");
    let mut cargo = Command::new(env_var("CARGO"));
    cargo.args([
        "build",
        "--locked",
        "--profile=agent",
        "--package=quorate-agent",
    ]);
    cargo.args(["--target", &target]);
    // The outer build has locked its own directories.
    cargo.env("CARGO_TARGET_DIR", &directory);
    cargo.env("CARGO_BUILD_BUILD_DIR", &directory);
    for (name, _) in env::vars_os() {
        if describes_this_package(&name.to_string_lossy()) {
            cargo.env_remove(name);
        }
    }
    // This replaces the user's flags, such as `target-cpu=native`, because the agent runs on other computers.
    if target.ends_with("musl") || has_static_libc() {
        cargo.env("CARGO_ENCODED_RUSTFLAGS", "-Ctarget-feature=+crt-static");
    } else {
        cargo.env("CARGO_ENCODED_RUSTFLAGS", "");
        println!(
            "cargo::warning=the node agent may not start on machines with an older glibc than this computer's: \
             to link it statically, install libc.a (the package glibc-static) and build again in a clean directory"
        );
    }
    if !cargo.status()?.success() {
        return Err(io::Error::other("the build of the node agent has failed"));
    }
    for source in ["Cargo.toml", "Cargo.lock", "backends", "engine"] {
        println!("cargo::rerun-if-changed=../{source}");
    }
    Ok(directory.join(target).join("agent/quorate-agent"))
}

/// Whether Cargo sets this variable for this script. It must not reach the build scripts of the agent's dependencies.
fn describes_this_package(name: &str) -> bool {
    let prefixes = [
        "CARGO_CFG_",
        "CARGO_FEATURE_",
        "CARGO_MANIFEST_",
        "CARGO_PKG_",
    ];
    let names = [
        "DEBUG",
        "HOST",
        "OPT_LEVEL",
        "OUT_DIR",
        "PROFILE",
        "RUSTC_WORKSPACE_WRAPPER",
        "TARGET",
    ];
    prefixes.iter().any(|it| name.starts_with(it)) || names.contains(&name)
}

fn has_static_libc() -> bool {
    let linker = env::var("RUSTC_LINKER").unwrap_or_else(|_| "cc".to_owned());
    let output = Command::new(linker).arg("-print-file-name=libc.a").output();
    output.is_ok_and(|it| it.stdout.starts_with(b"/"))
}
