/** The tokens of `--tokens`. The leader's process stores them, and the routers' process resolves equal copies. */
import type { Millis } from '@waiter/base'
import {
  createServicesConfig,
  type Descriptor,
  type PreviousToken,
  resolveDescriptor,
  type ServiceDescription,
  type TokenRecord,
} from '@waiter/services'

const VERSIONS = 4
const DAY_MS = 86_400_000
const USER = 'nobody-in-particular'
const CONFIG = createServicesConfig()

/** Both processes create equal tokens from these options. */
export interface TokenOptions {
  readonly count: number
  readonly parameters: ServiceDescription
  readonly startedAtMs: Millis
}

/** Creates a token that was written once a day, last on the day before the run. */
export function createToken(index: number, { parameters, startedAtMs }: TokenOptions): [name: string, TokenRecord] {
  let record: PreviousToken | undefined
  for (let version = 1; version <= VERSIONS; version++)
    record = {
      ...parameters,
      cluster: CONFIG.clusterName,
      cmd: `exec serve ${index}`,
      cpus: 0.1,
      deleted: false,
      'last-update-time': startedAtMs - (VERSIONS + 1 - version) * DAY_MS,
      'last-update-user': USER,
      mem: 256,
      owner: USER,
      'permitted-user': '*',
      root: CONFIG.clusterName,
      'run-as-user': USER,
      version: String(version),
      ...(record && { previous: record }),
    }
  return [`token-${String(index).padStart(5, '0')}`, record as TokenRecord]
}

/** Resolves a request that names the token, as a router does. */
export function resolveToken(index: number, options: TokenOptions): Descriptor {
  const [name, record] = createToken(index, options)
  const resolved = resolveDescriptor({
    headers: new Map([['token', name]]),
    host: undefined,
    findToken: () => record,
    requester: USER,
    isOneUser: false,
    config: CONFIG,
  })
  if (!resolved.ok) throw new Error(`${name} does not resolve: ${resolved.error.message}`)
  return resolved.value
}
