import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, resolve } from 'node:path'

export const CNI_PLUGINS = '/usr/lib/cni'

/** `.ci/run` installs them. */
const PROGRAMS = [
  ...['etcd', 'kube-apiserver', 'kube-controller-manager', 'kube-scheduler', 'kubelet', 'kube-proxy', 'kubectl'],
  ...['coredns', 'helm', 'containerd', 'runc', 'docker-registry', 'buildah', 'mmdebstrap', 'busybox', 'perl'],
  ...['ip', 'iptables', 'sysctl', 'openssl', 'unshare', 'nsenter'],
]

export function findProgram(name: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter)
  return folders.map(folder => resolve(folder, name)).find(existsSync)
}

/** Says why this machine cannot run the cluster, if it cannot. */
export function findObstacle(): string | undefined {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'it needs root on Linux'
  const missing = PROGRAMS.filter(name => findProgram(name) === undefined)
  if (!existsSync(`${CNI_PLUGINS}/ptp`)) missing.push(`the CNI plugins in ${CNI_PLUGINS}`)
  if (missing.length > 0) return `these programs are missing: ${missing.join(', ')}`
  if (spawnSync('unshare', ['--net', '--mount', '--cgroup', 'true']).status !== 0)
    return 'root may not create namespaces'
  return undefined
}
