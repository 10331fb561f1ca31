# Publishes a release from a tag such as v0.7.0. After a failure, run the jobs again.
# scripts/release/README.md lists the settings. npm's trusted publishing knows this file by its name.
name: Publish

on:
  push:
    tags: ['v*']

permissions:
  contents: read

concurrency:
  group: publish-${{ github.ref }}

env:
  NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}
  IMAGE: ${{ vars.IMAGE }}
  CHARTS: ${{ vars.CHARTS }}

jobs:
  settings:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm run release -- check notes

  check:
    needs: settings
    uses: ./.github/workflows/ci.yml
    with:
      all: true

  # Each processor builds and starts its own archive and image.
  build:
    needs: settings
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # This Node.js goes into the archive.
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          check-latest: true
      - run: npm ci
      - run: npm run release -- packages archive image
      - name: The archive starts on a system that has neither Node.js nor its libraries
        run: |
          docker run --rm --network=none --volume "$PWD/.build/release:/release:ro" \
            --workdir /tmp debian:bookworm-slim \
            sh -c 'tar -zxf /release/*.tar.gz && kvorum-*/etcd --version'
      - name: Keep one pair of packages, since they fit every processor
        if: matrix.architecture != 'amd64'
        run: rm .build/release/*.tgz
      - uses: actions/upload-artifact@v7
        with:
          name: release-${{ matrix.architecture }}
          path: .build/release
          include-hidden-files: true
          if-no-files-found: error
          overwrite: true

  # The only job that may write anywhere. It installs no dependencies.
  publish:
    needs: [check, build]
    runs-on: ubuntu-latest
    timeout-minutes: 30
    permissions:
      contents: write
      # For npm's trusted publishing and provenance.
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          registry-url: ${{ vars.NPM_REGISTRY }}
      - uses: azure/setup-helm@v5
      - uses: actions/download-artifact@v8
        with:
          pattern: release-*
          merge-multiple: true
          path: .build/release
      - name: Log in
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          printenv REGISTRY_PASSWORD |
            docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin
          printenv REGISTRY_PASSWORD |
            helm registry login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin
      - run: npm run release -- chart publish --yes
        env:
          GH_TOKEN: ${{ github.token }}
          # Only for the first release: a package must exist before it can trust a workflow.
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
