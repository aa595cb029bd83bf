import { type Keys, type TokenMix, USER } from './mix.ts'
import { type Behaviour, commandOf } from './programs.ts'
import type { Answer, ClientRequest } from './sim-exchange.ts'
import { upload } from './sim-releases.ts'
import type { TokenWorld } from './token-world.ts'

/** Each action with its weight. */
const ACTIONS = {
  good: 4,
  broken: 2,
  failing: 2,
  'many broken': 1,
  split: 2,
  'many splits': 1,
  rollback: 2,
  retry: 1,
  restart: 3,
  deploy: 1,
  maintenance: 1,
  delete: 1,
  secret: 5,
  stop: 1,
  kill: 1,
  'end schedule': 0,
  remove: 0,
} as const
export type Action = keyof typeof ACTIONS
const DECK = Object.entries(ACTIONS).flatMap(([action, weight]) => Array<Action>(weight).fill(action as Action))
const LAST_ACTIONS: readonly Action[] = ['good', 'restart', 'secret', 'rollback']
/** A series of writes is longer than a token's history. */
const SERIES = 7
const SERIES_PAUSE_MS_MAX = 2_000

/** Changes one token through the API of any router, one call after the other. */
export class Operator {
  readonly token: string
  readonly #world: TokenWorld
  readonly #mix: TokenMix
  readonly #deck: readonly Action[]
  #versions = 0
  #secrets = 0
  #plan: Action[] = ['good']
  #isOver = false

  constructor(world: TokenWorld, mix: TokenMix, deck: readonly Action[] = DECK) {
    this.#world = world
    this.token = mix.name
    this.#mix = mix
    this.#deck = deck.filter(action => action !== 'secret' || mix.features.includes('secrets'))
  }

  /** Performs the next action, and schedules the one after it. */
  start(): void {
    if (this.#isOver) return
    const { time, random } = this.#world
    const action = this.#plan.shift() ?? this.#world.pick(this.#deck) ?? 'good'
    void this.perform(action).then(() => {
      const pauseMsMax = this.#plan.length > 0 ? SERIES_PAUSE_MS_MAX : this.#mix.pauseMsMax
      time.after(random.below(pauseMsMax), () => this.start())
    })
  }

  stop(): void {
    this.#isOver = true
  }

  /** Makes a last change, which no later write can overtake. */
  async finish(): Promise<void> {
    await this.perform(this.#world.pick(this.#deck.filter(action => LAST_ACTIONS.includes(action))) ?? 'deploy')
  }

  /** Resolves when the API has answered. */
  async perform(action: Action): Promise<void> {
    const world = this.#world
    const request = await this.#requestOf(action)
    const router = world.pick(world.readyRouters())
    if (router === undefined || request === undefined) return
    world.checks.calling(this.token, action, 1)
    const { status, text = '' } = await new Promise<Answer>(resolve =>
      router.send({ ...request, query: `token=${this.token}&${request.query ?? ''}` }, resolve),
    )
    world.checks.calling(this.token, action, -1)
    world.note(`${action} of ${this.token} at ${router.id}: ${status} ${status === 200 ? '' : text}`)
    if (status === 400 || status === 500) world.checks.refusedCall(`${action} of ${this.token}`, status, text)
  }

  async #requestOf(action: Action): Promise<ClientRequest | undefined> {
    const present = this.#world.checks.tokens.editableOf(this.token)
    const write = (body: Keys): ClientRequest => ({ method: 'POST', path: '/token', body })
    if (action === 'good' || action === 'broken' || action === 'failing') return write(await this.#nextVersion(action))
    if (action === 'end schedule') {
      const { schedule, ...others } = present ?? {}
      return schedule === undefined ? undefined : write(others)
    }
    if (action === 'remove') return present && { method: 'DELETE', path: '/token' }
    if (present === undefined)
      return this.#world.happens(200)
        ? { method: 'DELETE', path: '/token', query: 'hard-delete=true' }
        : write(await this.#nextVersion('good'))
    switch (action) {
      case 'many broken':
      case 'many splits':
        this.#plan = Array<Action>(SERIES).fill(action === 'many broken' ? 'broken' : 'split')
        return undefined
      case 'split':
        return this.token === 'single' ? undefined : write(await this.#nextSplit(present))
      case 'maintenance': {
        const { maintenance, ...others } = present
        if (maintenance === undefined && this.#plan.length === 0) this.#plan = ['maintenance']
        return write(maintenance === undefined ? { ...others, maintenance: { message: 'Back soon' } } : others)
      }
      case 'secret':
        this.#secrets += 1
        return { method: 'POST', path: '/token-secrets', body: { set: [{ name: 'KEY', value: `${this.#secrets}` }] } }
      case 'stop':
        this.#plan = ['maintenance', 'kill', 'maintenance']
        return undefined
      case 'kill':
        return this.#nextKill()
      case 'delete':
        return { method: 'DELETE', path: '/token' }
      case 'retry':
        return { method: 'POST', path: '/token-retry', query: 'unknown-step=true' }
      default:
        return { method: 'POST', path: `/token-${action}` }
    }
  }

  async #nextVersion(behaviour: Behaviour): Promise<Keys> {
    this.#versions += 1
    const version = `v${this.#versions}`
    const body: Keys = {
      ...this.#mix.keys,
      ...this.#world.mutant?.storedKeys,
      version,
      cmd: commandOf({ token: this.token, version, behaviour }),
    }
    if (this.#mix.features.includes('releases'))
      body['release'] = await upload(this.#world.store, this.#world.host('client'), `${this.token} ${version}`, USER)
    Object.assign(body, drawStep(this.#world, this.#mix, behaviour))
    // The limit must also hold while the flag is added or removed.
    if (this.token === 'single' && this.#world.happens(150)) delete body['single-instance']
    return body
  }

  #nextKill(): ClientRequest | undefined {
    const { instances, checks } = this.#world
    const victim = this.#world.pick([...instances.values()].filter(({ program }) => program.token === this.token))
    const life = checks.tokens.find(this.token)
    if (victim === undefined || life === undefined) return undefined
    life.isKilled = true
    return { method: 'DELETE', path: `/apps/${victim.definition.id}` }
  }

  /** Begins a split with a new version, or raises the share of the present one. */
  async #nextSplit(present: Keys): Promise<Keys> {
    const split = present['traffic-split'] as { percent: number } | undefined
    const body = split === undefined ? await this.#nextVersion(this.#world.happens(700) ? 'good' : 'broken') : present
    return { ...body, 'traffic-split': { percent: Math.min(100, (split?.percent ?? 0) + 10) } }
  }
}

/** Returns the key of a version's release step, if its token has steps. A `flaky` one fails every second time. */
export function drawStep(world: TokenWorld, { features }: TokenMix, behaviour: Behaviour): Keys {
  if (!features.includes('steps')) return {}
  if (behaviour === 'broken' && world.happens(500)) return { 'release-cmd': 'fail' }
  return { 'release-cmd': world.happens(200) ? 'flaky' : 'succeed' }
}
