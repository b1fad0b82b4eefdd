# Makes the release of a tag: packages for Linux and macOS, what is compiled into them, and checksums.
#
# `packaging/` has the scripts, and `ci/checks/packaging` tries the same packages on any machine.
name: Release
on:
  push:
    tags: ["v*"]
permissions: {}

jobs:
  checks:
    uses: ./.github/workflows/checks.yml
    permissions:
      contents: read

  # Every package embeds the same two agents, so a team's Linux and macOS computers install identical files on the nodes.
  agents:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
      - name: Build and try
        run: |
          grep --quiet --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          sudo apt-get update --quiet
          sudo apt-get install --yes --quiet musl-tools
          rustup toolchain install stable --profile minimal --no-self-update --target "$(uname -m)-unknown-linux-musl"
          packaging/agents agents "$(uname -m)"
          # This root directory has no C library.
          sudo chroot agents "/quorate-agent-$(uname -m)" --help
      - uses: actions/upload-artifact@v4
        with:
          name: agent-${{ matrix.runner }}
          path: agents

  packages:
    needs: agents
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
      - uses: azure/setup-helm@v4
        with:
          version: v4.2.0
      - &download-agents
        uses: actions/download-artifact@v4
        with:
          pattern: agent-*
          path: agents
          merge-multiple: true
      - name: Build
        run: |
          sudo apt-get update --quiet
          sudo apt-get install --yes --quiet musl-tools
          rustup toolchain install stable --profile minimal --no-self-update
          program=$(QUORATE_AGENTS=$PWD/agents packaging/program)
          for kind in archive deb wheel image; do "packaging/$kind" "$program" dist; done
          packaging/sbom "$(uname -m)-unknown-linux-musl" dist
      - name: Install and try
        run: |
          docker load --input dist/*-image-*.tar
          docker run --rm "localhost/quorate:${GITHUB_REF_NAME#v}" --version
          docker run --rm --entrypoint sh "localhost/quorate:${GITHUB_REF_NAME#v}" -ec 'helm version; ssh -V'
          pipx run --spec dist/*.whl quorate --version
          sudo dpkg --install dist/*.deb
          for machine in x86_64 aarch64; do quorate version | grep "$machine"; done
          quorate examples demo
          quorate chaos demo/one-way-partition.yaml --seeds 5
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: dist

  macos:
    needs: agents
    runs-on: macos-15
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
      - *download-agents
      - name: Build
        run: |
          command -v gtar || brew install gnu-tar
          rustup toolchain install stable --profile minimal --no-self-update
          program=$(QUORATE_AGENTS=$PWD/agents packaging/program)
          packaging/archive "$program" dist
          packaging/sbom aarch64-apple-darwin dist
      - name: Install and try
        run: |
          tar -xzf dist/*.tar.gz -C "$RUNNER_TEMP" --strip-components 1
          PATH=$RUNNER_TEMP/bin:$PATH
          for machine in x86_64 aarch64; do quorate version | grep "$machine"; done
          quorate examples demo
          quorate chaos demo/one-way-partition.yaml --seeds 5
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          path: dist

  release:
    needs: [checks, packages, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      attestations: write
      id-token: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: dist
          merge-multiple: true
      - uses: actions/attest-build-provenance@v2
        with:
          subject-path: dist/*
      - name: Release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          cd dist
          sha256sum -- * >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "Quorate ${GITHUB_REF_NAME#v}" --notes "What has changed: CHANGELOG.md" -- *
