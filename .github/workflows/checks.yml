# Runs `.ci/run`, the tests for macOS, and the lab's upgrade and restore steps for pull requests, and for `release.yml` before a release.
name: Checks
on:
  pull_request:
  push:
    branches: [main]
  workflow_call:
permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      # For the programs of Kubernetes.
      - uses: mamba-org/setup-micromamba@v2
      # As root, because the lab makes machines.
      - name: .ci/run
        run: |
          sudo env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "CARGO_HOME=$HOME/.cargo" NO_SKIPS=yes \
            GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory "GIT_CONFIG_VALUE_0=$PWD" .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - name: Install as the manual describes
        run: |
          rustup toolchain install stable --profile minimal --no-self-update
          brew install cargo-zigbuild
          packaging/agents target/agents
          QUORATE_AGENTS=$PWD/target/agents cargo install --profile quick --locked --path cli
          for machine in x86_64 aarch64; do quorate version | grep "$machine"; done
          quorate chaos scenarios/manifests/fast-failover.yaml --seeds 3
      # Most other tests run the nodes' scripts on the host, or use loopback addresses that only Linux has.
      - name: Test the engine, the trace hashes, and the code that depends on the operating system
        run: |
          cargo test --locked
          cargo test --locked -p quorate --test main goldens
          cargo test --locked -p quorate-state --lib
          cargo test --locked -p quorate-name-server --lib net::
          cargo test --locked -p quorate-hosts --lib socket_directory::
          cargo test --locked -p quorate-operations --lib runtime::

  # One job for each step, on a real cluster of its own. conda-forge has both releases, so Kubernetes is not built.
  lab:
    name: lab (${{ matrix.step }})
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        include:
          - { step: upgrade, releases: 1.34.0 1.34.3 }
          - { step: restore, releases: 1.34.3 }
    steps:
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
      - name: Build
        run: |
          rustup toolchain install stable --profile minimal --no-self-update
          cargo build --locked --package quorate
      # A lab that cannot run exits with code 77, which fails the job.
      - name: Run the step
        run: |
          sudo env "PATH=$PATH" "QUORATE=$PWD/target/debug/quorate" STEPS=${{ matrix.step }} \
            ci/lab/lanes/cluster ${{ matrix.releases }}
