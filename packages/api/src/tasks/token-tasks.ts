import { randomBytes } from 'node:crypto'
import {
  demandProof,
  isObjectTask,
  nameObjectTask,
  planRun,
  type RunPlan,
  refuseRun,
  warnOfRun,
} from '@waiter/applications'
import { WaiterError } from '@waiter/base'
import {
  type ObjectName,
  objectOfToken,
  type TaskInput,
  type TaskOrder,
  type TaskReceipt,
  type TaskRef,
} from '@waiter/services'
import { type ApiParts, leaderOf } from '../api-context.ts'
import { badRequest } from '../contract/query.ts'
import { TokenInspector } from '../status/token-inspector.ts'
import { accepted, requireLive, tokenFailure } from '../writers/token-refusals.ts'

const LOGGED_CHARS_MAX = 1_000

interface StartRequest {
  readonly token: string
  readonly latest?: boolean | undefined
  readonly command: string
  readonly 'timeout-secs': number
  readonly beside?: boolean | undefined
  readonly detach?: boolean | undefined
  readonly terminal?: NonNullable<TaskOrder['client']>['terminal']
}

/** The tasks of one user. The leader admits a task. Its input and output go straight to its host. */
export class TokenTasks {
  readonly #parts: ApiParts
  readonly #requester: string
  /** The only command of an object that this call may concern. It follows from the client's key. */
  readonly #objectTaskId: string | undefined

  constructor(parts: ApiParts, requester: string, key: string | undefined) {
    this.#parts = parts
    this.#requester = requester
    this.#objectTaskId = key === undefined ? undefined : nameObjectTask(requester, key)
  }

  async place(request: Pick<StartRequest, 'token' | 'latest'>): Promise<TaskRef> {
    const id = this.#objectTaskId ?? `run-${randomBytes(16).toString('hex')}`
    const { definition } = await this.#plan(request, id)
    return { id, place: await leaderOf(this.#parts).placeTask(definition) }
  }

  async start(task: TaskRef, request: StartRequest): Promise<{ waiting: string | null; warnings?: readonly string[] }> {
    const { token, command, terminal, detach } = request
    if (detach && terminal) throw badRequest('A detached command has no terminal. Leave out detach or terminal.')
    const plan = await this.#plan(request, task.id)
    const { definition, prelude, isSingleInstance, object } = plan
    if (object !== undefined) {
      const container = await this.#hosts.findMissingProof(task, definition)
      if (container !== null) throw tokenFailure(demandProof(object, { 'proof-container': container }))
    }
    const client = { user: this.#requester, ...(terminal && { terminal }), ...(detach && { isDetached: true }) }
    const order = { definition, command: prelude + command, timeMsMax: request['timeout-secs'] * 1_000, client }
    const isExclusive = isSingleInstance && request.beside !== true
    const waiting = await leaderOf(this.#parts).startTask({
      task,
      order: { ...order, isExclusive },
      token,
      isExclusive,
    })
    const fields = { token, user: this.#requester, task: task.id, command: command.slice(0, LOGGED_CHARS_MAX) }
    if (waiting === undefined) this.#parts.options.log.info(fields, 'a user runs a command')
    const warnings = warnOfRun(token, plan, isExclusive)
    return { waiting: waiting ?? null, ...(warnings.length > 0 && { warnings }) }
  }

  async read(task: TaskRef, from: number, waitMs: number): Promise<object> {
    this.#requireKey(task)
    const { state, output, next, skipped } = await this.#hosts.read(task, { from, waitMs, user: this.#requester })
    const end =
      state.kind === 'ended' ? { cause: state.cause, 'exit-code': state.exitCode, message: state.message } : null
    const waiting = (state.kind === 'preparing' && state.why) || null
    const pod = state.kind === 'preparing' && state.pod
    return { state: state.kind, waiting, output, next, end, ...(pod && { pod }), ...(skipped > 0 && { skipped }) }
  }

  async send(task: TaskRef, input: TaskInput): Promise<TaskReceipt> {
    this.#requireKey(task)
    return await this.#hosts.send(task, { ...input, user: this.#requester })
  }

  /** Several people may share a login in Waiter, so the name alone gives no access to the command of an object. */
  #requireKey({ id }: TaskRef): void {
    if (!isObjectTask(id) || id === this.#objectTaskId) return
    const message = `You have no task ${id}, or its key is missing. Give the whole id that waiter run --detach has printed.`
    throw new WaiterError(message, { code: 'WTR_NO_SUCH_TASK', status: 404 })
  }

  get #hosts(): NonNullable<ApiParts['options']['cluster']>['tasks'] {
    const { cluster } = this.#parts.options
    if (cluster === undefined) throw badRequest('This router is not connected to a host that runs tasks.')
    return cluster.tasks
  }

  /** If the plan has an `object`, the caller's proof must still be checked. */
  async #plan(
    { token, latest }: Pick<StartRequest, 'token' | 'latest'>,
    id: string,
  ): Promise<RunPlan & { readonly object: ObjectName | undefined }> {
    const { services: config, entitlements } = this.#parts.options
    const context = { token, requester: this.#requester, config, entitlements }
    const inspector = new TokenInspector(this.#parts)
    const record = requireLive(token, await this.#parts.tokenService.readLive(token))
    const object = objectOfToken(token, record)
    const refusal = object !== undefined && id === this.#objectTaskId ? undefined : refuseRun(record, context)
    if (refusal !== undefined) throw tokenFailure(refusal)
    if (object === undefined && isObjectTask(id))
      throw badRequest(`No object manages ${token}, so its commands take no key.`)
    const wanted = latest ? record : (await inspector.inspect(token, record, this.#requester)).standing.chosen.record
    const plan = accepted(planRun(record, wanted, context))
    return { ...plan, object }
  }
}
