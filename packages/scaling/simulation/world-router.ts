/** One router of a simulated service: it queues requests, gives them the slots of a `Machine`, and counts them. */
import type { RouteLimit, RouteWork } from '../src/learner/observation.ts'
import { slotsOfInstance } from '../src/learner/service-learner.ts'
import { SlowStart } from '../src/learner/slow-start.ts'
import { RequestTimes, SLOW_REQUEST_SECONDS, type Timings } from '../src/workers/request-times.ts'
import type { Instance, Job, Machine } from './machine.ts'
import { RouteCounter } from './route-counter.ts'
import type { Application, Route } from './scenario.ts'
import type { Outcome, Visit } from './visit.ts'
import type { Door } from './visitors.ts'
import { chooseNext, Flow, type Ticket } from './waiting-line.ts'

/** A router sorts requests into routes for this time after it has had so many at once. */
const PRESSURE = { requests: 3, seconds: 60 }
/** A client that leaves after another time is not counted as dropped. */
const PATIENCE = { least: 0.5, most: 15 }
/** The requests that have waited for the first instance keep their order for this long. */
const WARMING_SECONDS = 5
/** While the newest go first, a request is patient after this multiple of the time after which clients leave on average. */
const PATIENT = { factor: 2, firstSeconds: 5, weight: 0.125 }
/** The list of sent requests is not tidied for fewer than so many that are over. */
const SENT_SPARE = 64
const NONE = Number.POSITIVE_INFINITY

/** What the leader tells the router. */
export interface Orders {
  readonly slots: number
  readonly slotsEach: number
  readonly routeLimit: RouteLimit | undefined
  readonly isSpread: boolean
  readonly isNewestFirst: boolean
  /** The first window of a `SlowStart`, while there is one. */
  readonly slowStart: number | undefined
  /** True if answered streams count only against `concurrency-level`. */
  readonly freesStreams: boolean
}

export const NO_ORDERS: Orders = {
  slots: NONE,
  slotsEach: NONE,
  routeLimit: undefined,
  isSpread: false,
  isNewestFirst: false,
  slowStart: undefined,
  freesStreams: false,
}

/** What the router tells the leader: its requests now, and what has happened since its last report. */
export interface Report {
  readonly traffic: { requestSeconds: number; arrivals: number; answers: number }
  readonly news: { left: number; dropped: number; answers: number; answerSeconds: number }
  readonly routes: readonly RouteWork[]
  readonly timings: Timings | undefined
  readonly inFlight: number
  readonly waiting: number
  readonly streams: number
  /** The requests at each instance that count against its level. */
  readonly atInstances: ReadonlyMap<Instance<Ticket>, number>
}

/** The requests that each route with a rate limit has had in one second, through all routers. */
export type RateCounts = Map<Route, { second: number; count: number }>

type Usage = Pick<Instance<Ticket>, 'inUse' | 'streams'>

export interface RouterSetup {
  readonly concurrencyLevel: number
  readonly takesTurns: boolean
  readonly queueTimeoutSeconds: number
  /** True if instances close the connection of a client that has left, as Node does. The work goes on without a slot. */
  readonly freesSlots: boolean
  readonly refusal: Application['refusal']
  readonly refusalSeconds: number
}

export class WorldRouter implements Door {
  orders: Orders = NO_ORDERS
  waiting = 0
  inFlight = 0
  /** The streams in flight that have sent their first event. */
  streams = 0
  now = 0
  /** The figures since the last report, for the policy and for the order of the queue. */
  traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
  news = { left: 0, dropped: 0, answers: 0, answerSeconds: 0 }
  readonly counters: RouteCounter[] = []
  readonly #setup: RouterSetup
  readonly #machine: Machine<Ticket>
  readonly #flows: Flow[] = []
  readonly #times = new RequestTimes()
  readonly id: number
  readonly #rates: RateCounts
  /** This router's part of the counts of each instance. */
  readonly #usages = new Map<Instance<Ticket>, Usage>()
  /** The requests in flight, in the order of their sending. Those that are over are dropped now and then. */
  #sent: Ticket[] = []
  /** The refused requests that are still in flight, oldest first. */
  readonly #refused: Ticket[] = []
  #pressedAt: number = -NONE
  /** When requests last waited for the first instance. */
  #coldAt: number = -NONE
  #leaveSeconds: number | undefined
  #slowStart: SlowStart | undefined

  constructor(machine: Machine<Ticket>, setup: RouterSetup, id = 0, rates: RateCounts = new Map()) {
    this.id = id
    this.#rates = rates
    this.#machine = machine
    this.#setup = setup
  }

  get #patientUntil(): number {
    const seconds = PATIENT.factor * (this.#leaveSeconds ?? PATIENT.firstSeconds)
    return this.orders.isNewestFirst ? this.now - seconds : -NONE
  }

  report(): Report {
    const { traffic, news, inFlight, waiting, streams } = this
    const atInstances = new Map<Instance<Ticket>, number>()
    for (const instance of this.#machine.instances) atInstances.set(instance, this.#countedAt(this.#usageOf(instance)))
    this.traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
    this.news = { left: 0, dropped: 0, answers: 0, answerSeconds: 0 }
    return {
      traffic,
      news,
      routes: this.counters.map(counter => counter.take()),
      timings: this.#times.take(this.now),
      inFlight,
      waiting,
      streams,
      atInstances,
    }
  }

  /** Loses all requests. Their slots are free at once, but only streams stop at their instances. */
  fail(): void {
    for (const flow of this.#flows)
      for (let ticket = flow.next(false); ticket !== undefined; ticket = flow.next(false)) {
        this.#dequeue(ticket)
        respond(ticket.visit, 'lost')
      }
    for (const ticket of this.#sent.filter(({ state }) => state === 'sent')) {
      if (ticket.visit.route.form === 'stream') this.#machine.cancel(ticket.instance!, ticket)
      this.#release(ticket)
      respond(ticket.visit, 'lost')
    }
  }

  /** Makes the router sort requests into routes for a while. */
  press(): void {
    this.#pressedAt = this.now
  }

  obey(orders: Orders): void {
    const { slowStart } = orders
    if (slowStart !== this.orders.slowStart)
      this.#slowStart = slowStart === undefined ? undefined : new SlowStart(slowStart)
    this.orders = orders
  }

  arrive(visit: Visit): Ticket {
    const flow = this.#flowOf(visit.route)
    const isCold = !this.#machine.instances.some(({ state }) => state === 'ready')
    if (
      isCold ||
      this.#slowStart !== undefined ||
      this.waiting + this.inFlight + 1 >= PRESSURE.requests ||
      Math.min(this.orders.slots, this.orders.slotsEach) < NONE
    )
      this.#pressedAt = this.now
    const counter = this.now < this.#pressedAt + PRESSURE.seconds ? flow.counter : undefined
    const ticket: Ticket = {
      visit,
      routerId: this.id,
      flow,
      counter,
      state: 'waiting',
      instance: undefined,
      grantedAt: 0,
      timed: undefined,
      crowd: 0,
      refusedBeside: 0,
      hasBody: false,
      isPatient: false,
    }
    flow.push(ticket)
    this.waiting += 1
    this.traffic.arrivals += 1
    if (counter === undefined) return ticket
    counter.waiting += 1
    counter.counts.arrivals += 1
    return ticket
  }

  leave(ticket: Ticket): void {
    const { visit, counter, state } = ticket
    const waited = this.now - ticket.grantedAt
    visit.isAwaited = false
    this.news.left += 1
    const [borne, usual = borne] = [this.now - visit.sentAt, this.#leaveSeconds]
    this.#leaveSeconds = usual + PATIENT.weight * (borne - usual)
    if (state === 'waiting') {
      if (counter !== undefined) counter.counts.left += 1
      this.#dequeue(ticket)
      return
    }
    this.news.dropped += 1
    const isDropped = waited >= PATIENCE.least && waited <= PATIENCE.most && visit.route.form !== 'download'
    if (counter !== undefined) counter.counts[isDropped && !ticket.isPatient ? 'dropped' : 'left'] += 1
    if (visit.route.form === 'stream') this.#machine.cancel(ticket.instance!, ticket)
    if (ticket.timed !== undefined) ticket.timed.isLost = true
    if (this.#setup.freesSlots || visit.route.form === 'stream') this.#release(ticket)
  }

  /** A stream answers its client as soon as it has a worker. */
  begin({ request: ticket }: Job<Ticket>): void {
    if (ticket.visit.route.form !== 'stream' || ticket.state !== 'sent') return
    this.#answer(ticket, true)
    ticket.hasBody = true
    this.streams += 1
    ticket.instance!.streams += 1
    this.#usageOf(ticket.instance!).streams += 1
    if (ticket.isPatient) ticket.flow.patient -= 1
    ticket.isPatient = false
    if (ticket.counter !== undefined) ticket.counter.streams += 1
  }

  end({ request: ticket }: Job<Ticket>, isAnswered: boolean): void {
    if (ticket.state !== 'sent') return
    if (!ticket.hasBody) this.#answer(ticket, isAnswered)
    this.#release(ticket)
  }

  /**
   * Fills the free slots of the oldest instances first. To spread requests, it does so in layers of one request each.
   * Returns how many requests it has sent.
   */
  assign(countMax: number = NONE): number {
    this.#takeRefusals()
    if (this.#setup.queueTimeoutSeconds < NONE) this.#timeOut()
    const { waiting } = this
    if (waiting > 0) this.#assignDownTo(Math.max(0, waiting - countMax))
    return waiting - this.waiting
  }

  /** Sends requests until only so many wait. */
  #assignDownTo(rest: number): void {
    const serving = this.#machine.instances.filter(({ state, isDraining }) => state === 'ready' && !isDraining)
    if (serving.length === 0) this.#coldAt = this.now
    const most = Math.min(this.#setup.concurrencyLevel, this.orders.slotsEach)
    const top = slotsOfInstance(this.orders.slots, 0, Math.max(1, serving.length), most)
    let first = top
    if (this.orders.isSpread) for (const instance of serving) first = Math.min(first, this.#countedAt(instance) + 1)
    for (let layer = first; layer <= top && this.waiting > rest; layer++) if (!this.#fill(serving, layer, rest)) return
    if (this.waiting > rest) this.#pressedAt = this.now
  }

  /** Gives each instance at most so many requests. Returns false if a limit holds back all that wait. */
  #fill(serving: readonly Instance<Ticket>[], most: number, rest: number): boolean {
    for (let index = 0; index < serving.length && this.waiting > rest; index++) {
      const instance = serving[index]!
      const slots = slotsOfInstance(this.orders.slots, index, serving.length, most)
      while (this.waiting > rest && this.#hasRoom(instance, slots)) {
        const ticket = this.#next()
        if (ticket === undefined) return false
        this.#send(ticket, instance)
      }
    }
    return true
  }

  #hasRoom(instance: Instance<Ticket>, slots: number): boolean {
    return this.#countedAt(instance) < slots && instance.inUse < this.#setup.concurrencyLevel
  }

  /** Returns the requests of an instance that count against its level. */
  #countedAt({ inUse, streams }: Usage): number {
    return inUse - (this.orders.freesStreams ? streams : 0)
  }

  #usageOf(instance: Instance<Ticket>): Usage {
    let usage = this.#usages.get(instance)
    if (usage === undefined) {
      usage = { inUse: 0, streams: 0 }
      this.#usages.set(instance, usage)
    }
    return usage
  }

  count(seconds: number): void {
    this.traffic.requestSeconds += (this.inFlight + this.waiting) * seconds
    for (const counter of this.counters) counter.counts.inFlightSeconds += counter.inFlight * seconds
  }

  #next(): Ticket | undefined {
    if (this.inFlight - this.streams >= Math.floor(this.#slowStart?.limitAt(this.now) ?? NONE)) return undefined
    const { routeLimit, isNewestFirst } = this.orders
    const flows = routeLimit === undefined ? this.#flows : this.#flowsWithin(routeLimit)
    return chooseNext(flows, {
      takesTurns: this.#setup.takesTurns,
      isNewestFirst,
      coldUntil: this.now < this.#coldAt + WARMING_SECONDS ? this.#coldAt : -NONE,
      patientUntil: this.#patientUntil,
    })
  }

  /** Returns the flows that the limit lets send. */
  #flowsWithin({ routes, inFlight }: RouteLimit): readonly Flow[] {
    let sum = 0
    for (const counter of this.counters) if (routes.includes(counter.route)) sum += counter.inFlight
    return sum >= inFlight ? this.#flows.filter(({ route }) => !routes.includes(route.path)) : this.#flows
  }

  #send(ticket: Ticket, instance: Instance<Ticket>): void {
    const { visit, counter, flow } = ticket
    ticket.state = 'sent'
    ticket.grantedAt = this.now
    if (this.#setup.takesTurns) ticket.timed = this.#times.begin(String(instance.id), counter?.route ?? '', this.now)
    ticket.instance = instance
    ticket.crowd = this.#usageOf(instance).inUse++
    instance.inUse += 1
    this.waiting -= 1
    this.inFlight += 1
    if (this.#sent.length > 2 * this.inFlight + SENT_SPARE)
      this.#sent = this.#sent.filter(({ state }) => state === 'sent')
    this.#sent.push(ticket)
    ticket.isPatient = visit.sentAt <= this.#patientUntil
    flow.inFlight += 1
    flow.turns += 1
    this.#slowStart?.noteSend(this.now)
    if (ticket.isPatient) flow.patient += 1
    if (counter !== undefined) {
      counter.waiting -= 1
      counter.inFlight += 1
      counter.counts.sends += 1
    }
    if (this.#isRefused(visit.route, instance)) this.#refused.push(ticket)
    else this.#machine.send(instance, ticket, visit.route, visit.size)
    this.#takeRefusals()
  }

  #takeRefusals(): void {
    while (this.#refused.length > 0 && this.#refused[0]!.grantedAt + this.#setup.refusalSeconds <= this.now) {
      const ticket = this.#refused.shift()!
      if (ticket.state === 'sent') this.#refuse(ticket)
    }
  }

  #isRefused(route: Route, { jobs }: Instance<Ticket>): boolean {
    if (jobs.length >= (this.#setup.refusal?.beyond ?? NONE)) return true
    if (route.perSecondMax === undefined) return false
    const [second, last] = [Math.floor(this.now), this.#rates.get(route)]
    const count = last?.second === second ? last.count + 1 : 1
    this.#rates.set(route, { second, count })
    return count > route.perSecondMax
  }

  #refuse(ticket: Ticket): void {
    const { counter, crowd, refusedBeside, visit } = ticket
    const later = this.#sent
      .slice(this.#sent.lastIndexOf(ticket) + 1)
      .filter(({ state, instance }) => state === 'sent' && instance === ticket.instance)
    for (const other of later) other.refusedBeside += 1
    this.#pressedAt = this.now
    if (counter !== undefined) {
      counter.counts.refusals += 1
      counter.counts.crowdAtRefusals += crowd - refusedBeside
      counter.counts.refusedBeside += refusedBeside
    }
    respond(visit, 'bad')
    this.#release(ticket)
  }

  #answer({ visit, counter, grantedAt, timed }: Ticket, isAnswered: boolean): void {
    respond(visit, isAnswered ? 'good' : 'bad')
    if (!isAnswered || visit.isFailing) return
    if (timed !== undefined) [timed.judged, timed.isLost] = [this.now, false]
    if (timed !== undefined && this.now - grantedAt >= SLOW_REQUEST_SECONDS) timed.route = visit.route.path
    this.news.answers += 1
    this.news.answerSeconds += this.now - grantedAt
    counter?.answer(this.now - grantedAt)
    this.#slowStart?.noteAnswer(visit.route.path, this.now - grantedAt, this.now)
  }

  #timeOut(): void {
    for (const flow of this.#flows)
      for (let oldest = flow.next(false); oldest !== undefined; oldest = flow.next(false)) {
        if (this.now < oldest.visit.sentAt + this.#setup.queueTimeoutSeconds) break
        this.#dequeue(oldest)
        respond(oldest.visit, 'bad')
      }
  }

  #dequeue(ticket: Ticket): void {
    this.waiting -= 1
    if (ticket.counter !== undefined) ticket.counter.waiting -= 1
    this.#close(ticket)
  }

  #release(ticket: Ticket): void {
    const instance = ticket.instance!
    if (ticket.timed !== undefined && this.#times.end(ticket.timed, this.now)) this.#pressedAt = this.now
    this.inFlight -= 1
    const usage = this.#usageOf(instance)
    instance.inUse -= 1
    usage.inUse -= 1
    if (ticket.hasBody) {
      this.streams -= 1
      instance.streams -= 1
      usage.streams -= 1
    }
    ticket.flow.inFlight -= 1
    if (ticket.isPatient) ticket.flow.patient -= 1
    if (ticket.counter !== undefined) ticket.counter.inFlight -= 1
    if (ticket.counter !== undefined && ticket.hasBody) ticket.counter.streams -= 1
    this.#close(ticket)
  }

  #close(ticket: Ticket): void {
    ticket.state = 'over'
    this.traffic.answers += 1
  }

  #flowOf(route: Route): Flow {
    const known = this.#flows.find(flow => flow.route === route)
    if (known !== undefined) return known
    const counter = this.counters.find(one => one.route === route.path) ?? new RouteCounter(route.path)
    if (!this.counters.includes(counter)) this.counters.push(counter)
    this.#flows.push(new Flow(route, counter))
    return this.#flows.at(-1)!
  }
}

function respond(visit: Visit, outcome: Outcome): void {
  if (!visit.isAwaited) return
  visit.isAwaited = false
  visit.onAnswer(outcome)
}
