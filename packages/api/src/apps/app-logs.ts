import type { HeaderPair } from '@waiter/auth'
import type { LeaderLink, ServiceView } from '@waiter/protocol'
import type { LogEntry } from '@waiter/schedulers'
import { z } from 'zod'
import { type ApiCall, type ApiParts, baseUrlOf, leaderOf, notManager, takenOver, viewerOf } from '../api-context.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { badRequest, text } from '../contract/query.ts'
import { sendPieces } from '../send-pieces.ts'
import { findService } from './apps.ts'
import { parseByteRange } from './byte-range.ts'
import { keepReadable, ownTokensOf } from './readable-logs.ts'
import { logUrlOf } from './render-app.ts'

/** The size of the chunks in which a file from an instance's working directory is fetched. */
const PIECE_BYTES = 256 * 1024
/** Limits the file bytes in one response. Clients fetch the rest with `range` requests. */
export const ANSWER_BYTES_MAX: number = 64 * 1024 * 1024

const entriesSchema = z.array(
  z.strictObject({
    name: z.string(),
    type: z.enum(['file', 'directory']),
    size: z.int().optional(),
    path: z.string().optional().meta({ description: 'Of a directory: the value for `directory`.' }),
    url: z.string().optional().meta({ description: 'Of a file: where its content is.' }),
  }),
)

interface Place {
  readonly serviceId: string
  readonly instanceId: string
  readonly path: string
}

/**
 * `/apps/:id/logs`: serves the files in an instance's working directory, even for a while after the instance has ended.
 */
export function addLogRoutes(endpoints: Endpoints, parts: ApiParts): void {
  endpoints.add(
    {
      method: 'get',
      path: '/apps/:id/logs',
      summary: "List or read the files of an instance's directory",
      description:
        'Without `file` a listing; with it the bytes of that file. `range: bytes=-4096` gives its end. Nothing outside of the directory is shown, whatever links say.',
      access: 'operate',
      query: {
        'instance-id': text('Of the instance; required.'),
        host: text('Of the instance; required.'),
        directory: text('What to list, relative to the working directory.'),
        file: text('A file to show, relative to the working directory.'),
      },
      answers: {
        200: { description: 'A listing, or a file.', json: entriesSchema, media: ['text/plain'] },
        206: { description: 'The part that was asked for.', media: ['text/plain'] },
        416: { description: 'The file has no such part.' },
      },
    },
    async ({ call, query, param }) => {
      const serviceId = param('id')
      const instanceId = query['instance-id']
      const { host, file, directory = '' } = query
      if (!instanceId || !host)
        throw badRequest(`${instanceId ? 'Host' : 'Instance id'} is missing: give both instance-id and host`)
      const service = await findService(parts, serviceId)
      await requireViewer(call, parts, service)
      if (file !== undefined) return await sendFile(call, parts, { serviceId, instanceId, path: file })
      const entries = await leaderOf(parts).listLogs(serviceId, instanceId, directory)
      const base = logUrlOf(baseUrlOf(call), { serviceId, instanceId, host })
      return call.json(entries.map(entry => renderEntry(entry, base)))
    },
  )
}

/** @throws WaiterError WTR_FORBIDDEN (401) unless the viewer may read the service's output */
async function requireViewer(call: ApiCall, parts: ApiParts, service: ServiceView): Promise<void> {
  const readable = await keepReadable(parts, viewerOf(call, parts), [service.definition], ownTokensOf(service))
  if (readable.length === 0) throw notManager(service.definition.effective['run-as-user'], 401)
}

function renderEntry({ name, type, size, path }: LogEntry, base: string): Record<string, unknown> {
  if (type === 'directory') return { name, type, path }
  return { name, type, size, url: `${base}&file=${encodeURIComponent(path)}` }
}

/** Keeps browsers from executing a file: an instance controls its content, and it is served from Waiter's origin. */
const FILE_HEADERS: readonly HeaderPair[] = [
  ['content-type', 'text/plain;charset=utf-8'],
  ['x-content-type-options', 'nosniff'],
  ['content-security-policy', "default-src 'none'; sandbox"],
  ['accept-ranges', 'bytes'],
  ['cache-control', 'no-store'],
]

async function sendFile(call: ApiCall, parts: ApiParts, place: Place): Promise<Response> {
  const { exchange, context } = call.env
  const link = leaderOf(parts)
  const { size } = await readPiece(link, place, 0, 0)
  const range = parseByteRange(exchange.head.get('range'), size)
  const headers: HeaderPair[] = [['x-cid', context.cid], ...FILE_HEADERS]
  if (range.kind === 'unsatisfiable') {
    exchange.respond({ status: 416, headers: [...headers, ['content-range', `bytes */${size}`]], body: '' })
    return takenOver()
  }
  const [from, wantedTo] = range.kind === 'whole' ? [0, size] : [range.from, range.to]
  const to = Math.min(wantedTo, from + ANSWER_BYTES_MAX)
  const isPart = range.kind === 'part' || to < size
  if (isPart) headers.push(['content-range', `bytes ${from}-${Math.max(from, to - 1)}/${size}`])
  const status = isPart ? 206 : 200
  if (exchange.head.method === 'HEAD' || from === to) exchange.respond({ status, headers, body: '' })
  else {
    const writer = exchange.respondStream({ status, headers })
    // The headers are already sent, so a read error can only end the response. The client detects missing bytes from
    // `content-range`.
    await sendPieces(writer, readPieces(link, place, from, to)).finally(() => writer.end())
  }
  return takenOver()
}

/** Reads a part of a file in chunks. It ends early if the file shrinks. */
async function* readPieces(link: LeaderLink, place: Place, from: number, to: number): AsyncGenerator<Uint8Array> {
  for (let offset = from; offset < to;) {
    const { content } = await readPiece(link, place, offset, Math.min(PIECE_BYTES, to - offset))
    if (content.length === 0) return
    offset += content.length
    yield content
  }
}

function readPiece(link: LeaderLink, place: Place, offset: number, length: number): ReturnType<LeaderLink['readLog']> {
  return link.readLog(place.serviceId, place.instanceId, place.path, { offset, length })
}
