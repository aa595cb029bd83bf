# host.sh NAME COMMAND...
# Gives this mount namespace the files of one host with an engine, and runs the command.
set -eu
[ -e /run/isolated ] || { echo 'A test host runs only inside the namespaces that keeper.sh creates.' >&2; exit 1; }
name=$1
shift
hostname "$name"

# A further host drops its copies of the first host's mounts. They would keep the networks of ended containers alive.
if [ "$name" != a ]; then
  umount --lazy /etc /opt /var /dev/shm
  for path in $(findmnt --raw --output=TARGET | grep '^/run/' | sort -r); do umount --lazy "$path" || true; done
fi

# The engines have paths in these folders built in. All changes to them stay in memory.
for path in /etc /opt /var; do
  layer=/run/engines/$name/changes$path
  mkdir -p "$layer/upper" "$layer/work"
  mount -t overlay -o "lowerdir=$path,upperdir=$layer/upper,workdir=$layer/work" overlay "$path"
done
for path in /dev/shm /run/{docker,containerd,containers,libpod,crun,netns,lock}; do
  mkdir -p "$path"
  mount -t tmpfs tmpfs "$path"
done

# The machine's own settings for the engines do not apply. No name but those of the test registries resolves.
rm -rf /etc/{docker,containers,cni,hosts,resolv.conf} /var/lib/cni
mkdir -p /etc/{docker,containers,cni/net.d}
touch /etc/resolv.conf
cat >/etc/hosts <<END
127.0.0.1 localhost $name
10.201.0.1 registry.test private.test
END
cat >/etc/docker/daemon.json <<END
{
  "data-root": "/run/engines/$name/storage",
  "pidfile": "/run/docker/docker.pid",
  "insecure-registries": ["registry.test:5000", "registry.test:5002", "private.test:5001"]
}
END
echo '{ "default": [{ "type": "insecureAcceptAnything" }] }' >/etc/containers/policy.json
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' registry.test:5000 registry.test:5002 private.test:5001 >/etc/containers/registries.conf
cat >/etc/containers/storage.conf <<END
[storage]
driver = "overlay"
graphroot = "/run/engines/$name/storage"
runroot = "/run/containers/storage"
END
cat >/etc/containers/containers.conf <<END
[containers]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
END

exec "$@"
