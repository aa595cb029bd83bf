// The network of a run: three hosts, and a machine for each further router.
import { execFileSync } from 'node:child_process'
import { createHosts, type Hosts } from '../hosts/namespaces.ts'
import { HOSTS, ROUTERS_MAX } from './plan.ts'

/** Each machine has at most one router, which has the machine's name in HAProxy. */
export const MACHINES: readonly string[] = Array.from(
  { length: ROUTERS_MAX },
  (_, index) => HOSTS[index] ?? `extra${index + 1}`,
)
export const ROUTER_PORT = 9091
export const INSTANCE_PORTS = [20_000, 20_999]

export class Machines {
  readonly #hosts: Hosts = createHosts(MACHINES.length)

  address(machine: string): string {
    return this.#hosts.address(MACHINES.indexOf(machine))
  }

  command(machine: string, words: readonly string[]): readonly [string, readonly string[]] {
    const index = MACHINES.indexOf(machine)
    // Waiter can see that a process has ended only on its own host, and tells hosts apart by their names.
    const onHost = ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', HOSTS[index % HOSTS.length] as string]
    return this.#hosts.command(index, [...onHost, ...words])
  }

  /** Rejects all packets between a machine and the others, as a firewall does. HAProxy still reaches it. */
  cutOff(machine: string, sparesInstances: boolean): void {
    const range = `${this.address(MACHINES[0] as string)}-${this.address(MACHINES.at(-1) as string)}`
    const ports = INSTANCE_PORTS.join(':')
    const spared = sparesInstances ? [`-p tcp --dport ${ports}`, `-p tcp --sport ${ports}`] : []
    const chains = [
      ['INPUT', '-i lo', `-m iprange --src-range ${range}`],
      ['OUTPUT', '-o lo', `-m iprange --dst-range ${range}`],
    ]
    const rules = chains.flatMap(([chain, own, others]) =>
      [
        // The rejections themselves must pass.
        ...[own, '-p tcp --tcp-flags RST RST', '-p icmp', ...spared].map(match => `${match} -j ACCEPT`),
        `${others} -p tcp -j REJECT --reject-with tcp-reset`,
        `${others} -j REJECT`,
      ].map(rule => `-A ${chain} ${rule}`),
    )
    this.#setRules(machine, rules)
  }

  reconnect(machine: string): void {
    this.#setRules(machine, [])
  }

  #setRules(machine: string, rules: readonly string[]): void {
    const input = ['*filter', ...rules, 'COMMIT', ''].join('\n')
    execFileSync(...this.command(machine, ['iptables-restore']), { input })
  }
}
