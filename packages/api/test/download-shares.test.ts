import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { ApiParts } from '../src/api-context.ts'
import type { Endpoints } from '../src/contract/endpoint.ts'
import { addPlatformReleaseRoutes, DOWNLOADS_MAX } from '../src/releases/platform-release-routes.ts'

const SIGNATURE = 'f'.repeat(64)
const RELEASES = { alice: `sha256:${'a'.repeat(64)}`, bob: `sha256:${'b'.repeat(64)}` }

t.test("pods that hold all downloads leave another owner's pods a share", async t => {
  const end = Promise.withResolvers<void>()
  const records = new Map(
    Object.entries(RELEASES).map(([owner, id]) => [id, { owners: [owner], signature: SIGNATURE }]),
  )
  const releases = {
    find: async () => records,
    async *read() {
      await end.promise
      yield Buffer.alloc(1)
    },
  }
  const handlers: ((request: object) => Promise<unknown>)[] = []
  addPlatformReleaseRoutes(
    { add: (_spec: object, handler: (typeof handlers)[0]) => handlers.push(handler) } as unknown as Endpoints,
    { options: { releases }, ownAnswers: { headersOf: () => [] } } as unknown as ApiParts,
  )
  const exchange = { head: { method: 'GET' }, respondStream: () => ({ write: () => true, end: () => undefined }) }
  const call = { req: { header: () => `Basic ${btoa(`release:${SIGNATURE}`)}` }, env: { exchange } }
  const download = (id: string) => handlers[0]!({ call, param: () => id })

  const held = Array.from({ length: DOWNLOADS_MAX }, () => download(RELEASES.bob))
  await setImmediate()
  await t.rejects(download(RELEASES.bob), { code: 'WTR_TOO_MANY_DOWNLOADS' })
  held.push(download(RELEASES.alice))
  await setImmediate()
  end.resolve()
  await t.resolves(Promise.all(held))
  await t.resolves(download(RELEASES.bob))
})
