import type { Logger } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import { type HostEngine, HostImages, imageUseOf, pullFailed, type TokenImages } from '@waiter/drivers/containers'
import {
  keptWritesOf,
  kindOf,
  mergeDefaults,
  type PreviousToken,
  type RolloutRecord,
  resolveVersion,
  type SecretSealer,
  type ServicesConfig,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import { type LoginsRecord, openLogin, type RegistryLogin } from '@waiter/services/images'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'
import type { ContainerSettings } from '../config/containers-schema.ts'
import { toServicesConfig } from '../config/services-config.ts'
import type { ControlStart } from '../process/messages.ts'
import { openSecretSealer } from '../secret-sealer.ts'

/** The parts of a control process that its images need. */
export interface ImageParts {
  /** The cluster's store, with the tokens wherever they are kept. */
  readonly store: KeyValueStore
  /** Reads a value from this node's copy of the cluster's store. */
  readonly peek: (key: string) => string | undefined
  /** Ends all pulls and watches. */
  readonly signal: AbortSignal
  readonly log: Logger
}

/** Opens the part of this host that pulls images, and tells it of tokens and logins. */
export function openHostImages(
  message: ControlStart,
  settings: ContainerSettings,
  engine: HostEngine,
  { store, peek, signal, log }: ImageParts,
): HostImages {
  const config = toServicesConfig(message.settings)
  const sealer = openSecretSealer(message)
  const images = new HostImages({
    engine,
    hostId: message.host.hostId,
    store: {
      get: key => store.get(key),
      list: prefix => store.list(prefix),
      compareAndSet: (key, expected, value) => store.compareAndSet(key, expected, value),
      peek,
    },
    findLogin: (owner, registry) => findLogin(peek(STORE_PREFIXES.registryLogins + owner), { owner, registry }, sealer),
    localImages: settings['local-images'],
    pullMsMax: settings['pull-timeout-secs'] * 1_000,
    imageBytesMax: settings['image-bytes-max'],
    unusedMs: settings['unused-image-secs'] * 1_000,
    tokensKnown: async () => void (await Promise.all([tokens.ready, fallbacks.ready])),
    signal,
    clock: epochClock,
    log,
  })
  const mirror = <T>(prefix: string, parse: (text: string) => T, onChange: (name: string) => void): StoreMirror<T> => {
    const opened = new StoreMirror({ store, prefix, parse, onChange, log })
    signal.addEventListener('abort', () => opened.stop(), { once: true })
    void opened.run()
    return opened
  }
  // The mirrors keep only the writes that have an image for these hosts.
  const ifNeeded = (write: PreviousToken | undefined) => (write && needsImage(write, config) ? write : undefined)
  const update = (token: string): void =>
    images.setToken(token, describeImages(token, [...(tokens.find(token) ?? []), fallbacks.find(token)], config))
  const tokens = mirror(
    STORE_PREFIXES.tokens,
    text => keptWritesOf(JSON.parse(text) as TokenRecord).map(ifNeeded),
    update,
  )
  const fallbacks = mirror(
    STORE_PREFIXES.rollouts,
    text => ifNeeded((JSON.parse(text) as RolloutRecord).fallback?.token),
    update,
  )
  mirror(
    STORE_PREFIXES.registryLogins,
    () => true,
    owner => images.noteLoginChange(owner),
  )
  return images
}

function needsImage(write: PreviousToken, config: ServicesConfig): boolean {
  const { scheduler, image } = mergeDefaults(write, config)
  const platform = config.platforms?.find(name => name === scheduler) ?? config.imagePlatform
  return image !== undefined && kindOf(platform, config) === 'process'
}

/** @param writes the token's writes, newest first, and then its fallback; undefined for those that need no image */
function describeImages(
  token: string,
  writes: readonly (PreviousToken | undefined)[],
  config: ServicesConfig,
): TokenImages | undefined {
  const uses = writes.map(write => {
    // A token that runs as the requester is most likely called by its owner.
    const resolved = write && resolveVersion(write, { token, config, requester: config.oneUser ?? write.owner })
    return resolved?.ok ? imageUseOf(resolved.value.definition) : undefined
  })
  const versions = uses.filter(use => use !== undefined)
  // A deleted token has no writes, but its fallback may be known for a moment longer.
  if (versions.length === 0 || writes.length === 1) return undefined
  const varies = (write: PreviousToken): boolean =>
    ((write['run-as-user'] ?? '*') === '*' && config.oneUser === undefined) || Boolean(write['allowed-params']?.length)
  return { latest: uses[0], versions, hasVariants: writes.some(write => write !== undefined && varies(write)) }
}

function findLogin(
  text: string | undefined,
  { owner, registry }: { readonly owner: string; readonly registry: string },
  sealer: SecretSealer,
): RegistryLogin | undefined {
  const logins = text === undefined ? [] : (JSON.parse(text) as LoginsRecord).logins
  const stored = logins.find(login => login.registry === registry)
  const login = stored && openLogin(owner, stored, sealer)
  if (stored === undefined || login !== undefined) return login
  throw pullFailed(
    `The login of ${owner} for ${registry} was encrypted with a cluster secret that this Waiter does not have.`,
    `Store it again: waiter registry login ${registry} USERNAME`,
  )
}
