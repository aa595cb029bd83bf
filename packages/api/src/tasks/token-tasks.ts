import { randomBytes } from 'node:crypto'
import { planRun, type RunPlan, refuseRun, warnOfRun } from '@waiter/applications'
import type { TaskInput, TaskOrder, TaskReceipt, TaskRef } from '@waiter/services'
import { type ApiParts, leaderOf } from '../api-context.ts'
import { badRequest } from '../contract/query.ts'
import { TokenInspector } from '../status/token-inspector.ts'
import { requireFeature } from '../version-gate.ts'
import { tokenFailure } from '../writers/token-service.ts'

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

  constructor(parts: ApiParts, requester: string) {
    this.#parts = parts
    this.#requester = requester
  }

  async place(request: Pick<StartRequest, 'token' | 'latest'>): Promise<TaskRef> {
    const { definition } = await this.#plan(request)
    await requireFeature(this.#parts, request.token, 'tasks')
    return { id: `run-${randomBytes(16).toString('hex')}`, place: await leaderOf(this.#parts).placeTask(definition) }
  }

  async start(task: TaskRef, request: StartRequest): Promise<{ waiting: string | null; warnings?: readonly string[] }> {
    const { token, command, terminal, detach } = request
    if (detach && terminal) throw badRequest('A detached command has no terminal. Leave out detach or terminal.')
    const plan = await this.#plan(request)
    if (detach) await requireFeature(this.#parts, token, 'detach')
    const { definition, prelude, isSingleInstance } = plan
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
    const { state, output, next, skipped } = await this.#hosts.read(task, { from, waitMs, user: this.#requester })
    const end =
      state.kind === 'ended' ? { cause: state.cause, 'exit-code': state.exitCode, message: state.message } : null
    const waiting = (state.kind === 'preparing' && state.why) || null
    return { state: state.kind, waiting, output, next, end, ...(skipped > 0 && { skipped }) }
  }

  async send(task: TaskRef, input: TaskInput): Promise<TaskReceipt> {
    return await this.#hosts.send(task, { ...input, user: this.#requester })
  }

  get #hosts(): NonNullable<ApiParts['options']['cluster']>['tasks'] {
    const { cluster } = this.#parts.options
    if (cluster === undefined) throw badRequest('This router is not connected to a host that runs tasks.')
    return cluster.tasks
  }

  async #plan({ token, latest }: Pick<StartRequest, 'token' | 'latest'>): Promise<RunPlan> {
    const { services: config, entitlements } = this.#parts.options
    const context = { token, requester: this.#requester, config, entitlements }
    const inspector = new TokenInspector(this.#parts)
    const record = await inspector.read(token)
    if (record === undefined)
      throw tokenFailure({ status: 404, message: `Couldn't find token ${token}`, details: { token } })
    const refusal = refuseRun(record, context)
    if (refusal !== undefined) throw tokenFailure(refusal)
    const wanted = latest ? record : (await inspector.inspect(token, record, this.#requester)).standing.chosen.record
    const plan = planRun(record, wanted, context)
    if (!plan.ok) throw tokenFailure(plan.error)
    return plan.value
  }
}
