import type { PortRange } from '../../process/port-pool.ts'
import type { EngineClient } from '../api/engine-client.ts'
import { unlessGone } from '../api/engine-error.ts'
import { OWNER_LABEL } from './container-spec.ts'

/** Marks a network in which containers may have fixed addresses. */
const FIXED_LABEL = 'waiter.fixed-addresses'
/** The limit on the addresses that are used of a large subnet. A Linux bridge holds 1,024 containers. */
const ADDRESSES_MAX = 4_096
const REMOVE_MS_MAX = 2_000
const IPV4_SUBNET = /^(\d+\.\d+\.\d+\.\d+)\/(\d+)$/

export interface NetworkPlan {
  readonly name: string
  /** Waiter chooses `fixed` addresses, and the engine `automatic` ones. */
  readonly addresses: 'fixed' | 'automatic'
  readonly options?: Readonly<Record<string, string>>
}

interface NetworkAnswer {
  readonly Labels?: Readonly<Record<string, string>> | null
  readonly IPAM?: { readonly Config?: readonly { readonly Subnet?: string }[] | null }
}

/**
 * Creates a bridge network of Waiter unless it exists, and returns its IPv4 subnet.
 *
 * An engine gives the address of a dead container to the next one at once, and many images listen on the same port. A
 * router could then send a request to another user's service. So Waiter chooses the addresses. Docker allows that only
 * if the subnet was given explicitly, so a first network lets the engine find a free subnet, and a second one names it.
 */
export async function provideNetwork(
  client: EngineClient,
  { name, addresses, options = {} }: NetworkPlan,
  ownerId: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const path = `/networks/${name}`
  const read = () => unlessGone(client.json<NetworkAnswer>({ method: 'GET', path, signal }))
  const create = async (labels: object, more: object): Promise<void> => {
    const body = { Name: name, Driver: 'bridge', CheckDuplicate: true, Labels: { [OWNER_LABEL]: ownerId, ...labels } }
    await client.json({
      method: 'POST',
      path: '/networks/create',
      body: { ...body, Options: options, ...more },
      signal,
    })
  }
  let network = await read()
  if (network === undefined) {
    await create({}, {})
    network = await read()
  }
  const subnet = subnetOf(network)
  if (addresses === 'automatic' || subnet === undefined || network?.Labels?.[FIXED_LABEL] !== undefined) return subnet
  await client.json({ method: 'DELETE', path, signal })
  await create({ [FIXED_LABEL]: 'true' }, { IPAM: { Config: [{ Subnet: subnet }] } })
  return subnet
}

/** Returns the IPv4 subnet of a network, if it has one. */
export async function readSubnet(client: EngineClient, name: string): Promise<string | undefined> {
  return subnetOf(await client.json<NetworkAnswer>({ method: 'GET', path: `/networks/${name}` }))
}

function subnetOf(network: NetworkAnswer | undefined): string | undefined {
  return network?.IPAM?.Config?.find(({ Subnet = '' }) => IPV4_SUBNET.test(Subnet))?.Subnet
}

/** Removes the networks of this Waiter. The engine refuses that for each one that a container uses. */
export async function removeNetworks(client: EngineClient, ownerId: string): Promise<void> {
  const query = { filters: { label: [`${OWNER_LABEL}=${ownerId}`] } }
  const listed = await client
    .json<readonly { readonly Name: string }[]>({ method: 'GET', path: '/networks', query, timeoutMs: REMOVE_MS_MAX })
    .catch(() => [])
  const names = listed.map(({ Name }) => Name).filter(name => name.startsWith(`waiter-${ownerId}`))
  await Promise.allSettled(
    names.map(name => client.json({ method: 'DELETE', path: `/networks/${name}`, timeoutMs: REMOVE_MS_MAX })),
  )
}

/** Returns the addresses of a subnet that containers may get, as numbers. The gateway has the first one. */
export function listAddresses(subnet: string): PortRange {
  const [, base = '', bits = ''] = IPV4_SUBNET.exec(subnet) ?? []
  const first = toNumber(base)
  return { first: first + 2, last: first + Math.min(2 ** (32 - Number(bits)), ADDRESSES_MAX) - 2 }
}

export function toNumber(address: string): number {
  return address.split('.').reduce((number, byte) => number * 256 + Number(byte), 0)
}

export function toAddress(number: number): string {
  return [24, 16, 8, 0].map(shift => (number >>> shift) & 255).join('.')
}
