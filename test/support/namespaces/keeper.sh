# keeper.sh PID_FILE COMMAND...
# Runs a command in namespaces of its own. When the command ends, the kernel ends every process in them, and removes their
# mounts, links and firewall rules. Only cgroups would stay, so this script waits outside and removes them.
set -eu
here=$(dirname "$0")
source "$here/cgroups.sh"
pid_file=$1
shift

remove_cgroups() {
  # A cgroup is busy until the kernel has ended its last process.
  for _ in $(seq 300); do
    [ -n "$(find /sys/fs/cgroup -type d -name "$1" -print -quit 2>/dev/null)" ] || return 0
    find /sys/fs/cgroup -depth -type d \( -name "$1" -o -path "*/$1/*" \) -delete 2>/dev/null || sleep 0.1
  done
  return 1
}

# A keeper that got SIGKILL itself has left its cgroups.
for name in $(find /sys/fs/cgroup -type d -name 'waiter-isolated-*' -prune -printf '%f\n' 2>/dev/null | sort -u); do
  [ -e "/proc/${name##*-}" ] || remove_cgroups "$name"
done

trap 'rm -f "$pid_file"; remove_cgroups "waiter-isolated-$$"' EXIT
(
  unshare_below "waiter-isolated-$$" --net --mount --uts --ipc --pid --fork --kill-child --mount-proc bash "$here/isolate.sh" "$@"
) <&0 &
child=$!
trap 'kill -KILL "$child"' TERM INT HUP
echo "$child" >"$pid_file"
wait "$child" 2>/dev/null
