name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  readme:
    name: README commands (${{ matrix.os }})
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci && npm start -- --exit
      - run: npm ci && npm test

  checks:
    name: Checks
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        # The compatibility tests build earlier releases from the history.
        with: { fetch-depth: 0, persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - uses: mamba-org/setup-micromamba@v3
      # Root installs the optional tools and creates network namespaces.
      - run: sudo env "PATH=$PATH" CI=true .ci/run ${{ (github.event_name == 'schedule' || github.event_name == 'workflow_dispatch') && '--full' || '' }}
      - if: failure()
        run: sudo chown -R "$USER" .
      - if: failure()
        uses: actions/upload-artifact@v6
        with: { name: test-results, path: test-results, if-no-files-found: ignore }

  compose:
    name: Image, Compose and Grafana
    if: github.event_name != 'schedule'
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - run: .ci/compose

  simulator:
    name: Nightly simulation
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-node@v5
        with: { node-version: 26 }
      - run: npm ci
      # Each night tries new seeds.
      - run: npm run sim -- --from "$((GITHUB_RUN_NUMBER * 1000))" --seeds 1000
