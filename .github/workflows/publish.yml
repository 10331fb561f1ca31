# Publishes the packages and the image from a tag such as v0.1.0. docs/install.md lists the
# variables and secrets that the repository needs.
name: Publish

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  settings:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: The tag is the version, and the registries are named
        env:
          NPM_REGISTRY: ${{ vars.NPM_REGISTRY }}
          IMAGE: ${{ vars.IMAGE }}
        run: |
          : "${NPM_REGISTRY:?set this repository variable to the URL of an npm registry}"
          : "${IMAGE:?set this repository variable, as in registry.example.com/team/kvorum}"
          version=$(jq --raw-output .version package.json)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but package.json has the version $version." >&2
            exit 1
          fi

  check:
    needs: settings
    uses: ./.github/workflows/ci.yml

  packages:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci && npm pack && npm run pack:alone ./kvorum-*.tgz
      # Only now, so that the dependencies come from the usual registry.
      - uses: actions/setup-node@v4
        with:
          node-version: 24
          registry-url: ${{ vars.NPM_REGISTRY }}
      - name: Publish kvorum and kvorum-alone
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          case "$GITHUB_REF_NAME" in *-*) tag=next ;; *) tag=latest ;; esac
          for package in ./kvorum-*.tgz; do npm publish "$package" --tag "$tag"; done

  image:
    needs: check
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      IMAGE: ${{ vars.IMAGE }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      - name: Log in
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          printenv REGISTRY_PASSWORD |
            docker login "${IMAGE%%/*}" --username "$REGISTRY_USER" --password-stdin
      - name: Build and push
        run: |
          version=${GITHUB_REF_NAME#v}
          # kubeadm reads a tag as the version of etcd, and wants it to rise.
          etcd=$(sed -n "s/^export const SERVER_VERSION = '\(.*\)';$/\1/p" src/base/version.ts)
          docker buildx build --platform linux/amd64,linux/arm64 --push \
            --tag "$IMAGE:$version" --tag "$IMAGE:$etcd-$GITHUB_RUN_NUMBER" \
            --build-arg "VERSION=$version" --build-arg "REVISION=$GITHUB_SHA" \
            --build-arg "SOURCE=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .
