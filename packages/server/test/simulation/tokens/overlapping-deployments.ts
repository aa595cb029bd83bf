import { RENEW_MS } from '@waiter/applications'
import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import type { TokenMix } from './mix.ts'
import { drawStep } from './operator.ts'
import { commandOf } from './programs.ts'
import type { Answer, ClientRequest } from './sim-exchange.ts'
import type { TokenWorld } from './token-world.ts'

const GAP_MS_MAX = 3_000
const BUILD_MS_MAX = 25_000
const SILENCE_MS_MAX = 30_000
const RETRY_MS = 500
/** A deployment must be awaited for this long after a call. The rest of the 15 s covers calls that were not stored. */
const AWAITED_MS = 12_000

/** One run of `waiter deploy`. Its version is its id. */
interface Command {
  readonly mix: TokenMix
  readonly id: string
  readonly startedAtMs: number
  /** When the cluster confirmed the beginning. */
  begunAtMs?: number
  /** When the latest call was sent that the cluster has accepted. */
  heardAtMs: number
  writtenAtMs?: number
  silentUntilMs: number
  isOver: boolean
}

/** The fault `deployments`, and the rules `newest wins` and `in turn` of README.md. */
export class OverlappingDeployments {
  readonly #world: TokenWorld
  readonly #hasTrueClocks: boolean
  readonly #commands: Command[] = []
  readonly #rollbacks: { readonly token: string; readonly sentAtMs: number; readonly doneAtMs: number }[] = []
  #isOver = false

  constructor(world: TokenWorld, hasTrueClocks: boolean) {
    this.#world = world
    this.#hasTrueClocks = hasTrueClocks
  }

  /** Starts two or three deployments of one token within seconds, and sometimes a rollback. */
  start(): void {
    const world = this.#world
    const mix = world.pick(world.mix.tokens)
    if (mix === undefined || this.#commands.some(one => one.mix === mix && !one.isOver)) return
    if (this.#commands.length === 0) void this.#followWrites()
    const count = 2 + world.random.below(2)
    for (let index = 0; index < count; index++)
      world.time.after(index * GAP_MS_MAX + world.random.below(GAP_MS_MAX), () => void this.#deploy(mix))
    if (world.happens(300)) world.time.after(world.random.below(BUILD_MS_MAX), () => void this.#rollBack(mix.name))
  }

  /** Kills all commands. */
  stop(): void {
    this.#isOver = true
  }

  async #deploy(mix: TokenMix): Promise<void> {
    const { time, random } = this.#world
    const id = `deployment-${this.#commands.length + 1}`
    const command: Command = { mix, id, startedAtMs: time.nowMs, heardAtMs: 0, silentUntilMs: 0, isOver: false }
    this.#commands.push(command)
    if (await this.#repeat(command, { ...turnOf(command, 'POST'), body: {} })) {
      command.begunAtMs = time.nowMs
      void this.#renew(command)
      this.#disturb(command)
      await this.#pause(random.below(BUILD_MS_MAX))
      const cmd = commandOf({ token: mix.name, version: id, behaviour: 'good' })
      const body = { ...mix.keys, version: id, cmd, ...drawStep(this.#world, mix, 'good') }
      const write = { method: 'POST', path: '/token', query: `token=${mix.name}&deployment=${id}`, body }
      if (await this.#repeat(command, write)) await this.#pause(random.below(GAP_MS_MAX))
    }
    // A command that ends gives up its claim to be awaited.
    command.heardAtMs = Number.NEGATIVE_INFINITY
    const isKilled = command.isOver
    command.isOver = true
    if (!isKilled) await this.#send(mix.name, turnOf(command, 'DELETE'))
  }

  /** Kills some commands, and suspends others for a while. */
  #disturb(command: Command): void {
    const world = this.#world
    world.time.after(world.random.below(BUILD_MS_MAX / 4), () => {
      if (world.happens(150)) command.isOver = true
      else if (world.happens(400)) command.silentUntilMs = world.time.nowMs + world.random.below(SILENCE_MS_MAX)
    })
  }

  async #renew(command: Command): Promise<void> {
    do await this.#pause(RENEW_MS)
    while (await this.#repeat(command, turnOf(command, 'PUT')))
  }

  /** Repeats a call while the answer is transient. Returns true if it has succeeded. */
  async #repeat(command: Command, request: ClientRequest): Promise<boolean> {
    const { time } = this.#world
    for (; !command.isOver && !this.#isOver; await this.#pause(RETRY_MS)) {
      if (time.nowMs < command.silentUntilMs) continue
      const sentAtMs = time.nowMs
      const { status, text = '' } = await this.#send(command.mix.name, request)
      if (status === 200 && !command.isOver) command.heardAtMs = Math.max(command.heardAtMs, sentAtMs)
      if (status === 200) return true
      if (status !== 409 || text.includes('has not ended')) continue
      this.#checkAwaited(command, text)
      return false
    }
    return false
  }

  async #rollBack(token: string): Promise<void> {
    const { time } = this.#world
    const sentAtMs = time.nowMs
    const { status } = await this.#send(token, { method: 'POST', path: '/token-rollback', query: `token=${token}` })
    if (status === 200) this.#rollbacks.push({ token, sentAtMs, doneAtMs: time.nowMs })
  }

  async #send(token: string, request: ClientRequest): Promise<Answer> {
    const world = this.#world
    const router = this.#isOver ? undefined : world.pick(world.readyRouters())
    if (router === undefined) return { status: 0 }
    // Only a write excuses what the other checks would report.
    const action = request.path === '/token-deployments' ? 'deploy' : 'good'
    world.checks.calling(token, action, 1)
    const answer = await new Promise<Answer>(resolve => router.send(request, resolve))
    world.checks.calling(token, action, -1)
    const { status, text = '' } = answer
    const call = `${request.method} ${request.path}?${request.query}`
    world.note(`${call} at ${router.id}: ${status} ${text}`)
    if (status === 400 || status === 500) world.checks.refusedCall(call, status, text)
    return answer
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => this.#world.time.after(ms, resolve))
  }

  /** A version that the token gets for a second time comes from a rollback. */
  async #followWrites(): Promise<void> {
    for await (const change of this.#world.store.watch(STORE_PREFIXES.tokens, new AbortController().signal)) {
      const version = change.kind === 'put' && (JSON.parse(change.entry.value) as TokenRecord).version
      const command = this.#commands.find(({ id, writtenAtMs }) => id === version && writtenAtMs === undefined)
      if (command !== undefined) this.#checkWrite(command)
    }
  }

  #checkWrite(command: Command): void {
    const { checks, time } = this.#world
    const { mix, id, begunAtMs = 0 } = command
    command.writtenAtMs = time.nowMs
    const later = this.#commands.find(one => one.mix === mix && one.startedAtMs > begunAtMs && one.writtenAtMs)
    if (later !== undefined) checks.fail('newest wins', `${id} has replaced ${later.id}, which began later`)
    const rollback = this.#rollbacks.find(one => one.token === mix.name && one.sentAtMs > begunAtMs)
    if (rollback !== undefined) checks.fail('newest wins', `${id} has undone the rollback at ${rollback.doneAtMs}`)
  }

  /** A deployment may only be overtaken by a later one after it has been silent. */
  #checkAwaited({ id, heardAtMs }: Command, refusal: string): void {
    const later = this.#commands.find(one => refusal.includes(`has deployed version ${one.id},`))
    if (this.#hasTrueClocks && later?.writtenAtMs !== undefined && later.writtenAtMs < heardAtMs + AWAITED_MS)
      this.#world.checks.fail('in turn', `${later.id} did not wait for ${id}, which was heard at ${heardAtMs}`)
  }
}

function turnOf({ mix, id }: Command, method: string): ClientRequest {
  return { method, path: '/token-deployments', query: `token=${mix.name}&id=${id}` }
}
