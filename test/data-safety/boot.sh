# boot.sh DIRECTORY COMMAND...
# One boot of the host: the first process of a PID namespace, with a boot id of its own. It reads orders from stdin.
# When stdin closes, the kernel kills every process of the namespace, as a power loss does.
set -eu
[ $$ -eq 1 ] || { echo 'boot.sh must be the first process of a PID namespace.' >&2; exit 1; }
directory=$1
shift
cat /proc/sys/kernel/random/uuid >"$directory/boot-id"
mount --bind "$directory/boot-id" /proc/sys/kernel/random/boot_id

while read -r order options; do
  if [ "$order" = start ]; then
    setsid "$@" $options </dev/null 2>>"$directory/waiter.log" &
    waiter=$!
  else
    if [ "$order" = crash ]; then kill -KILL -- "-$waiter"; else kill "$waiter"; fi
    wait "$waiter" 2>/dev/null || true
    echo stopped
  fi
done
