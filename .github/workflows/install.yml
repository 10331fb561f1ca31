# Every way to install, when a file changes that can break one.
name: Install

on:
  push:
    branches: [main]
    paths: ['package*.json', 'scripts/**', 'bin/**']
  pull_request:
    paths: ['package*.json', 'scripts/**', 'bin/**']

permissions:
  contents: read

jobs:
  install:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install the programs that the tests use
        run: |
          micromamba create -q -y -p "$RUNNER_TEMP/tools" -c conda-forge \
            kubernetes-server=1.34.3 kubernetes-helm=4.2.0 actionlint=1.7.12
          echo "PATH=$PATH:$RUNNER_TEMP/tools/bin" >> "$GITHUB_ENV"
      - run: npm ci
      - run: KVORUM_TEST_FULL=1 node scripts/run-tests.mjs dist/test/package
