import { schedulerError } from '@waiter/schedulers'
import { openRelay, type RelayPlan } from '../../links/host-relay.ts'
import type { EngineClient } from '../api/engine-client.ts'
import type { EngineFacts } from './engine-facts.ts'
import { isInContainer } from './kernel-facts.ts'
import { listAddresses, readSubnet, toAddress } from './own-network.ts'

/** The links of a container, and the address of the host in the container's network. */
export type ContainerRelayPlan = RelayPlan & { readonly gateway: string }

export interface ContainerRelay {
  /** The entries for the container's `Env`. */
  readonly variables: readonly string[]
  /** Lets the container use its links if it runs, and otherwise ends the relay. Call it after the start, or its failure. */
  serve(name: string): Promise<void>
}

interface Inspection {
  readonly Id: string
  readonly State: { readonly Pid: number }
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, { readonly IPAddress?: string }>> | null }
}

/**
 * @param network the container's network; by default that of the engine
 * @throws WaiterError `WTR_START_FAILED` if this host cannot tell the connections of containers apart
 */
export async function planContainerRelay(
  plan: RelayPlan,
  client: EngineClient,
  { isRootless, isInVirtualMachine }: EngineFacts,
  network = 'bridge',
): Promise<ContainerRelayPlan> {
  const subnet = isRootless || isInVirtualMachine ? undefined : await readSubnet(client, network)
  if (subnet !== undefined) return { ...plan, gateway: toAddress(listAddresses(subnet).first - 1) }
  throw schedulerError(
    'WTR_START_FAILED',
    'links is not available with a rootless engine, with Docker Desktop or without IPv4, because the host cannot tell which container calls.',
  )
}

export async function openContainerRelay(client: EngineClient, plan: ContainerRelayPlan): Promise<ContainerRelay> {
  const relay = await openRelay(plan, plan.gateway)
  return {
    variables: Object.entries(relay.environment).map(entry => entry.join('=')),
    serve: async name => {
      const found = await client
        .json<Inspection>({ method: 'GET', path: `/containers/${name}/json` })
        .catch(() => undefined)
      const address = Object.values(found?.NetworkSettings?.Networks ?? {})[0]?.IPAddress
      if (found && address && isInContainer(found.State.Pid, found.Id)) relay.serve({ pid: found.State.Pid, address })
      else relay.cancel()
    },
  }
}

/** Returns the body of `POST /containers/create` with the URLs of the links in place of variables of the same names. */
export function withLinks(spec: object, relay: ContainerRelay | undefined): object {
  if (relay === undefined) return spec
  const nameOf = (entry: string): string => entry.slice(0, entry.indexOf('='))
  const names = relay.variables.map(nameOf)
  const own = (spec as { readonly Env: readonly string[] }).Env.filter(entry => !names.includes(nameOf(entry)))
  return { ...spec, Env: [...own, ...relay.variables] }
}
