import { randomUUID } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import type { CancelTimer } from '@waiter/base'
import type { FrameworkInfo, TaskChange, TaskName } from '../messages.ts'
import type { Faults } from './faults.ts'

/** Frameworks without the capability PARTITION_AWARE get TASK_LOST instead of these. */
const PARTITION_STATES = /^TASK_(?:DROPPED|UNREACHABLE|GONE|UNKNOWN)$/

/** The response to a SUBSCRIBE call: a stream of events in RecordIO format. */
export class EventStream {
  readonly id: string = randomUUID()
  readonly response: ServerResponse
  readonly #faults: Faults

  constructor(response: ServerResponse, faults: Faults) {
    this.response = response.writeHead(200, { 'content-type': 'application/json', 'mesos-stream-id': this.id })
    this.#faults = faults
  }

  send(type: string, body?: object): void {
    if (this.#faults.isSilent || this.response.writableEnded) return
    const text = JSON.stringify({ type, [type.toLowerCase()]: body })
    const record = Buffer.from(`${Buffer.byteLength(text)}\n${text}`)
    const cut = this.#faults.happens('splitRecord') ? Math.floor(this.#faults.random() * record.length) : 0
    if (cut > 0) this.response.write(record.subarray(0, cut))
    this.response.write(record.subarray(cut))
  }

  fail(message: string): void {
    this.send('ERROR', { message })
    this.response.end()
  }
}

/** One master's record of a framework. */
export class Framework {
  readonly id: string
  info: FrameworkInfo
  stream: EventStream | undefined
  suppressedRoles: readonly string[] = []
  cancelFailover: CancelTimer | undefined

  constructor(id: string, info: FrameworkInfo) {
    this.id = id
    this.info = info
  }

  get roles(): readonly string[] {
    return this.can('MULTI_ROLE') ? (this.info.roles ?? []) : ['*']
  }

  can(capability: string): boolean {
    return this.info.capabilities?.some(({ type }) => type === capability) ?? false
  }

  /** Sends a status update that originates from the master. It has no uuid and is never resent. */
  tell({ task_id, agent_id }: TaskName, change: TaskChange): void {
    const state = PARTITION_STATES.test(change.state) && !this.can('PARTITION_AWARE') ? 'TASK_LOST' : change.state
    const status = { task_id, agent_id, source: 'SOURCE_MASTER', timestamp: Date.now() / 1000, ...change, state }
    this.stream?.send('UPDATE', { status })
  }
}
