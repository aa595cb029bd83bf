import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { toReleaseId } from '@waiter/releases'
import { STORE_PREFIXES } from '@waiter/services'
import { frameSnapshot, renderSnapshotEntry } from '@waiter/store/port'
import t from 'tap'
import { renderArchiveLine } from '../src/documents/backup-file.ts'
import { mockApi } from './support/mock-api.ts'

const ARCHIVE = 'the bytes of an archive'

async function makeBackup(): Promise<Buffer> {
  const id = toReleaseId(createHash('sha256').update(ARCHIVE))
  const value = JSON.stringify({ bytes: ARCHIVE.length, owners: ['alice'] })
  const entry = Buffer.from(renderSnapshotEntry({ key: STORE_PREFIXES.releases + id, value }))
  const header = { cluster: 'waiter', release: '0.4.0', created: '2026-01-01T00:00:00.000Z', entries: 1 }
  const pieces = await Array.fromAsync(frameSnapshot(header, [entry]))
  return Buffer.concat([...pieces, Buffer.from(renderArchiveLine(id, ARCHIVE.length) + ARCHIVE)])
}

// Each call may reach another router, and only some of them have found the new control nodes.
for (const [story, script, code] of [
  ['a failed question is asked again', 'HEAD 503, GET 404, PUT 200, POST 200', 0],
  ['a failed upload is repeated', 'HEAD 404, PUT 503, HEAD 404, PUT 200, POST 200', 0],
  ['a finished upload is not repeated', 'HEAD 404, PUT 200, POST 503, HEAD 503, GET 200, POST 200', 0],
  ['a refusal ends the command', 'HEAD 403, GET 403', 1],
] as const)
  t.test(`waiter cluster restore: ${story}`, async t => {
    const steps = script.split(', ')
    const calls: string[] = []
    const command = await mockApi(t, (request, response) => {
      const status = Number(steps[calls.length]?.split(' ')[1] ?? 400)
      calls.push(`${request.method} ${status}`)
      const body = status === 200 ? { written: 1, removed: 0, pieces: 1 } : { 'waiter-error': { message: 'Not now.' } }
      request.resume().on('end', () => response.writeHead(status).end(JSON.stringify(body)))
    })
    const file = join(command.directory, command.file('backup', await makeBackup()))
    const output = code === 0 ? { stdout: /Restored the code of 1 release\./ } : { stderr: /Not now/ }
    t.match(await command.runHere(['cluster', 'restore', file]), { code, ...output })
    t.strictSame(calls, steps)
  })

t.test('waiter cluster restore --token says that the object of a token must be applied again', async t => {
  const records = {
    'slow.default': { owner: 'namespace default', 'kubernetes-object': 'uid' },
    shop: { owner: 'alice' },
  }
  const entries = Object.entries(records).map(([token, record]) =>
    Buffer.from(renderSnapshotEntry({ key: STORE_PREFIXES.tokens + token, value: JSON.stringify(record) })),
  )
  const header = { cluster: 'waiter', release: '0.4.0', created: '2026-01-01T00:00:00.000Z', entries: entries.length }
  const command = await mockApi(t, (request, response) => {
    request.resume().on('end', () => response.end(JSON.stringify({ written: 1, removed: 0, pieces: 1 })))
  })
  const backup = Buffer.concat(await Array.fromAsync(frameSnapshot(header, entries)))
  const file = join(command.directory, command.file('backup', backup))
  const restore = (token: string) => command.runHere(['cluster', 'restore', file, '--token', token])
  t.match(await restore('slow.default'), { code: 0, stdout: /belongs to the WaiterToken default\/slow.*kubectl apply/ })
  t.match(await restore('shop'), { code: 0, stdout: /is as it was at 2026/ })
})

t.test('waiter cluster restore --token asks before it replaces the token of another owner', async t => {
  const entry = renderSnapshotEntry({ key: `${STORE_PREFIXES.tokens}shop`, value: JSON.stringify({ owner: 'alice' }) })
  const header = { cluster: 'waiter', release: '0.4.0', created: '2026-01-01T00:00:00.000Z', entries: 1 }
  const backup = Buffer.concat(await Array.fromAsync(frameSnapshot(header, [Buffer.from(entry)])))
  for (const [owner, flags, terminal, code, stderr] of [
    ['alice', [], {}, 0, /^$/],
    ['bob', [], { stdin: 'y' }, 1, /now belongs to bob.*add --force/],
    ['bob', ['--force'], {}, 0, /^$/],
    ['bob', [], { columns: 80, stdin: 'n' }, 1, /Replace it\?/],
    ['bob', [], { columns: 80, stdin: 'y' }, 0, /Replace it\?/],
  ] as const) {
    let isRestored = false
    const command = await mockApi(t, (request, response) => {
      isRestored ||= request.method === 'POST'
      const body = request.method === 'POST' ? { written: 1, removed: 0, pieces: 1 } : { owner }
      request.resume().on('end', () => response.setHeader('etag', 'E-1').end(JSON.stringify(body)))
    })
    const file = join(command.directory, command.file('backup', backup))
    t.match(await command.runHere(['cluster', 'restore', file, '--token', 'shop', ...flags], terminal), {
      code,
      stderr,
    })
    t.equal(isRestored, code === 0)
  }
})

t.test('waiter cluster snapshot fails if the code that a token runs is missing, and saves the rest', async t => {
  const id = toReleaseId(createHash('sha256').update(ARCHIVE))
  for (const [token, code, stderr] of [
    [{ release: id }, 1, /lacks the code of shop\./],
    [{ previous: { release: id } }, 0, /lacks the release sha256:/],
  ] as const) {
    const records = {
      [`${STORE_PREFIXES.releases}${id}`]: { bytes: 1, owners: [] },
      [`${STORE_PREFIXES.tokens}shop`]: token,
    }
    const entries = Object.entries(records).map(([key, record]) =>
      Buffer.from(renderSnapshotEntry({ key, value: JSON.stringify(record) })),
    )
    const header = { cluster: 'waiter', release: '0.6.0', created: '2026-01-01T00:00:00.000Z', entries: 2 }
    const snapshot = Buffer.concat(await Array.fromAsync(frameSnapshot(header, entries)))
    const command = await mockApi(t, (request, response) =>
      request.method === 'HEAD' ? response.writeHead(404).end() : response.end(snapshot),
    )
    const file = join(command.directory, 'backup')
    t.match(await command.runHere(['cluster', 'snapshot', file]), { code, stderr })
    t.strictSame(readFileSync(file), snapshot)
  }
})
