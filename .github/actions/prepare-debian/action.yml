name: Prepare the Debian container
description: Gives a job what .ci/run expects of a machine.
runs:
  using: composite
  steps:
    # The runner's user owns the checkout, and Git would refuse it to root.
    - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
