# control-plane.sh COMMAND...
# Prepares the new namespaces for Kubernetes, and runs the command.
set -eu
[ -e /run/isolated ] || { echo 'Only isolate.sh may start control-plane.sh.' >&2; exit 1; }

mkdir -p /run/cluster/sysctls /run/netns /run/containerd
hostname control-plane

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

exec "$@"
