import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { WaiterError } from '@waiter/base'
import * as z from 'zod/mini'
import { readVersionedFile, writeVersionedFile } from './versioned-file.ts'

const ID_BYTES = 8

/** The syntax of host names, and therefore of node names. */
export const HOST_NAME: RegExp = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/
/**
 * The default prefix of node names on the host that created the cluster. It applies unless that host was given a name.
 */
const FOUNDER_NAME = 'node'

const hostFile = z.strictObject({
  format: z.literal(1),
  'host-id': z.string().check(z.regex(/^[0-9a-f]{16}$/)),
  /**
   * The prefix of this host's node names. If absent, `FOUNDER_NAME` is used, as on the host that created the cluster.
   */
  name: z.optional(z.string().check(z.regex(HOST_NAME))),
  /**
   * `has-joined`: this host joined a cluster that another host created. `has-left`: all nodes of this host have since
   * left that cluster.
   */
  'has-joined': z.optional(z.boolean()),
  'has-left': z.optional(z.boolean()),
})

/** The identity of a host, as stored in its data directory. */
export interface HostIdentity {
  readonly hostId: string
  readonly name: string
  readonly hasJoined: boolean
  readonly hasLeft: boolean
}

/**
 * Reads the identity of the host that owns a data directory. The id is generated on the first start.
 *
 * @throws WaiterError WTR_DATA_DIR when the file is damaged, or WTR_NEWER_FORMAT
 */
export function openHost(file: string): HostIdentity {
  if (!existsSync(file)) write(file, { format: 1, 'host-id': randomBytes(ID_BYTES).toString('hex') })
  const content = read(file)
  return {
    hostId: content['host-id'],
    name: content.name ?? FOUNDER_NAME,
    hasJoined: content['has-joined'] ?? false,
    hasLeft: content['has-left'] ?? false,
  }
}

/**
 * Names the host before its nodes get ids.
 *
 * @param wanted if absent, the host keeps its current name or gets a unique one
 * @throws WaiterError WTR_USAGE when its nodes already have another name
 */
export function nameHost(
  file: string,
  wanted: string | undefined,
  { isJoining, hasNodes }: { readonly isJoining: boolean; readonly hasNodes: boolean },
): HostIdentity {
  const content = read(file)
  const present = content.name ?? FOUNDER_NAME
  if (hasNodes && wanted !== undefined && wanted !== present)
    throw new WaiterError(`--name ${wanted}: the nodes of this data directory are called ${present}-… already`, {
      code: 'WTR_USAGE',
    })
  const own =
    isJoining && content.name === undefined ? `${FOUNDER_NAME}-${content['host-id'].slice(0, 6)}` : content.name
  const name = wanted ?? own
  write(file, {
    ...content,
    ...(name === undefined ? {} : { name }),
    ...(isJoining ? { 'has-joined': true, 'has-left': false } : {}),
  })
  return openHost(file)
}

/** Records in `host.json` that the cluster has removed all nodes of this host. */
export function noteLeft(file: string): void {
  write(file, { ...read(file), 'has-left': true })
}

function write(file: string, content: z.infer<typeof hostFile>): void {
  writeVersionedFile(file, content)
}

function read(file: string): z.infer<typeof hostFile> {
  return readVersionedFile(
    file,
    hostFile,
    'restore it from a backup. Other hosts of the cluster know this one by the id in it.',
  )
}
