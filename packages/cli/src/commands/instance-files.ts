import { setTimeout as wait } from 'node:timers/promises'
import type { CommandContext } from '../context.ts'
import { cliError, EXIT } from '../errors.ts'
import { type FileAddress, type Json, listOf, objectOf, textOf, type WaiterApi } from '../http/waiter-api.ts'
import { lastLines } from '../output/last-lines.ts'

export interface FileOptions {
  readonly file: readonly string[]
  readonly lines: number
  readonly follow: boolean
}

/** Limits how much of a file's end is searched for its last lines. */
const TAIL_BYTES_MAX = 4 * 1024 * 1024
export const POLL_MS = 500
/** `--follow` gives up after this many consecutive failed polls. A leader restart, for example, causes a few. */
export const FAILURES_MAX = 20

interface Followed {
  readonly file: string
  offset: number
}

export interface Instance extends Omit<FileAddress, 'file'> {
  readonly isEnded: boolean
}

/** Prints an instance's files byte for byte. */
export async function showFiles(
  context: CommandContext,
  api: WaiterApi,
  instance: Instance,
  options: FileOptions,
): Promise<number> {
  const { io } = context
  io.err(`waiter: instance ${instance.instanceId}${instance.isEnded ? ', which has ended' : ''}`)
  const files = options.file
  const output = createOutput(context, files.length > 1)
  const followed: Followed[] = []
  for (const file of files) {
    const piece = await api.readFile({ ...instance, file }, { tailBytes: TAIL_BYTES_MAX })
    if (piece === undefined)
      throw cliError('notFound', `instance ${instance.instanceId} has no file ${JSON.stringify(file)}`)
    followed.push({ file, offset: piece.offset + piece.bytes.length })
    await output(file, lastLines(piece.bytes, options.lines))
  }
  if (options.follow) await follow({ context, api, instance, followed, output })
  return EXIT.ok
}

/** Lists a service's instances: healthy ones, then other running ones, then ended ones. Each group is newest first. */
export async function listInstances(api: WaiterApi, serviceId: string): Promise<readonly Instance[]> {
  const instances = objectOf((await api.readService(serviceId)) ?? {}, 'instances')
  const active = listOf(instances, 'active-instances').toSorted(newestFirst)
  const ended = [...listOf(instances, 'failed-instances'), ...listOf(instances, 'killed-instances')].toSorted(
    newestFirst,
  )
  const all = [...active.filter(({ 'healthy?': isHealthy }) => isHealthy === true), ...active, ...ended]
  return Array.from(new Set(all), one => ({
    serviceId,
    instanceId: textOf(one, 'id'),
    host: textOf(one, 'host'),
    isEnded: !active.includes(one),
  }))
}

/** Returns the first instance whose id ends with `wanted`. */
export function chooseInstance(name: string, instances: readonly Instance[], wanted: string | undefined): Instance {
  const chosen = instances.find(({ instanceId }) => instanceId.endsWith(wanted ?? ''))
  if (chosen !== undefined) return chosen
  if (wanted === undefined) throw cliError('notFound', `nothing runs for ${name}; \`waiter ping ${name}\` starts it`)
  const ids = instances.map(({ instanceId }) => `\n  ${instanceId}`).join('')
  throw cliError('notFound', `${name} has no instance ${JSON.stringify(wanted)}; there are:${ids || ' none'}`)
}

function newestFirst(a: Json, b: Json): number {
  return textOf(b, 'started-at').localeCompare(textOf(a, 'started-at'))
}

type Output = (file: string, bytes: Uint8Array) => Promise<void>

/** Creates the output writer. With several files it prints a heading for each, as `tail` does. */
function createOutput({ io }: CommandContext, hasHeadings: boolean): Output {
  let current: string | undefined
  return async (file, bytes) => {
    if (bytes.length === 0) return
    if (hasHeadings && current !== file) io.out(`${current === undefined ? '' : '\n'}==> ${file} <==`)
    current = file
    await io.outBytes(bytes)
  }
}

interface Following {
  readonly context: CommandContext
  readonly api: WaiterApi
  readonly instance: Instance
  readonly followed: readonly Followed[]
  readonly output: Output
}

/** Prints new output until the instance has ended and all its output is shown. Ctrl-C ends the process. */
async function follow(parts: Following): Promise<void> {
  const { context, api, instance } = parts
  let failures = 0
  for (let isEnded = instance.isEnded; ;) {
    try {
      // Note whether the instance has ended before reading its files, so that one more read follows its end and its
      // final output is not missed.
      const wasEnded = isEnded
      const hasNews = await showNews(parts)
      if (wasEnded && !hasNews) break
      if (!hasNews) isEnded ||= await hasEnded(api, instance)
      failures = 0
    } catch (error) {
      failures += 1
      if (failures > FAILURES_MAX) throw error
    }
    await wait(POLL_MS)
  }
  context.io.err(`waiter: instance ${instance.instanceId} has ended`)
}

async function showNews({ context, api, instance, followed, output }: Following): Promise<boolean> {
  let hasNews = false
  for (const state of followed) {
    const piece = await api.readFile({ ...instance, file: state.file }, { from: state.offset })
    if (piece === undefined) continue
    if (piece.size < state.offset) {
      context.io.err(`waiter: ${state.file} was rotated, so lines may be missing or repeated here`)
      state.offset = 0
      hasNews = true
    } else if (piece.bytes.length > 0) {
      hasNews = true
      state.offset = piece.offset + piece.bytes.length
      await output(state.file, piece.bytes)
    }
  }
  return hasNews
}

async function hasEnded(api: WaiterApi, { serviceId, instanceId }: Instance): Promise<boolean> {
  const service = await api.readService(serviceId)
  const active = listOf(objectOf(service ?? {}, 'instances'), 'active-instances')
  return !active.some(instance => textOf(instance, 'id') === instanceId)
}
