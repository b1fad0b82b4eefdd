# Follows the advice of messages, which is too slow for `.ci/run`.
name: Advice
on:
  schedule:
    - cron: "47 5 * * 1"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  advice:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      # As root, because it installs the programs that it needs.
      - run: |
          sudo env "PATH=$PATH" "RUSTUP_HOME=$HOME/.rustup" "CARGO_HOME=$HOME/.cargo" \
            GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=safe.directory "GIT_CONFIG_VALUE_0=$PWD" ci/checks/advice
