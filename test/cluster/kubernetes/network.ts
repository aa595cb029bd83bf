import { run } from '../../support/namespaces/commands.ts'
import { CONTROL_PLANE_HOST, type Family, hostOf, NETWORKS, NODES } from '../layout.ts'

/** Without the search for duplicates, a new IPv6 address works at once. */
const SYSCTLS = [
  'net.ipv4.ip_forward=1',
  'net.ipv4.conf.all.send_redirects=0',
  'net.ipv4.conf.default.send_redirects=0',
  'net.ipv6.conf.all.forwarding=1',
  'net.ipv6.conf.default.accept_dad=0',
]

/** Connects a network namespace for each node to a bridge of the control plane. No link leads anywhere else. */
export async function createNetwork(families: readonly Family[]): Promise<void> {
  const networks = families.map(family => NETWORKS[family])
  await run('sysctl', ['--ignore', ...SYSCTLS])
  await ip([
    'link set lo up',
    'link add nodes up type bridge',
    ...networks.map(({ host, hostPrefix }) => `address add ${host(CONTROL_PLANE_HOST)}/${hostPrefix} dev nodes`),
  ])
  for (const node of NODES) {
    await ip([`netns add ${node}`])
    await run('nsenter', [`--net=/run/netns/${node}`, 'sysctl', '--ignore', ...SYSCTLS])
    await ip([`link add ${node} up master nodes type veth peer name eth0 netns ${node}`, ...routesToPods(node)])
    const addresses = networks.flatMap(({ host, hostPrefix, everything }) => [
      `address add ${host(hostOf(node))}/${hostPrefix} dev eth0`,
      `route add ${everything} via ${host(CONTROL_PLANE_HOST)}`,
    ])
    const routes = NODES.filter(other => other !== node).flatMap(routesToPods)
    await ip(['link set lo up', 'link set eth0 up', ...addresses, ...routes], node)
  }
  // Tests reach Services through the kube-proxy of the first node.
  await ip(networks.map(({ services, host }) => `route add ${services} via ${host(hostOf(NODES[0]))}`))

  function routesToPods(node: (typeof NODES)[number]): string[] {
    return networks.map(({ podsOf, host }) => `route add ${podsOf(hostOf(node))} via ${host(hostOf(node))}`)
  }
}

async function ip(commands: readonly string[], node?: string): Promise<void> {
  await run('ip', [...(node === undefined ? [] : ['-netns', node]), '-batch', '-'], { input: commands.join('\n') })
}
