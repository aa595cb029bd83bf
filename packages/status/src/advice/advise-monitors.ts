import {
  checkNoWake,
  compileNoWake,
  isParameterSet,
  type NoWakeRule,
  QUIET_LIMITS,
  type QuietSender,
} from '@waiter/services'
import type { AdviceInput, Change } from './advice-input.ts'
import { listSteps, renderCount, renderSeconds, sumOf } from './steps.ts'

/** A sender is a monitor if so many of its latest gaps are within `JITTER` of one interval. Others hide some requests. */
const REGULAR_GAPS_MIN = 8
const JITTER = 0.15
/** A monitor counts as switched off after this time and three intervals. */
const SILENT_MS_MAX = 900_000
/** Advice needs so much instance time, or so many cold starts, in the steps of the last day that only monitors used. */
const AWAKE_SECS_MIN = 600
const STARTS_MIN = 8
/** The products in a `user-agent`, such as `UptimeRobot` in `Mozilla/5.0 (compatible; UptimeRobot/2.0)`. */
const PRODUCT = /[A-Za-z][\w.-]{2,63}/g
const MONITOR_NAME = /bot|check|monitor|ping|probe|uptime|status|synthetic/i
/** A rule matches any part of a `user-agent`, so its name must be no part of these words of browsers. */
const BROWSER_WORDS =
  'mozilla applewebkit khtml gecko chrome safari firefox version mobile android iphone ipad windows macintosh linux'
/** Only the whole last segment counts, because `/health-insurance` and `/live` are pages for visitors. */
const HEALTH_PATH =
  /\/_*(?:health(?:z|[-_]?check)?|health\/(?:live|ready)|ping|ready|(?:ready|live)z|liveness|readiness)\/?$/i

interface Monitor extends QuietSender {
  readonly intervalMs: number
  readonly rule: NoWakeRule
}

/** Finds senders that call at a fixed interval, and make instances run while nobody else sends requests. */
export function adviseMonitors(input: AdviceInput): Change | undefined {
  if (isMeantToRun(input)) return undefined
  const rules = (input.record['no-wake'] ?? []) as readonly NoWakeRule[]
  const matchRule = compileNoWake(rules)
  const monitors = joinSenders(input.senders)
    .filter(({ method, path, agent }) => matchRule?.({ method, path, get: () => agent }) === undefined)
    .flatMap(sender => judgeSender(sender, input.nowMs) ?? [])
  if (monitors.length === 0) return undefined
  const stepMs = input.day['step-secs'] * 1_000
  const sinceMs = Math.min(...monitors.map(one => one.sinceMs))
  const expected = monitors.reduce((sum, one) => sum + Math.ceil((stepMs / one.intervalMs) * (1 + JITTER)), 0)
  const steps = listSteps(input.day).filter(({ atMs }) => atMs + stepMs > sinceMs)
  // Further instances are not the work of a monitor.
  const alone = steps.filter(({ requests, instances }) => requests <= expected && instances <= 2)
  const [awakeSecs, starts] = [sumOf(alone, 'instance-seconds'), sumOf(alone, 'cold-starts')]
  if (awakeSecs < AWAKE_SECS_MIN && starts < STARTS_MIN) return undefined
  const added = new Map(monitors.map(({ rule }) => [JSON.stringify(rule), rule]))
  const value = [...rules, ...added.values()]
  if (checkNoWake(value, 'no-wake') !== undefined) return undefined
  return {
    kind: 'no-wake',
    summary: `Keep ${added.size > 1 ? 'monitors' : 'a monitor'} from waking the service.`,
    evidence:
      `${monitors.map(describeMonitor).join(' ')} While next to no other request came, instances ran for ` +
      `${renderSeconds(awakeSecs)} in the last day${starts > 1 ? `, and were started ${renderCount(starts)} times` : ''}.`,
    caution:
      'While the service sleeps, Waiter answers such requests itself, with an empty 200. Do not follow this if the ' +
      'sender needs the real answer, or starts work.',
    key: 'no-wake',
    value,
  }
}

function isMeantToRun({ record, description, effective, config }: AdviceInput): boolean {
  const hasMinimum = isParameterSet('min-instances', description, config) && effective['min-instances'] > 0
  return hasMinimum || record['always-on'] === true || effective['idle-timeout-mins'] === 0
}

/** Joins the notes of all routers, because a load balancer spreads one sender's requests. */
function joinSenders(senders: readonly QuietSender[]): readonly QuietSender[] {
  const joined = new Map<string, QuietSender>()
  for (const sender of senders) {
    const key = JSON.stringify([sender.path, sender.agent, sender.method])
    const { sinceMs, timesMs = [] } = joined.get(key) ?? { sinceMs: sender.sinceMs }
    joined.set(key, {
      ...sender,
      sinceMs: Math.min(sinceMs, sender.sinceMs),
      timesMs: [...timesMs, ...sender.timesMs].sort((a, b) => a - b).slice(-QUIET_LIMITS.times),
    })
  }
  return [...joined.keys()].sort().map(key => joined.get(key)!)
}

function judgeSender(sender: QuietSender, nowMs: number): Monitor | undefined {
  const { timesMs } = sender
  const gaps = timesMs.slice(1).map((atMs, before) => atMs - timesMs[before]!)
  const alike = gaps.map(gap => gaps.filter(other => Math.abs(other - gap) <= gap * JITTER))
  const regular = alike.reduce((best, one) => (one.length > best.length ? one : best), [])
  if (regular.length < REGULAR_GAPS_MIN) return undefined
  const intervalMs = regular.reduce((sum, gap) => sum + gap, 0) / regular.length
  const rule = chooseRule(sender)
  const isActive = nowMs - timesMs.at(-1)! <= SILENT_MS_MAX + 3 * intervalMs
  return rule !== undefined && isActive && intervalMs > 0 ? { ...sender, intervalMs, rule } : undefined
}

/**
 * Returns a rule that matches the sender. Without a name that tells it from a browser, only the path of a health check
 * will do, because visitors must not get the fixed answer.
 */
function chooseRule({ path, agent }: QuietSender): NoWakeRule | undefined {
  const products = (agent.match(PRODUCT) ?? []).filter(one => !BROWSER_WORDS.includes(one.toLowerCase()))
  const name = products.find(one => MONITOR_NAME.test(one)) ?? (/^Mozilla/i.test(agent) ? undefined : products[0])
  if (path.includes('*') || (name === undefined && !HEALTH_PATH.test(path))) return undefined
  const rule = name === undefined ? { path } : { path, 'user-agent': name }
  return checkNoWake([rule], 'no-wake') === undefined ? rule : undefined
}

/** Quotes only the rule's texts, which are printable ASCII without spaces. */
function describeMonitor({ method, rule, intervalMs }: Monitor): string {
  const sender = rule['user-agent'] === undefined ? 'A client' : `The user agent ${rule['user-agent']}`
  return `${sender} sends ${method} ${rule.path} every ${renderSeconds(intervalMs / 1_000)}.`
}
