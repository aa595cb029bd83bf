import { type Json, objectOf, textOf } from '../http/waiter-api.ts'

/** Returns the kind of each platform, by name. @param scheduler the `scheduler-config` of `/settings` */
export function readPlatforms(scheduler: Json): ReadonlyMap<string, string> {
  const named = objectOf(scheduler, 'platforms')
  const entries = Object.keys(named).map(name => [name, textOf(objectOf(named, name), 'kind')] as const)
  const kind = textOf(scheduler, 'kind').replace(/^shell$/, 'process')
  return new Map(entries.length > 0 ? entries : [[kind, kind]])
}
