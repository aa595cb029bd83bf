# Makes a draft of a release from a tag. docs/internals/releasing.md says how the owner publishes it.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  client:
    uses: ./.github/workflows/client.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: node:24-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare-debian
      # The packages that the gate installs from Debian stay, and the trials of the release use them.
      - run: .ci/run
      - run: micromamba create -y -q -p /tmp/tools -c conda-forge kubernetes=1.34.3 kubernetes-helm=4.2 etcd=3.4 coredns=1.8
      - run: PATH="/tmp/tools/bin:$PATH" npm run release -- /tmp/release --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: /tmp/release
          if-no-files-found: error
          compression-level: 0
          retention-days: 7

  # Only this job may write, and it runs no code of the project or of its dependencies.
  draft:
    needs: [build, client]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check --strict SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" ./* --draft --verify-tag --title "Waiter ${GITHUB_REF_NAME#v}" --notes "$NOTES"
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          NOTES: CHANGELOG.md says what you gain, and what you must do before you upgrade.
