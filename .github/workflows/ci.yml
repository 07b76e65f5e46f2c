# Runs .ci/run for each change, and every test each night.
name: CI

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: '17 2 * * *'

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    # The tests install Debian's packages, and make namespaces and file systems as root.
    container:
      image: node:20-bookworm
      options: --privileged --init
    timeout-minutes: ${{ github.event_name == 'schedule' && 300 || 50 }}
    steps:
      - uses: actions/checkout@v4
        with:
          # The share of the long tests and the check of the commits read the history.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - uses: actions/setup-go@v5
        with:
          go-version: '1.26'
          cache: false
      - uses: dtolnay/rust-toolchain@stable
        with:
          components: clippy, rustfmt
      - run: apt-get update && apt-get install -y iproute2 nftables
      - if: github.event_name != 'schedule'
        run: .ci/run
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
      - if: github.event_name == 'schedule'
        run: make test-all
