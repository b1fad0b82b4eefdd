# Runs every lane and benchmark of ci/results/catalogue.py, each in a job of its own. The last job generates the results page.
# To commit the results, unpack its artifact `results` in the root of the repository.
name: Lanes
on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
permissions:
  contents: read
concurrency: lanes

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    outputs:
      lanes: ${{ steps.list.outputs.lanes }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - id: list
        run: |
          lanes=$(ci/results/lanes matrix)
          echo "lanes=$lanes" >>"$GITHUB_OUTPUT"
      - name: Build Quorate once for all lanes
        run: |
          rustup toolchain install stable --profile minimal --no-self-update
          cargo build --locked --release --package quorate
          install -D target/release/quorate target/programs/quorate
          install "$(ci/checks/agent)" target/programs/agent
      - name: Build the earlier Quorate, whose clusters are taken over
        run: |
          git worktree add --detach "$RUNNER_TEMP/earlier" 0ef60774
          cargo install --locked --profile quick --path "$RUNNER_TEMP/earlier/cli" --root "$RUNNER_TEMP/installed"
          install "$RUNNER_TEMP/installed/bin/quorate" target/programs/earlier
      - uses: actions/upload-artifact@v4
        with:
          name: programs
          path: target/programs
          retention-days: 3

  lane:
    name: ${{ matrix.name }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 330
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.lanes) }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/checkout@v4
        if: contains(matrix.needs, 'CLAUDIE')
        with:
          repository: berops/claudie
          path: target/claudie
      - uses: actions/download-artifact@v4
        with:
          name: programs
          path: target/programs
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/setup-go@v5
        with:
          go-version: stable
          cache: false
      # As root, because lanes create machines and namespaces. A lane that is skipped exits with code 77, which fails the job.
      - name: Run the lane
        env:
          LANE: ${{ matrix.name }}
        run: |
          rustup toolchain install stable --profile minimal --no-self-update
          chmod +x target/programs/*
          sudo env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "CARGO_HOME=$HOME/.cargo" \
            GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory "GIT_CONFIG_VALUE_0=*" \
            "QUORATE=$PWD/target/programs/quorate" "QUORATE_AGENT=$PWD/target/programs/agent" \
            "EARLIER=$PWD/target/programs/earlier" "CLAUDIE=$PWD/target/claudie" ci/results/lanes run "$LANE"
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: lane-${{ matrix.name }}
          path: target/results

  page:
    needs: lane
    if: ${{ !cancelled() && needs.lane.result != 'skipped' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          pattern: lane-*
          path: target/lanes
      - run: |
          ci/results/lanes publish target/lanes/*
          cat docs/testing/results.md >>"$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v4
        with:
          name: results
          path: |
            ci/results/records
            docs/testing/results.md
