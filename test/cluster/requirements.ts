import { findMissing } from '../support/namespaces/keeper.ts'

export const CNI_PLUGINS = '/usr/lib/cni'

/** `.ci/run` installs them. */
const PROGRAMS = [
  ...['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubelet', 'kube-proxy', 'kubectl'],
  ...['coredns', 'helm', 'containerd', 'runc', 'docker-registry', 'buildah', 'mmdebstrap', 'busybox', 'perl'],
  ...['ip', 'iptables', 'sysctl', 'openssl', 'unshare', 'nsenter'],
]

/** Says why this machine cannot run the cluster, if it cannot. */
export function findObstacle(): string | undefined {
  return findMissing(PROGRAMS, [`${CNI_PLUGINS}/ptp`])
}
