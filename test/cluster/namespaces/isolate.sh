# isolate.sh COMMAND...
# The first process of the cluster's namespaces. It protects what namespaces do not separate, and runs the command.
set -eu
source "$(dirname "$0")/cgroups.sh"
[ $$ -eq 1 ] || { echo 'Only keeper.sh may start isolate.sh.' >&2; exit 1; }

# All files of the cluster are in memory, so they end with it.
mount -t tmpfs -o mode=755 tmpfs /run
mkdir -p /run/cluster/sysctls /run/netns /run/containerd
hostname control-plane

# Only the sysctls below `net` belong to a namespace. /sys has the parameters of kernel modules.
for folder in /proc/sys/*; do
  [ "$folder" = /proc/sys/net ] || mount --bind -o ro "$folder" "$folder"
done
mount_own_sys

# A kubelet insists on these values. It reads them from ordinary files here.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run/cluster/sysctls)
  echo "${setting#*=}" >"$file"
  chmod 644 "$file"
  mount --bind -o ro "$file" "/proc/sys/${setting%=*}"
done

# /etc/resolv.conf may be a link into the /run that is now hidden.
resolver=$(readlink -m /etc/resolv.conf)
if [[ $resolver = /run/* ]]; then install -D /dev/null "$resolver"; fi
touch /run/cluster/resolv.conf
mount --bind /run/cluster/resolv.conf "$resolver"

# The shell stays, because the first process must collect the orphans of containers.
"$@" <&0 &
wait $!
