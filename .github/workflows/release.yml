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
    timeout-minutes: 300
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
          # The tests of upgrades build the previous release from its commit.
          fetch-depth: 0
      - uses: ./.github/actions/prepare-debian
      # The packages that the gate installs from Debian stay, and the trials of the release use them.
      - run: .ci/run
      - run: micromamba create -y -q -p /tmp/tools -c conda-forge kubernetes=1.34.3 kubernetes-helm=4.2 etcd=3.4 coredns=1.8
      - name: Install the programs of the long tests
        run: |
          apt-get install -y -qq --no-install-recommends php-cli default-jdk-headless python3-flask postgresql python3-psycopg2 \
            python3-venv wine wine64 apache2 libapache2-mod-php prometheus
          micromamba install -y -q -p /tmp/tools -c conda-forge traefik=3.7
          /usr/bin/python3 -m venv /tmp/python
          /tmp/python/bin/pip install -q uv poetry poetry-plugin-export pdm pipenv
      - run: PATH="/tmp/tools/bin:$PATH:/tmp/python/bin" npm run release -- /tmp/release --tag "$GITHUB_REF_NAME"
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
