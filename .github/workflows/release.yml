# Makes the release of a tag: packages for x86-64 and ARM, what is compiled into them, and checksums.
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

  packages:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@v4
      - name: Build
        run: |
          grep --quiet --line-regexp "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
          sudo apt-get update --quiet
          sudo apt-get install --yes --quiet musl-tools
          rustup toolchain install stable --profile minimal --no-self-update
          program=$(packaging/program)
          for kind in archive deb wheel image; do "packaging/$kind" "$program" dist; done
          packaging/sbom "$(uname -m)-unknown-linux-musl" dist
      - name: Install and try
        run: |
          docker load --input dist/*-image-*.tar
          docker run --rm "localhost/quorate:${GITHUB_REF_NAME#v}" --version
          pipx run --spec dist/*.whl quorate --version
          sudo dpkg --install dist/*.deb
          quorate examples demo
          quorate chaos demo/one-way-partition.yaml --seeds 5
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: dist

  release:
    needs: [checks, packages]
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
