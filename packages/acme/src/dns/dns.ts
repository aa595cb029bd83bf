import { Resolver } from 'node:dns/promises'
import type { Logger } from '@waiter/base'
import { OrderError } from '../client/authority.ts'
import { type DnsCommand, runDnsCommand } from './dns-command.ts'

const LOOKUP = { timeout: 2_000, tries: 2 }

/** The DNS operations that an order needs. They fail with {@link OrderError}. */
export interface Dns {
  /** Checks that the name has an IPv4 or IPv6 address. */
  requireAddress(name: string): Promise<void>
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
      await Promise.any([resolver.resolve4(name), resolver.resolve6(name)]).catch(({ errors }: AggregateError) => {
        const message = `${name} has no address in the DNS (${errors[0].code}). Add a record that leads to Waiter.`
        throw new OrderError('no-address', 'wait', message)
      })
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
