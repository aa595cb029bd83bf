import { TASK_ENDS, TASK_MS_MAX } from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import type { TaskRunner } from '@waiter/schedulers'
import type { KeptFiles, ServiceDefinition, StepRun, TaskRef } from '@waiter/services'

const READ_WAIT_MS = 10_000
/** The errors after which the same files can be stored later. */
const NO_ROOM: readonly string[] = ['WTR_RELEASE_QUOTA', 'WTR_NO_SPACE']
/** Why a task is stopped so that it can move. The host stores this with the end, so any leader completes the move. */
const HOST_FULL = 'its host is full'
const MOVED_ON = 'its token has moved on'

export interface FollowedRun {
  readonly run: StepRun
  readonly tasks: TaskRunner
  readonly wallMs: number
  /** Returns the service of the run, unless its token has moved on. */
  findWanted(): ServiceDefinition | undefined
  /** @returns why the task must wait */
  start(definition: ServiceDefinition): Promise<string | undefined>
  nameTask(place: string): TaskRef
}

/**
 * Waits a while for the task of an unfinished run, and starts it if its place does not know it.
 *
 * @returns the changes of the run
 * @throws WaiterError if the place does not answer
 */
export async function followRun(followed: FollowedRun): Promise<Partial<StepRun>> {
  try {
    return await readRun(followed)
  } catch (error) {
    if (!(error instanceof WaiterError) || error.code !== 'WTR_NO_SUCH_HOST') throw error
    return { state: 'unknown', reason: `The host ${followed.run.task.place} has left the cluster.` }
  }
}

async function readRun(followed: FollowedRun): Promise<Partial<StepRun>> {
  const { run, tasks } = followed
  // The first read does not wait, so that a new task starts at once.
  const read = async (waitMs: number) => (await tasks.read(run.task, { from: Number.MAX_SAFE_INTEGER, waitMs })).state
  const first = await read(0)
  const state = first.kind !== 'unknown' && run.state === 'running' ? await read(READ_WAIT_MS) : first
  if (state.kind === 'unknown') return await startRun(followed)
  if (state.kind === 'lost') return { state: 'unknown', reason: `The host ${run.task.place} has not seen its end.` }
  if (state.kind === 'preparing' && state.isFull) await leaveFullPlace(followed)
  if (state.kind === 'preparing') return { state: 'running', reason: state.why }
  if (state.kind !== 'ended') return { state: 'running' }
  if (state.exitCode === 0) return await completeRun(followed)
  if (state.message === TASK_ENDS.barred(HOST_FULL).message) return await moveRun(followed)
  const isDropped = state.cause === 'not-started' && followed.findWanted() === undefined
  return { state: isDropped ? 'dismissed' : 'failed', reason: state.message }
}

async function startRun({ run, tasks, wallMs, findWanted, start }: FollowedRun): Promise<Partial<StepRun>> {
  // A place forgets old tasks, so its ignorance proves nothing then.
  if (wallMs > run.atMs + TASK_MS_MAX) return { state: 'unknown', reason: 'Its host has no record of it any more.' }
  const definition = findWanted()
  if (definition !== undefined) return { state: 'running', reason: await start(definition) }
  await tasks.stop(run.task, MOVED_ON)
  return { state: 'running' }
}

/** Bars a task that waits for room, if another place has some, or if nobody needs the step any more. */
async function leaveFullPlace(followed: FollowedRun): Promise<void> {
  const { run, tasks, findWanted } = followed
  const isWanted = findWanted() !== undefined
  if (isWanted && (await findOtherPlace(followed)) === undefined) return
  await tasks.stop(run.task, isWanted ? HOST_FULL : MOVED_ON, { unlessBegun: true })
}

/** Gives a run a new task. If the other place has filled up meanwhile, the run waits where it was. */
async function moveRun(followed: FollowedRun): Promise<Partial<StepRun>> {
  const { run, wallMs, nameTask } = followed
  const task = nameTask((await findOtherPlace(followed)) ?? run.task.place)
  return { state: 'running', task, atMs: wallMs, fullPlaces: [...new Set(run.fullPlaces).add(run.task.place)] }
}

/** Finds a place with room at which the run has not been yet. */
async function findOtherPlace({ run, tasks, findWanted }: FollowedRun): Promise<string | undefined> {
  const definition = findWanted()
  const avoided = [...(run.places ?? []).map(({ place }) => place), ...(run.fullPlaces ?? []), run.task.place]
  return definition && (await tasks.place(definition, avoided).catch(() => undefined))
}

/** Keeps the files of a step whose command has succeeded, and goes on to the next host if it runs on each. */
async function completeRun(followed: FollowedRun): Promise<Partial<StepRun>> {
  const { run, tasks, wallMs, nameTask } = followed
  const kept = await keepFiles(tasks, run)
  if (kept.kind === 'packing') return { state: 'running' }
  const files = kept.kind === 'kept' ? kept.release : run.files
  if (run.places === undefined) {
    if (kept.kind !== 'refused') return { state: 'succeeded', files }
    // Not `failed`, because a deployment or a changed secret would then run the command again.
    const reason = `Its command succeeded, but the files that it wrote are not kept. ${kept.error.message}`
    return { state: 'unknown', reason, unkeptFiles: NO_ROOM.includes(kept.error.code) ? 'on-host' : 'lost' }
  }
  // A host whose files are not kept runs the line again when it lacks them.
  const places = [...run.places, { place: run.task.place, files }]
  const next = await findOtherPlace(followed)
  if (next === undefined) return { state: 'succeeded', places }
  return { state: 'running', places, task: nameTask(next), atMs: wallMs }
}

async function keepFiles(
  tasks: TaskRunner,
  { task, code }: StepRun,
): Promise<KeptFiles | { readonly kind: 'refused'; readonly error: WaiterError }> {
  try {
    return code === undefined ? { kind: 'unchanged' } : await tasks.keepFiles(task, code)
  } catch (error) {
    if (!(error instanceof WaiterError) || error.retryable || error.code === 'WTR_NO_SUCH_HOST') throw error
    return { kind: 'refused', error }
  }
}
