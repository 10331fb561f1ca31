# .ci/run for the main branch, with --quick for pull requests, and --all at night and before a release.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
    inputs:
      all:
        description: Run the tests at their full sizes
        type: boolean
        default: true
  workflow_call:
    inputs:
      all:
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  check:
    runs-on: ubuntu-latest
    # .ci/run installs Debian's packages, as root.
    container:
      image: node:26-bookworm
      # Tests make namespaces and mounts, which a container's usual rights forbid.
      options: --init --shm-size=8g --privileged
    timeout-minutes: ${{ (inputs.all || github.event_name == 'schedule') && 150 || 60 }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # A pull request is a merge commit, and the quick run compares it with its first parent.
          fetch-depth: 2
      # Test directories are there, and some tests run programs from them.
      - run: mount -o remount,exec /dev/shm
      # The clone belongs to the runner's user, and the build asks git for the commit.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      # With it .ci/run installs what Debian lacks.
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - if: github.event_name == 'pull_request'
        run: .ci/run --quick HEAD^
      - if: github.event_name != 'pull_request'
        run: .ci/run ${{ (inputs.all || github.event_name == 'schedule') && '--all' || '' }}

  # Never run so far, so a failure here blocks nothing. After a first pass, remove `continue-on-error`, and
  # correct "Platforms" in docs/reference.md.
  laptops:
    name: ${{ matrix.system }} (never run)
    runs-on: ${{ matrix.system }}
    continue-on-error: true
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        system: [windows-latest, macos-latest]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm test
