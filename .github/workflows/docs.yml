# Publishes the manual to GitHub Pages. In the repository's settings, the source of Pages has to be "GitHub Actions".
name: Manual
on:
  push:
    branches: [main]
    paths: ["docs/**", book.toml, ci/checks/site, .github/workflows/docs.yml]
  workflow_dispatch:
permissions: {}
concurrency: pages

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
      pages: read
    steps:
      - uses: actions/checkout@v4
      # For mdBook.
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/configure-pages@v5
        id: pages
      - run: ci/checks/site
        env:
          # The page for a missing address finds its styles by this path.
          MDBOOK_OUTPUT__HTML__SITE_URL: ${{ steps.pages.outputs.base_path }}/
      - uses: actions/upload-pages-artifact@v3
        with:
          path: target/site

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deployment.outputs.page_url }}
    steps:
      - uses: actions/deploy-pages@v4
        id: deployment
