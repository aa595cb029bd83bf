/** The simulator has one router with exact figures. Here, several routers report late, and a cold instance answers late. */
import { createPrng } from '@waiter/base'
import t from 'tap'
import { Refusals } from '../src/learner/refusals.ts'
import { seenOf, workOf } from './observations.ts'

const REQUESTS_PER_MS = 0.05
const BACKLOG = 36
const REFUSAL_MS = 5
const noNews = () => ({
  inFlightSeconds: 0,
  answers: 0,
  sends: 0,
  refusals: 0,
  crowdAtRefusals: 0,
  refusedBeside: 0,
})

/** Sends five times the load that one instance accepts, and returns the level and the time at which it was found. */
function findLevel({ routers = 1, accepts = 2, coldMs = 0, seed = 1 }) {
  const [random, refusals] = [createPrng(seed), new Refusals()]
  const reports = Array.from({ length: routers }, () => ({ news: noNews(), load: 0, atMs: 0 }))
  let open: { router: number; sentMs: number; endMs: number; isRefused: boolean; crowd: number; beside: number }[] = []
  let [waiting, turn, reported] = [BACKLOG, 0, noNews()]
  const openAt = (router: number) => open.filter(one => one.router === router)
  const send = (router: number, ms: number) => {
    const [isRefused, crowd] = [open.filter(one => !one.isRefused).length >= accepts, openAt(router).length]
    const endMs = Math.max(ms, coldMs) + (isRefused ? REFUSAL_MS : accepts * (50 + random.below(100)))
    open.push({ router, sentMs: ms, endMs, isRefused, crowd, beside: 0 })
    reports[router]!.news.sends += 1
  }
  const end = (request: (typeof open)[number], ms: number) => {
    const [{ news }, own] = [reports[request.router]!, openAt(request.router)]
    open = open.filter(one => one !== request)
    news[request.isRefused ? 'refusals' : 'answers'] += 1
    if (request.isRefused) news.crowdAtRefusals += request.crowd
    if (!request.isRefused || ms - request.sentMs >= 500) return
    const later = own.slice(own.indexOf(request) + 1)
    for (const one of later) one.beside += 1
    news.crowdAtRefusals -= request.beside
    news.refusedBeside += request.beside
  }
  const report = (router: number, ms: number) => {
    const [last, load] = [reports[router]!, openAt(router).length]
    last.news.inFlightSeconds += load / 1_000
    const isSteady = waiting === 0 && load >= last.load / 2 && load <= 1.25 * last.load + 2
    if (ms < last.atMs + (isSteady ? 200 : 50)) return
    for (const key of Object.keys(reported) as (keyof typeof reported)[]) reported[key] += last.news[key]
    reports[router] = { news: noNews(), load, atMs: ms }
  }
  for (let ms = 1; ms <= 40_000; ms++) {
    const slots = refusals.check?.slots ?? 250
    for (const request of open.filter(one => one.endMs <= ms)) end(request, ms)
    if (random.next() < REQUESTS_PER_MS) waiting += 1
    for (; waiting > 0 && open.length < slots; waiting--) send(turn++ % routers, ms)
    for (let router = 0; router < routers; router++) report(router, ms)
    if (ms % 100 !== 0) continue
    const fullest = reports.reduce((sum, { load }) => sum + load, 0)
    const seen = seenOf({ routes: [workOf({ ...reported, inFlight: fullest })], seconds: 0.1, fullest, waiting })
    const level = refusals.observe(seen, slots, ms / 1_000)
    if (level !== undefined) return { level, seconds: ms / 1_000 }
    reported = noNews()
  }
  return { level: 0, seconds: 40 }
}

for (const routers of [1, 2, 3])
  for (const coldMs of [0, 400, 1_500])
    t.test(`H12 a level is found behind ${routers} routers, after a silence of ${coldMs} ms`, async t => {
      for (const accepts of [2, 4, 20]) {
        const runs = [1, 2, 3, 4].map(seed => findLevel({ routers, accepts, coldMs, seed }))
        // Behind several routers, a backlog can give a level that is too low. That costs instances, but no requests.
        const [least, secondsMax] = [accepts / 2 ** (routers - 1), accepts < 20 ? 15 : 40]
        const isGood = runs.every(({ level, seconds }) => level >= least && level <= accepts && seconds < secondsMax)
        t.ok(isGood, `${accepts} accepted: ${runs.map(({ level, seconds }) => `${level} at ${seconds} s`).join(', ')}`)
      }
    })
