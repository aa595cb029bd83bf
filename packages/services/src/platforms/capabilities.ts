// What the driver of each kind of platform can do. Writes, drivers and the manual all follow these declarations. They are
// not beside the drivers, because routers check writes and load no driver.
import type { ParameterName } from '../keys/key-table.ts'
import type { ServiceDescription } from '../model/description.ts'
import type { PlatformKind } from '../model/platform-kinds.ts'

/** The parameters that some drivers lack. All others work everywhere. */
export const PLATFORM_KEYS = [
  'config-maps',
  'data-directory',
  'fixed-port',
  'gpus',
  'image',
  'keep',
  'links',
  'namespace',
  'node-selector',
  'pod-template',
  'release',
  'release-cmd',
  'secrets',
  'service-account',
  'single-instance',
  'standby',
  'tolerations',
] as const satisfies readonly ParameterName[]
export type PlatformKey = (typeof PLATFORM_KEYS)[number]

/** The commands that some drivers lack, as the manual names them. */
export const PLATFORM_COMMANDS = {
  builds: '`waiter deploy` with a build',
  dockerfiles: '`waiter deploy` of a Dockerfile',
  tasks: '`waiter run`',
  'token-secrets': '`waiter secrets`',
} as const
type PlatformCommand = keyof typeof PLATFORM_COMMANDS

export type Support =
  /** `needs` is Markdown for the manual. */
  | { readonly state: 'yes'; readonly needs?: string }
  /** The service runs as if it did not have the key. */
  | { readonly state: 'ignored' }
  /** The service does not start. Earlier releases accepted the token, so its write only gets a warning. */
  | { readonly state: 'fails' }
  /** The write or the command gets 400. */
  | { readonly state: 'refused'; readonly reason?: string }

type Capabilities = Readonly<Record<PlatformKey | PlatformCommand, Support>>

const YES: Support = { state: 'yes' }
const IGNORED: Support = { state: 'ignored' }
const FAILS: Support = { state: 'fails' }
const REFUSED: Support = { state: 'refused' }
const refused = (reason: string): Support => ({ state: 'refused', reason })
const needs = (what: string): Support => ({ state: 'yes', needs: what })

const ENGINE = needs('an [engine](../operations/containers.md)')
const RELEASE_URL = needs('a [`release-url`](../operations/releases-on-platforms.md)')
const BUDGET = needs('a [budget](../operations/standby.md)')
const NO_FIXED_PORT = refused('Kubernetes, Mesos and Marathon choose the ports of their hosts themselves.')

const WITHOUT_PODS = {
  'config-maps': FAILS,
  gpus: FAILS,
  namespace: IGNORED,
  'node-selector': FAILS,
  'pod-template': FAILS,
  secrets: FAILS,
  'service-account': FAILS,
  tolerations: FAILS,
} as const

const PROCESS: Capabilities = {
  ...WITHOUT_PODS,
  builds: YES,
  'data-directory': YES,
  dockerfiles: ENGINE,
  'fixed-port': YES,
  image: ENGINE,
  keep: YES,
  links: YES,
  release: YES,
  'release-cmd': YES,
  'single-instance': YES,
  standby: BUDGET,
  tasks: YES,
  'token-secrets': YES,
}

const KUBERNETES: Capabilities = {
  builds: RELEASE_URL,
  'config-maps': YES,
  'data-directory': { state: 'yes', needs: 'a [storage class](data-directories.md#on-kubernetes)' },
  dockerfiles: REFUSED,
  'fixed-port': NO_FIXED_PORT,
  gpus: YES,
  image: YES,
  keep: YES,
  links: needs('a [`router-service`](links.md#the-relay)'),
  namespace: YES,
  'node-selector': YES,
  'pod-template': YES,
  release: RELEASE_URL,
  'release-cmd': YES,
  secrets: YES,
  'service-account': YES,
  'single-instance': YES,
  standby: BUDGET,
  tasks: YES,
  'token-secrets': YES,
  tolerations: YES,
}

const MARATHON: Capabilities = {
  ...WITHOUT_PODS,
  builds: REFUSED,
  'data-directory': refused('Mesos and Marathon give Waiter no volumes.'),
  dockerfiles: REFUSED,
  'fixed-port': NO_FIXED_PORT,
  image: FAILS,
  keep: refused('The files live in a data directory, and Mesos and Marathon give Waiter no volumes.'),
  links: refused('Mesos and Marathon cannot run the relay that a link needs beside each instance.'),
  release: RELEASE_URL,
  'release-cmd': refused('Mesos and Marathon run no tasks for Waiter.'),
  'single-instance': refused('Mesos and Marathon replace an instance on an unreachable node before it has ended.'),
  standby: IGNORED,
  tasks: REFUSED,
  'token-secrets': REFUSED,
}

export const CAPABILITIES: Readonly<Record<PlatformKind, Capabilities>> = {
  process: PROCESS,
  kubernetes: KUBERNETES,
  mesos: { ...MARATHON, gpus: YES, image: YES },
  marathon: MARATHON,
}

/** Returns true if a key of a token, or one of `PLATFORM_COMMANDS`, has its effect on platforms of this kind. */
export function worksOn(name: string, kind: string): boolean {
  return supportOf(name, kind).state === 'yes'
}

function supportOf(name: string, kind: string): Support {
  const declared: Readonly<Record<string, Readonly<Record<string, Support>>>> = CAPABILITIES
  return declared[kind]?.[name] ?? YES
}

/** Lists the keys of `PLATFORM_KEYS` that a description uses, with a platform's support. 0 and false use nothing. */
export function listUsedKeys(
  description: ServiceDescription,
  kind: string,
): readonly (Support & { readonly name: PlatformKey })[] {
  return PLATFORM_KEYS.filter(name => description[name]).map(name => ({ name, ...supportOf(name, kind) }))
}

/** Lists the parameters of a description for which a platform of this kind must refuse the service. */
export function listUnsupported(description: ServiceDescription, kind: PlatformKind): readonly PlatformKey[] {
  return listUsedKeys(description, kind).flatMap(({ name, state }) =>
    state === 'fails' || state === 'refused' ? [name] : [],
  )
}
