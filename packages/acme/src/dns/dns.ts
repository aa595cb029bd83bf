import { Resolver } from 'node:dns/promises'
import type { Logger } from '@waiter/base'
import { OrderError } from '../client/authority.ts'
import { type DnsCommand, runDnsCommand } from './dns-command.ts'

const LOOKUP = { timeout: 2_000, tries: 2 }

/** The DNS operations that an order needs. They fail with {@link OrderError}. */
export interface Dns {
  /** Returns the IPv4 and IPv6 addresses of the name, of which it must have one. */
  requireAddress(name: string): Promise<readonly string[]>
  /** Checks that the TXT record of a wildcard's challenge has this value. */
  requireText(wildcard: string, value: string): Promise<void>
  /** Sets or removes the TXT record of a wildcard's challenge. */
  changeText(action: 'present' | 'cleanup', wildcard: string, value: string): Promise<void>
}

export interface DnsOptions {
  /** The DNS servers to ask. If the list is empty, those of the machine are asked. */
  readonly resolvers: readonly string[]
  readonly command: DnsCommand | undefined
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Looks names up in the DNS itself. `/etc/hosts` does not count, because the authority cannot see it. */
export function createDns({ resolvers, command, signal, log }: DnsOptions): Dns {
  const resolver = new Resolver(LOOKUP)
  if (resolvers.length > 0) resolver.setServers(resolvers)
  signal.addEventListener('abort', () => resolver.cancel(), { once: true })
  return {
    requireAddress: async name => {
      const answers = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)])
      const addresses = answers.flatMap(answer => (answer.status === 'fulfilled' ? answer.value : []))
      if (addresses.length > 0) return addresses
      const code = answers[0].status === 'rejected' ? answers[0].reason.code : 'ENODATA'
      const message = `${name} has no address in the DNS (${code}). Add a record that leads to Waiter.`
      throw new OrderError('no-address', 'wait', message)
    },
    requireText: async (wildcard, value) => {
      const name = challengeNameOf(wildcard)
      const records = await resolver.resolveTxt(name).catch(() => [])
      if (records.some(pieces => pieces.join('') === value)) return
      throw new OrderError('no-txt-record', 'wait', `acme.dns-command has run, but the DNS does not show ${name} yet.`)
    },
    changeText: async (action, wildcard, value) => {
      if (command === undefined) throw new OrderError('dns-command', 'retry', 'A wildcard needs acme.dns-command.')
      await runDnsCommand(command, [action, `${challengeNameOf(wildcard)}.`, value], signal, log)
    },
  }
}

function challengeNameOf(wildcard: string): string {
  return wildcard.replace('*', '_acme-challenge')
}
