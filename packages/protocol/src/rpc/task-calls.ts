import { WaiterError } from '@waiter/base'
import type { HostTasks, TaskRunner } from '@waiter/schedulers'
import { platformOfPlace } from '@waiter/services'
import { TaskServiceClient, type TaskServiceServer, TaskServiceService } from '../generated/waiter/v1/tasks.ts'
import { callMethod } from './call-unary.ts'
import { channelOptions } from './channel-options.ts'
import { ClientPool } from './client-pool.ts'
import type { NodeAuth } from './node-auth.ts'
import type { RpcService } from './rpc-server.ts'
import { createUnaryAnswer } from './unary-answer.ts'

/** The time for a call, besides the time that it asks the host to wait. */
const CALL_MS_MAX = 10_000
const METHODS = ['check', 'list', 'start', 'read', 'send', 'stop', 'keepFiles', 'findMissingProof'] as const

type Method = (typeof METHODS)[number]
type Calls = HostTasks & Required<Pick<TaskRunner, 'findMissingProof'>>

/** The host and address of a control node. An unknown value is empty. */
interface ControlPlace {
  readonly hostId: string
  readonly address: string
}

/**
 * Serves the tasks of this host.
 *
 * @param findPlatforms returns the tasks of the other platforms while this node leads
 */
export function serveTasks(
  hostId: string,
  own: Partial<Calls>,
  findPlatforms: () => Partial<Calls> | undefined = () => undefined,
): RpcService {
  const answer = createUnaryAnswer()
  const handlers: TaskServiceServer = {
    callTask: ({ request }, respond) => {
      const carryOut = async (): Promise<unknown> => {
        const isOnPlatform = platformOfPlace(request.hostId) !== undefined
        const tasks = isOnPlatform ? findPlatforms() : request.hostId === hostId ? own : undefined
        if (tasks === undefined) throw unreachable(request.hostId)
        const method = METHODS.find(name => name === request.method)
        const work = method && tasks[method]
        if (work === undefined) throw outdated(hostId)
        return await Reflect.apply(work, tasks, JSON.parse(request.argumentsJson))
      }
      answer(respond, async () => ({ resultJson: JSON.stringify((await carryOut()) ?? null) }))
    },
  }
  return { definition: TaskServiceService, handlers }
}

/** Calls the tasks of any host, through the first of its control processes that answers. It needs a leader only for the tasks of other platforms. */
export class TaskClients {
  readonly #clients: ClientPool<TaskServiceClient>
  readonly #listControls: () => readonly ControlPlace[]
  /** The control process that has last answered for a platform. It probably still leads. */
  #leaderAddress = ''

  constructor(auth: NodeAuth, listControls: () => readonly ControlPlace[]) {
    this.#clients = new ClientPool(to => new TaskServiceClient(to, auth.channelCredentials, channelOptions(auth)))
    this.#listControls = listControls
  }

  readonly check: Calls['check'] = (place, definition) => this.#call(place, 'check', [place, definition])
  readonly list: Calls['list'] = place => this.#call(place, 'list', [place])
  readonly findMissingProof: Calls['findMissingProof'] = (task, definition) =>
    this.#call(task.place, 'findMissingProof', [task, definition])
  readonly start: Calls['start'] = async (task, order) => void (await this.#call(task.place, 'start', [task, order]))
  readonly read: Calls['read'] = (task, query) => this.#call(task.place, 'read', [task, query], query.waitMs)
  readonly send: Calls['send'] = (task, input) => this.#call(task.place, 'send', [task, input])
  readonly stop: Calls['stop'] = async (task, why, limit) =>
    void (await this.#call(task.place, 'stop', [task, why, limit]))
  readonly keepFiles: Calls['keepFiles'] = (task, code) => this.#call(task.place, 'keepFiles', [task, code])

  close(): void {
    this.#clients.close()
  }

  async #call<Result>(hostId: string, method: Method, args: readonly unknown[], waitMs = 0): Promise<Result> {
    const request = { hostId, method, argumentsJson: JSON.stringify(args) }
    let failure: unknown
    for (const address of this.#findAddresses(hostId)) {
      try {
        const { resultJson } = await callMethod(this.#clients.get(address), 'callTask', request, CALL_MS_MAX + waitMs)
        if (platformOfPlace(hostId) !== undefined) this.#leaderAddress = address
        return JSON.parse(resultJson) as Result
      } catch (error) {
        if (!(error instanceof WaiterError && error.retryable)) throw error
        failure = error
      }
    }
    const isAnswer = failure instanceof WaiterError && failure.code !== 'WTR_CONTROL_UNREACHABLE'
    throw isAnswer ? failure : unreachable(hostId, failure)
  }

  #findAddresses(hostId: string): readonly string[] {
    const controls = this.#listControls()
    if (platformOfPlace(hostId) !== undefined) {
      const addresses = controls.map(({ address }) => address).filter(address => address !== '')
      return addresses.sort((a, b) => Number(b === this.#leaderAddress) - Number(a === this.#leaderAddress))
    }
    const own = controls.filter(control => control.hostId === hostId)
    // A control node whose host is not known yet could be on this one.
    if (own.length === 0 && controls.length > 0 && controls.every(control => control.hostId !== ''))
      throw new WaiterError(`The host ${hostId} is not in the cluster.`, { code: 'WTR_NO_SUCH_HOST', status: 404 })
    return own.map(({ address }) => address).filter(address => address !== '')
  }
}

function unreachable(hostId: string, cause?: unknown): WaiterError {
  const options = { code: 'WTR_HOST_UNREACHABLE', status: 503, retryable: true, cause } as const
  const subject = platformOfPlace(hostId) === undefined ? `The host ${hostId}` : "The leader, or the task's pod,"
  return new WaiterError(`${subject} does not answer at present.`, options)
}

function outdated(hostId: string): WaiterError {
  const message = `The host ${hostId} runs a release of Waiter that cannot run this task. Upgrade it.`
  return new WaiterError(message, { code: 'WTR_UNFIT_HOST', status: 503 })
}
