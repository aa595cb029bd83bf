import { execFileSync, spawnSync } from 'node:child_process'

/** The prefix of our names. A whole name may have at most 15 characters. */
const PREFIX = 'wtr'
const NETWORK = '10.77.91'
/** Added to a host's address when it moves. */
const MOVED_BY = 100

/** Hosts that are network namespaces on one bridge: they share nothing but the wire, which can be cut between any two. */
export interface Hosts {
  /** Where a host is now. */
  address(host: number): string
  /** How to run a program on one of them. */
  command(host: number, words: readonly string[]): readonly [string, readonly string[]]
  /** Cuts one off from the others, both ways; this process still reaches all. */
  cut(host: number): void
  heal(host: number): void
  /** Drops all packets between one host and the others. Unlike with `cut`, the sender gets no error. Needs nftables. */
  dropPackets(host: number): void
  passPackets(): void
  /** Sends a signal to every process of a host, including the instances. */
  signalAll(host: number, signal: NodeJS.Signals): void
  /** Takes a host off the wire in the middle of a word. Its kernel forgets all connections with `plugIn`. */
  pullOut(host: number): void
  /** Reconnects the host with nothing running, at the same address or at a new one. */
  plugIn(host: number, moves?: boolean): void
  remove(): void
}

/** Needs the rights of root and iproute2. */
export function createHosts(count: number): Hosts {
  const bridge = `${PREFIX}${process.pid}`
  const cable = `${PREFIX}${process.pid % 100_000}`
  const names = Array.from({ length: count }, (_, host) => `${bridge}n${host}`)
  const addresses = names.map((_, host) => `${NETWORK}.${host + 1}`)
  const nameOf = (host: number): string => names[host] as string
  const addressOf = (host: number): string => addresses[host] as string
  const remove = (): void => {
    for (const [host, name] of names.entries()) {
      signalAll(name, 'SIGKILL')
      // The namespace itself lives on as long as a dead program's connections do.
      tryIp('link', 'delete', `${cable}o${host}`)
      tryIp('netns', 'delete', name)
    }
    tryIp('link', 'delete', bridge)
  }
  const add = (host: number): void => {
    const [name, outside, inside] = [nameOf(host), `${cable}o${host}`, `${cable}i${host}`]
    ip('netns', 'add', name)
    ip('link', 'add', outside, 'type', 'veth', 'peer', 'name', inside, 'netns', name)
    ip('link', 'set', outside, 'master', bridge, 'up')
    // The same card after a power loss.
    ip('-n', name, 'link', 'set', inside, 'address', `02:00:00:00:00:${String(host + 1).padStart(2, '0')}`)
    ip('-n', name, 'address', 'add', `${addressOf(host)}/24`, 'dev', inside)
    ip('-n', name, 'link', 'set', inside, 'up')
    ip('-n', name, 'link', 'set', 'lo', 'up')
  }
  try {
    ip('link', 'add', bridge, 'type', 'bridge')
    ip('address', 'add', `${NETWORK}.254/24`, 'dev', bridge)
    ip('link', 'set', bridge, 'up')
    for (const host of names.keys()) add(host)
  } catch (error) {
    remove()
    throw error
  }
  const change = (host: number, verb: 'add' | 'delete'): void => {
    for (const [other, name] of names.entries()) {
      if (other === host) continue
      ip('-n', name, 'route', verb, 'blackhole', `${addressOf(host)}/32`)
      ip('-n', nameOf(host), 'route', verb, 'blackhole', `${addressOf(other)}/32`)
    }
  }
  return {
    address: addressOf,
    command: (host, words) => ['ip', ['netns', 'exec', nameOf(host), ...words]],
    cut: host => change(host, 'add'),
    heal: host => change(host, 'delete'),
    dropPackets: host => {
      const others = `{ ${addresses.filter((_, other) => other !== host).join(', ')} }`
      for (const [at, name] of names.entries()) {
        const rule = `ip saddr ${at === host ? others : addressOf(host)} drop`
        const table = `table ip cut { chain input { type filter hook input priority 0; ${rule}; }; }`
        ip('netns', 'exec', name, 'nft', table)
      }
    },
    passPackets: () => {
      for (const name of names) ip('netns', 'exec', name, 'nft', 'delete table ip cut')
    },
    signalAll: (host, signal) => signalAll(nameOf(host), signal),
    pullOut: host => ip('link', 'delete', `${cable}o${host}`),
    plugIn: (host, moves = false) => {
      if (moves) addresses[host] = `${NETWORK}.${host + 1 + MOVED_BY}`
      ip('netns', 'delete', nameOf(host))
      add(host)
    },
    remove,
  }
}

function ip(...words: string[]): void {
  execFileSync('ip', words, { stdio: ['ignore', 'ignore', 'pipe'] })
}

function signalAll(namespace: string, signal: NodeJS.Signals): void {
  const { stdout } = spawnSync('ip', ['netns', 'pids', namespace], { encoding: 'utf8' })
  for (const pid of stdout?.match(/\d+/g) ?? []) {
    try {
      process.kill(Number(pid), signal)
    } catch {
      // The process has ended meanwhile.
    }
  }
}

function tryIp(...words: string[]): void {
  try {
    ip(...words)
  } catch {
    // Was never made, or is gone.
  }
}
