/** The keeper of a task that runs as a container. */
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { TASK_ENDS, TASK_MS_MAX } from '@waiter/applications'
import { systemClock } from '@waiter/base/node'
import {
  type ContainerRelay,
  type ContainerState,
  type EngineCall,
  EngineClient,
  hasExceededMemory,
  hasStatus,
  isLive,
  KernelKills,
  openContainerRelay,
  splitPieces,
  withLinks,
} from '@waiter/drivers/container-parts'
import type { TaskKeeping } from '@waiter/drivers/tasks'
import { waitAtMost } from '@waiter/schedulers/driver'
import type { TaskEnd, TerminalSize } from '@waiter/services'
import { keepTask } from '../../host/tasks/task-keeper.ts'
import type { ContainerLaunch } from './container-tasks.ts'

const LAST_OUTPUT_MS_MAX = 5_000
/** A kill for memory counts as recent for one or two of these periods. */
const KILLS_AGE_MS = 5_000

const kills = new KernelKills()
setInterval(() => kills.age(), KILLS_AGE_MS).unref()
await keepTask(runContainer)

/** If the engine fails after the start, this throws. The task is then lost, and the host removes its container. */
async function runContainer(launch: ContainerLaunch, keeper: TaskKeeping): Promise<TaskEnd | undefined> {
  const client = new EngineClient(launch.socket)
  const path = `/containers/${launch.name}`
  const tell = async (call: EngineCall): Promise<void> => await client.json(call).catch(() => undefined)
  const signal = (name: string): void => void tell({ method: 'POST', path: `${path}/kill`, query: { signal: name } })
  const resize = ({ rows: h, columns: w }: TerminalSize): void =>
    void tell({ method: 'POST', path: `${path}/resize`, query: { h, w } })
  const remove = (): Promise<void> => tell({ method: 'DELETE', path, query: { force: true, v: true } })
  let streams: Duplex
  let relay: ContainerRelay | undefined
  try {
    relay = launch.relay && (await openContainerRelay(client, launch.relay))
    const body = withLinks(launch.spec, relay)
    await client.json({ method: 'POST', path: '/containers/create', query: { name: launch.name }, body })
    streams = await client.attach(launch.name)
  } catch (cause) {
    await remove()
    await relay?.serve(launch.name)
    return TASK_ENDS.notStarted((cause as Error).message)
  }
  const drained = copyOutput(streams, launch, keeper)
  const refusal = await start(client, path).finally(() => relay?.serve(launch.name))
  if (refusal === undefined) {
    if (launch.terminal !== undefined) resize(launch.terminal)
    keeper.attach({ stdin: streams, signal, resize })
  }
  const end = refusal ?? (await awaitEnd(client, launch, keeper, signal))
  keeper.flush()
  if (refusal === undefined) await waitAtMost(systemClock, LAST_OUTPUT_MS_MAX, drained)
  streams.destroy()
  await remove()
  return end
}

/** Returns the task's end if the engine has refused. Without an answer, the command may have begun. */
async function start(client: EngineClient, path: string): Promise<TaskEnd | undefined> {
  try {
    return await client.json({ method: 'POST', path: `${path}/start` })
  } catch (cause) {
    if (hasStatus(cause, 0)) throw cause
    return TASK_ENDS.notStarted((cause as Error).message)
  }
}

/** The output of a terminal is one raw stream. Otherwise each piece has a head that names its stream. */
function copyOutput(streams: Duplex, { terminal }: ContainerLaunch, keeper: TaskKeeping): Promise<unknown> {
  let rest: Buffer = Buffer.alloc(0)
  streams
    .on('error', () => undefined)
    .on('data', (bytes: Buffer) => {
      if (terminal !== undefined) return keeper.print('stdout', bytes, streams)
      const split = splitPieces(Buffer.concat([rest, bytes]))
      for (const { stream, payload } of split.pieces) keeper.print(stream, payload, streams)
      rest = split.rest
    })
  return once(streams, 'end').catch(() => undefined)
}

async function awaitEnd(
  client: EngineClient,
  { name, memMb, isPodman }: ContainerLaunch,
  keeper: TaskKeeping,
  signal: (name: string) => void,
): Promise<TaskEnd | undefined> {
  const path = `/containers/${name}`
  let cancelKill: (() => void) | undefined
  const stop = (): void => {
    signal('SIGTERM')
    cancelKill = systemClock.schedule(keeper.graceMs, () => {
      keeper.flush() // An engine does not end a container whose output nobody takes.
      signal('SIGKILL')
    })
  }
  if (keeper.stop.aborted) stop()
  else keeper.stop.addEventListener('abort', stop)
  try {
    await client.json({ method: 'POST', path: `${path}/wait`, timeoutMs: 2 * TASK_MS_MAX })
  } finally {
    keeper.stop.removeEventListener('abort', stop)
    cancelKill?.()
  }
  if (keeper.stop.aborted) return undefined
  const { State: state } = await client.json<{ State: ContainerState }>({ method: 'GET', path: `${path}/json` })
  if (isLive(state.Status)) throw new Error('the engine has stopped waiting for a running container')
  return hasExceededMemory(state, isPodman && kills.hasRecent)
    ? TASK_ENDS.memoryLimit(memMb)
    : TASK_ENDS.exited(state.ExitCode)
}
