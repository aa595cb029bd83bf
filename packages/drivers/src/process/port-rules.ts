/** Renders the nftables rules that close the ports of instances. They judge only the first packet of a connection. */
import { isIPv6 } from 'node:net'

const WILDCARDS: readonly string[] = ['0.0.0.0', '::']
const FIRST_PACKET = 'tcp flags & (syn | ack) == syn'
const REFUSE = 'meta l4proto tcp reject with tcp reset'
const FAMILIES = ['ip', 'ip6'] as const
/**
 * Services and routers of one host have the same address. So a host marks the connections of its services to other hosts
 * with this DSCP value, which RFC 2474 leaves to local use. Only the receiver knows whether the port is a closed one.
 */
const SERVICE_MARK = 3
/** Container engines translate published ports at -100. */
const BEFORE_TRANSLATION = -150

/** The owner of a closed port: the id of a process's account, or a container whose engine publishes the port. */
export type PortHolder = number | 'container'

export interface PortRules {
  readonly holders: ReadonlyMap<number, PortHolder>
  /** The addresses of this host at which other hosts may connect to instances. A wildcard stands for all. */
  readonly openAt: readonly string[]
  /** The addresses of the cluster's hosts. */
  readonly peers: readonly string[]
  /** Whether machines beside `peers` may connect at `openAt` too. */
  readonly admitsStrangers: boolean
}

/** Returns the content of the table. */
export function renderRules({ holders, openAt, peers, admitsStrangers }: PortRules): string {
  const all = [...holders]
  const owners = all.flatMap(([port, holder]) => (holder === 'container' ? [] : `${port} . ${holder}`))
  const published = all.flatMap(([port, holder]) => (holder === 'container' ? port : []))
  const peersOf = (family: string): readonly string[] => peers.filter(peer => familyOf(peer) === family)
  const eachFamily = (rule: (family: string) => string): string => FAMILIES.map(rule).join('; ')
  const toCluster = openAt.map(one => `${WILDCARDS.includes(one) ? '' : `${familyOf(one)} daddr ${one} `}goto cluster`)
  const fromNetwork = (refusal: string): string =>
    ['iif lo accept', eachFamily(ip => `${ip} dscp ${SERVICE_MARK} ${refusal}`), ...toCluster, refusal].join('; ')
  const mark = (ip: string): string => `${ip} daddr @peers_${ip} ${ip} dscp set ${SERVICE_MARK}`
  const hook = (name: string, rules: string): string =>
    `chain ${name} { type filter hook ${name} priority ${BEFORE_TRANSLATION}; ${rules}; }`
  return [
    renderSet('ports', 'inet_service', [...holders.keys()]),
    renderSet('published', 'inet_service', published),
    renderSet('owners', 'inet_service . uid', owners),
    ...FAMILIES.map(ip => renderSet(`peers_${ip}`, ip === 'ip' ? 'ipv4_addr' : 'ipv6_addr', peersOf(ip))),
    // A host that is just joining repeats a dropped packet after a second, so its request does not fail.
    `chain cluster { ${admitsStrangers ? 'accept' : `${eachFamily(ip => `${ip} saddr @peers_${ip} accept`)}; drop`}; }`,
    `chain to_process { ${fromNetwork(REFUSE)}; }`,
    // Before Linux 5.9, a packet that has not been routed yet can only be dropped.
    `chain to_container { ${fromNetwork('drop')}; }`,
    `chain from_host { meta skuid 0 accept; tcp dport . meta skuid @owners accept; ${REFUSE}; }`,
    `chain marks { ${eachFamily(mark)}; }`,
    hook('input', `tcp dport @ports ${FIRST_PACKET} jump to_process`),
    hook(
      'output',
      `${FIRST_PACKET} oif lo tcp dport @ports jump from_host; ${FIRST_PACKET} meta skuid != 0 jump marks`,
    ),
    // Containers' packets are forwarded. So are those of other hosts, if this one is the hub of a VPN.
    hook('forward', `${eachFamily(ip => `${ip} saddr @peers_${ip} accept`)}; ${FIRST_PACKET} jump marks`),
    ...(published.length === 0
      ? []
      : [hook('prerouting', `tcp dport @published ${FIRST_PACKET} fib daddr type local jump to_container`)]),
  ].join('\n')
}

/** Reads the addresses of the cluster's hosts from the output of `nft list table`. */
export function readPeers(listing: string): readonly string[] {
  const sets = listing.matchAll(/set peers_ip6? \{[^{}]*\{([^}]*)\}/g)
  return [...sets].flatMap(([, elements = '']) => elements.match(/[\da-f.:]+/g) ?? [])
}

function renderSet(name: string, type: string, elements: readonly (string | number)[]): string {
  return `set ${name} { type ${type}; ${elements.length === 0 ? '' : `elements = { ${elements.join(', ')} }`} }`
}

function familyOf(address: string): (typeof FAMILIES)[number] {
  return isIPv6(address) ? 'ip6' : 'ip'
}
