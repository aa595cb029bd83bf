# isolate.sh COMMAND...
# The first process of the new namespaces. It protects what namespaces do not separate, and runs the command.
set -eu
source "$(dirname "$0")/cgroups.sh"
[ $$ -eq 1 ] || { echo 'Only keeper.sh may start isolate.sh.' >&2; exit 1; }

# All files below /run are in memory, so they end with the namespaces.
mount -t tmpfs -o mode=755 tmpfs /run
touch /run/isolated

# Only the sysctls below `net` belong to a namespace. /sys has the parameters of kernel modules.
for folder in /proc/sys/*; do
  [ "$folder" = /proc/sys/net ] || mount --bind -o ro "$folder" "$folder"
done
mount_own_sys

# The shell stays, because the first process must collect the orphans of containers.
"$@" <&0 &
wait $!
