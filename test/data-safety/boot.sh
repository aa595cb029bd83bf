# boot.sh DIRECTORY COMMAND...
# One boot of a machine: the first process of a PID namespace, with a boot id of its own. It reads orders from stdin.
# When stdin closes, the kernel kills every process of the namespace, as a power loss does.
set -eu
[ $$ -eq 1 ] || { echo 'boot.sh must be the first process of a PID namespace.' >&2; exit 1; }
directory=$1
shift
cat /proc/sys/kernel/random/uuid >"$directory/boot-id"
mount --bind "$directory/boot-id" /proc/sys/kernel/random/boot_id

confine=()
if [ -n "${AS_NOBODY-}" ]; then
  # Stored absolute paths outlast a restore only if all hosts have their disks at one path.
  mount --bind "$PWD" "$directory/../disk"
  cd "$(dirname "$directory")/disk"

  # Waiter runs as nobody. The kernel gives no user namespace to a process whose root directory has been changed.
  mount --rbind / /mnt
  confine=(unshare --root=/mnt "--wd=$PWD" setpriv --reuid=65534 --regid=65534 --clear-groups env "HOME=$directory")
  if "${confine[@]}" unshare --user true 2>/dev/null; then echo 'Waiter could create a user namespace.' >&2; exit 1; fi
fi

while read -r order options; do
  if [ "$order" = start ]; then
    setsid "${confine[@]}" "$@" $options </dev/null 2>>"$directory/waiter.log" &
    waiter=$!
  else
    if [ "$order" = crash ]; then kill -KILL -- "-$waiter"; else kill "$waiter"; fi
    wait "$waiter" 2>/dev/null || true
    echo stopped
  fi
done
