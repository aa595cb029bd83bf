import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { isTaskOver } from '@waiter/applications'
import type { TaskRunner } from '@waiter/schedulers'
import type { ServiceDefinition, TaskOrder, TaskRef, TaskState } from '@waiter/services'

type Tasks = Omit<TaskRunner, 'place'>

/** A platform that runs real shell commands. */
interface TasksUnderTest {
  /** A service with `GREETING=hello` in its `env`. */
  readonly definition: ServiceDefinition
  readonly place: string
  /** Opens the platform's tasks, as another process of Waiter would. */
  open(): Tasks
}

interface Seen {
  readonly state: TaskState
  readonly stdout: string
  readonly stderr: string
  readonly skipped: number
}

/** Reads a task until it is over, or until its stdout contains `until`. */
export async function followTask(
  tasks: Tasks,
  task: TaskRef,
  how: { until?: string; user?: string } = {},
): Promise<Seen> {
  const seen = { stdout: '', stderr: '', skipped: 0 }
  for (let from = 0; ;) {
    const { state, output, next, skipped } = await tasks.read(task, { ...how, from, waitMs: 5_000 })
    for (const { stream, base64 } of output) seen[stream] += Buffer.from(base64, 'base64').toString('latin1')
    seen.skipped += skipped
    from = next
    const isFound = how.until !== undefined && seen.stdout.includes(how.until)
    if (isFound || isTaskOver(state) || state.kind === 'unknown') return { ...seen, state }
  }
}

/** Returns the cases that every {@link TaskRunner} must pass. They may share one platform. */
export function taskContract(subject: TasksUnderTest): readonly { title: string; run(): Promise<void> }[] {
  return Object.entries(CASES).map(([title, body]) => ({
    title,
    run: async () => {
      const tasks = subject.open()
      const task = { id: randomUUID(), place: subject.place }
      const start: World['start'] = (command, changes) =>
        tasks.start(task, { definition: subject.definition, command, timeMsMax: 60_000, ...changes })
      try {
        await body({ subject, tasks, task, start })
      } finally {
        await tasks.stop(task, 'the test has ended')
      }
    },
  }))
}

interface World {
  readonly subject: TasksUnderTest
  readonly tasks: Tasks
  readonly task: TaskRef
  start(command: string, changes?: Partial<TaskOrder>): Promise<void>
}

const user = 'ann'
const FLOOD_BYTES = 3_000_000
const FLOOD = `head -c ${FLOOD_BYTES} /dev/zero`

function endOf({ state }: Seen): unknown {
  return state.kind === 'ended' ? [state.cause, state.exitCode] : state.kind
}

function inputOf(text: string, at = 0, isLast = true) {
  return { user, stdin: { at, base64: Buffer.from(text).toString('base64'), isLast } }
}

/** A task takes no input while it prepares, so the cases wait for its first line. */
const READY = { user, until: 'ready' }

const CASES: Readonly<Record<string, (world: World) => Promise<void>>> = {
  'a task gets the variables of its service, and reports both streams and its exit code': async world => {
    await world.start('cat; echo $GREETING >/dev/stdout; echo oh >/dev/stderr; exit 3')
    const seen = await followTask(world.tasks, world.task)
    assert.deepEqual([seen.stdout, seen.stderr, endOf(seen)], ['hello\n', 'oh\n', ['exited', 3]], JSON.stringify(seen))
  },
  'an id runs once, and another process learns the outcome': async ({ subject, tasks, task, start }) => {
    const other = subject.open()
    const order = { definition: subject.definition, command: 'echo once', timeMsMax: 60_000 }
    await Promise.all([tasks.start(task, order), other.start(task, order)])
    await followTask(tasks, task)
    await start('echo twice')
    const seen = await followTask(subject.open(), task)
    assert.deepEqual([seen.stdout, endOf(seen)], ['once\n', ['exited', 0]])
  },
  'an unknown task that was stopped never starts': async ({ tasks, task, start }) => {
    assert.equal(endOf(await followTask(tasks, task)), 'unknown')
    await tasks.stop(task, 'it is too late')
    await start('echo begun')
    const seen = await followTask(tasks, task)
    assert.deepEqual([seen.stdout, endOf(seen)], ['', ['not-started', 125]])
  },
  'a task ends at its time limit': async ({ tasks, task, start }) => {
    await start('sleep 60', { timeMsMax: 300 })
    assert.deepEqual(endOf(await followTask(tasks, task)), ['time-limit', 124])
  },
  'a stopped task gets SIGTERM, and does not count as a success': async ({ tasks, task, start }) => {
    await start('trap "echo bye; exit 0" TERM; echo ready; sleep 60 & wait')
    await followTask(tasks, task, { until: 'ready' })
    await tasks.stop(task, 'the test says so')
    const seen = await followTask(tasks, task)
    assert.deepEqual([seen.stdout, endOf(seen)], ['ready\nbye\n', ['stopped', 143]])
  },
  'repeated input arrives once': async ({ tasks, task, start }) => {
    await start('echo ready; cat /dev/stdin', { client: { user } })
    await followTask(tasks, task, READY)
    assert.deepEqual(await tasks.send(task, inputOf('ab', 0, false)), { taken: 2 })
    assert.deepEqual(await tasks.send(task, inputOf('z', 9, false)), { taken: 2 })
    await tasks.send(task, inputOf('abc'))
    assert.match((await followTask(tasks, task, { user })).stdout, /^(ready\n)?abc$/)
  },
  'a signal reaches the command': async ({ tasks, task, start }) => {
    await start('trap "exit 7" INT; echo ready; while :; do sleep 0.1; done', { client: { user } })
    await followTask(tasks, task, READY)
    await tasks.send(task, { user, signal: 'SIGINT' })
    assert.deepEqual(endOf(await followTask(tasks, task, { user })), ['exited', 7])
  },
  'a terminal has the size of the client, also after a change': async ({ tasks, task, start }) => {
    const terminal = { rows: 31, columns: 91, type: 'vt100' }
    const awaitSize = (size: string): string => `until [ "$(stty size)" = "${size}" ]; do sleep 0.05; done`
    await start(`${awaitSize('31 91')}; echo ready; ${awaitSize('40 100')}; echo $TERM`, { client: { user, terminal } })
    await followTask(tasks, task, READY)
    await tasks.send(task, { user, size: { rows: 40, columns: 100 } })
    const seen = await followTask(tasks, task, { user })
    assert.match(seen.stdout, /vt100\r\n$/)
    assert.deepEqual(endOf(seen), ['exited', 0])
  },
  'a client gets all of a long output': async ({ tasks, task, start }) => {
    await start(FLOOD, { client: { user } })
    const seen = await followTask(tasks, task, { user })
    assert.deepEqual([seen.stdout.length, seen.skipped, endOf(seen)], [FLOOD_BYTES, 0, ['exited', 0]])
  },
  'without a client, only the end of a long output is kept': async ({ tasks, task, start }) => {
    await start(`${FLOOD}; echo end`)
    await followTask(tasks, task)
    const { stdout, skipped } = await followTask(tasks, task)
    assert.ok(skipped > 0 && stdout.endsWith('end\n'))
    assert.equal(stdout.length + skipped, FLOOD_BYTES + 'end\n'.length)
  },
  'a detached task waits for neither input nor a reader, and only its user reads it': async world => {
    const { tasks, task, start } = world
    await start(`cat; ${FLOOD}; echo end; exit 4`, { client: { user, isDetached: true } })
    while (!isTaskOver((await tasks.read(task, { from: Number.MAX_SAFE_INTEGER, waitMs: 5_000 })).state));
    const seen = await followTask(tasks, task, { user })
    assert.deepEqual([seen.stdout.slice(-'end\n'.length), endOf(seen)], ['end\n', ['exited', 4]])
    await assert.rejects(followTask(tasks, task, { user: 'bob' }), { code: 'WTR_NO_SUCH_TASK' })
  },
  'another user can neither read a task nor write to it': async ({ tasks, task, start }) => {
    await start('echo ready; cat', { client: { user } })
    await followTask(tasks, task, READY)
    await assert.rejects(followTask(tasks, task, { user: 'bob' }), { code: 'WTR_NO_SUCH_TASK' })
    await assert.rejects(tasks.send(task, { ...inputOf('x'), user: 'bob' }), { code: 'WTR_NO_SUCH_TASK' })
  },
}
