# node.sh NAME
# Runs containerd, the kubelet and kube-proxy of one node, from the files in /run/cluster/NAME. It ends if one of them ends.
set -eu
source "$(dirname "$0")/../../support/namespaces/cgroups.sh"
name=$1
folder=/run/cluster/$name
[ -d "$folder" ] || { echo 'A node runs only inside the namespaces of a test cluster.' >&2; exit 1; }

if [ $# -eq 1 ]; then
  unshare_below "$name" --mount --uts nsenter "--net=/run/netns/$name" bash "$0" "$name" inside
fi

hostname "$name"
mount_own_sys
# The programs have these paths built in.
for path in /var/lib /var/log /run/containerd /run/netns; do mount -t tmpfs -o mode=755 tmpfs "$path"; done
mount --make-rshared /

containerd --config "$folder/containerd.toml" &>"/run/cluster/logs/$name-containerd.log" &
for _ in $(seq 300); do [ -S "$folder/containerd.sock" ] || sleep 0.1; done
kubelet --config "$folder/kubelet.json" --kubeconfig /run/cluster/kubeconfig --node-ip "$(cat "$folder/addresses")" \
  --housekeeping-interval 1m &>"/run/cluster/logs/$name-kubelet.log" &
kube-proxy --config "$folder/kube-proxy.json" &>"/run/cluster/logs/$name-kube-proxy.log" &
wait -n
