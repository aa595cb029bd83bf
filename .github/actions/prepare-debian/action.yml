name: Prepare the Debian container
description: Gives a job what .ci/run expects of a machine.
runs:
  using: composite
  steps:
    # The runner's user owns the checkout, and Git would refuse it to root.
    - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    # The tests create cgroups with limits. With cgroup v2, the container's top cgroup passes controllers on only without processes.
    - run: |
        cd /sys/fs/cgroup
        [ -e cgroup.controllers ] || exit 0
        mkdir job
        for _ in 1 2 3 4 5; do
          for pid in $(<cgroup.procs); do echo "$pid" >job/cgroup.procs || true; done
          sed 's/[a-z_]\+/+&/g' cgroup.controllers >cgroup.subtree_control && exit 0
        done
        exit 1
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
