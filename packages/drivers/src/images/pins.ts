// A pin is an image's name with a digest, such as `nginx:stable@sha256:…`. The store has the pins of each service, so
// that a version runs one image even if its tag moves. Pods and the containers of Waiter's hosts share these rules.
import { DAY_MS, type Millis, type ServiceId } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'

/**
 * Above this number of records for one platform, those that have been unused for longest are deleted. It has room for
 * 100,000 sleeping tokens and recent former versions. A record takes about 600 bytes in the leader.
 */
export const PIN_RECORDS_MAX = 150_000
/** A record is deleted when its service has not existed for this long. */
export const PIN_UNUSED_MS_MAX: number = 365 * DAY_MS

/** The pin of each container, by the container's name. */
export type Pins = Readonly<Record<string, string>>

export interface PinRecord {
  readonly images: Pins
  /** When the service last existed, by the wall clock. It is renewed once a day. */
  readonly 'used-at': Millis
}

/** Returns the prefix of a platform's records. The rest of a key is the service id. */
export function pinPrefixOf(platform: string): string {
  return `${STORE_PREFIXES.imagePins}${platform}/`
}

/** Whether `pin` is this image with a digest added. */
export function isPinOf(pin: string | null | undefined, image: string): pin is string {
  return pin?.startsWith(`${image}@`) === true
}

export function needsRenewal(record: PinRecord, wallMs: Millis): boolean {
  return record['used-at'] < wallMs - DAY_MS
}

export interface ObsoleteRule {
  readonly count: number
  readonly exists: (id: ServiceId) => boolean
  readonly wallMs: Millis
  readonly recordsMax?: number | undefined
}

/**
 * Returns up to `count` services whose records are to be deleted. Those that exist keep theirs.
 *
 * @param records all records, starting with the one that has been unused for longest
 */
export function listObsoletePins(
  records: ReadonlyMap<ServiceId, PinRecord>,
  { count, exists, wallMs, recordsMax = PIN_RECORDS_MAX }: ObsoleteRule,
): readonly ServiceId[] {
  const found: ServiceId[] = []
  for (const [id, record] of records) {
    const isKept = records.size - found.length <= recordsMax && record['used-at'] >= wallMs - PIN_UNUSED_MS_MAX
    if (isKept || found.length === count) break
    if (!exists(id)) found.push(id)
  }
  return found
}
