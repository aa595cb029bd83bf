/** Keeps the history of each route that has lately had requests. */
import type { Routes } from './facts.ts'
import { keyOf, type Trouble } from './handover.ts'
import type { Observation, RouteWork } from './observation.ts'
import { RouteHistory } from './route-history.ts'
import { NONE } from './tuning.ts'

/** The limit on the routes that are remembered, and the time for which an idle one is. */
export const REMEMBERED_ROUTES_MAX = 128
const IDLE_SECONDS_MAX = 300

const NO_REQUESTS = { inFlight: 0, streams: 0, waiting: 0, inFlightSeconds: 0, arrivals: 0 }
const NO_ANSWERS = { answers: 0, logSeconds: 0, quickestSeconds: NONE, dropped: 0, left: 0 }
const NO_INSTANTS = { instants: 0, instantLogSeconds: 0, quickestOtherSeconds: NONE }
const NO_SENDS = { sends: 0, refusals: 0, crowdAtRefusals: 0, refusedBeside: 0 }
const IDLE: RouteWork = { route: '', ...NO_REQUESTS, ...NO_ANSWERS, ...NO_INSTANTS, ...NO_SENDS }

export class RouteTable {
  all: Routes = []
  readonly #known = new Map<string, RouteHistory>()

  clear(): void {
    this.#known.clear()
    this.all = []
  }

  /**
   * @param steered the routes whose limit keeps a short queue on purpose
   * @param inherited what an earlier learner knew about routes that may appear now
   */
  observe({ routes, seconds }: Observation, steered: Routes, inherited: Trouble | undefined): void {
    const [known, news] = [this.#known, new Map(routes.map(work => [work.route, work]))]
    for (const work of routes) if (!known.has(work.route)) known.set(work.route, openHistory(work, inherited))
    const idleSecondsMax = known.size > REMEMBERED_ROUTES_MAX ? 0 : IDLE_SECONDS_MAX
    for (const [route, history] of known) {
      history.observe(news.get(route) ?? { ...IDLE, route }, seconds, steered.includes(history))
      if (history.idleSeconds > idleSecondsMax) known.delete(route)
    }
    this.all = [...known.values()]
  }
}

function openHistory(work: RouteWork, inherited: Trouble | undefined): RouteHistory {
  const history = new RouteHistory(work)
  const usual = inherited?.routes.find(({ key }) => key === keyOf(work.route))
  if (usual !== undefined) history.recall(usual)
  return history
}
