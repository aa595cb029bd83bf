import type { JsonObject } from '@waiter/services'
import type { Fields } from './fields.ts'

const GRACE_SECS_MAX = 300

/** Converts the request timeouts and the time to shut down. */
export function convertTimeouts(spec: Fields): JsonObject {
  const total = spec.number('timeoutSeconds')
  const start = spec.number('responseStartTimeoutSeconds')
  const idle = spec.number('idleTimeoutSeconds')
  const grace = spec.number('terminationGracePeriodSeconds')
  return {
    ...milliseconds('socket-timeout-ms', start || total),
    ...milliseconds('streaming-timeout-ms', idle),
    ...(grace === undefined
      ? {}
      : { 'termination-grace-period-secs': spec.clamp('terminationGracePeriodSeconds', grace, 0, GRACE_SECS_MAX) }),
  }
}

function milliseconds(key: string, seconds: number | undefined): JsonObject {
  return seconds === undefined || seconds <= 0 ? {} : { [key]: Math.round(seconds * 1_000) }
}

/**
 * Converts traffic rules. The file describes only the newest revision; Waiter knows older ones only from earlier writes
 * of the token.
 *
 * @param newestName the name that the file gives its revision, if any
 */
export function convertTraffic(spec: Fields, newestName: string | undefined, isObject: boolean): JsonObject {
  const tags: JsonObject[] = []
  let newest: number | undefined
  let older = 0
  for (const target of spec.maps('traffic')) {
    const revision = target.text('revisionName')
    const percent = target.number('percent') ?? 0
    const isNewest = revision === undefined || revision === newestName
    target.skip('latestRevision', 'url')
    const tag = isObject ? target.text('tag') : undefined
    if (tag !== undefined) tags.push({ name: tag, ...(revision !== undefined && { version: revision }) })
    else if (target.has('tag')) target.note(['tag'], 'write the token, and then set the tag with waiter tag set')
    target.end()
    if (isNewest) newest = (newest ?? 0) + percent
    else if (percent > 0 || tag !== undefined) {
      older += percent
      target.note(
        ['revisionName'],
        `the file does not say what ${revision} runs: write that as a version of the token first, then this one`,
      )
    }
  }
  return { ...(older > 0 && { 'traffic-split': { percent: newest ?? 0 } }), ...(tags.length > 0 && { tags }) }
}
