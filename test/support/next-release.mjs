/**
 * With `--import`, today's programs act as a later release may: they have another version, and their messages have a field
 * that today's release does not know. On SIGUSR2 a control process moves the cluster to the next record format.
 */
import { registerHooks } from 'node:module'

/** Field 1000, a string. */
const UNKNOWN_TAG = 8002
const ADD_FIELD = [/return writer;/g, `return writer.uint32(${UNKNOWN_TAG}).string('later');`]
const RAISE_FORMAT = "process.on('SIGUSR2', () => store.compareAndSet(RECORD_FORMAT_KEY, 0, '2').catch(() => {}))"

const PATCHES = [
  ['/group/record-format.ts', /void mirror\.run\(\)/, RAISE_FORMAT],
  ['/server/src/version.ts', /(?<=const VERSION: string = ).*/, "'99.0.0'"],
  ['/generated/waiter/v1/cluster.ts', ...ADD_FIELD],
  ['/generated/waiter/v1/coordinator.ts', ...ADD_FIELD],
  ['/generated/waiter/v1/key_value.ts', ...ADD_FIELD],
]

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const [, pattern, replacement] = PATCHES.find(([file]) => url.endsWith(file)) ?? []
    if (pattern === undefined) return loaded
    const source = String(loaded.source)
    if (source.search(pattern) < 0) throw new Error(`${url} no longer contains ${pattern}`)
    return { ...loaded, source: source.replace(pattern, replacement) }
  },
})
