import { quoteWord } from '@waiter/base'
import type { RecentTraffic, ServiceCondition, Settings, TokenContext } from './facts.ts'

/** The fewest failed requests per minute that count towards a service's error rate. Fewer are treated as noise. */
const ERRORS_MIN = 3
/** At these error rates, errors are worth a sentence, degrade a service, or make it count as failing. */
const ERROR_SHARE_NOTABLE = 0.01
const ERROR_SHARE_DEGRADED = 0.1
const ERROR_SHARE_FAILING = 0.5

/** One cause of trouble, with its remedy. */
export interface Finding {
  /** A stable word for programs, such as `max-instances`. The manual lists them, and later releases may add some. */
  readonly cause: string
  /** The cause in sentences. */
  readonly reason: string
  /** Says which setting or action removes the cause. Null if waiting is enough. */
  readonly remedy: string | null
  /** A `waiter` command that applies the remedy or shows more, if there is one. */
  readonly command: string | null
}

export interface Trouble extends Finding {
  /** True if a person should look at it. */
  readonly isUrgent: boolean
  /** True if the cause is over, and only its effects still show. */
  readonly hasPassed?: true
  /** The number of requests that it affects. Troubles of equal urgency are ordered by it. */
  readonly weight: number
}

/** The service under examination. */
export interface Patient extends ServiceCondition {
  readonly context: TokenContext | undefined
}

/** Returns true if so many of the requests went wrong that the service is degraded. */
export function areMany(count: number, total: number): boolean {
  return count >= ERRORS_MIN && count >= total * ERROR_SHARE_DEGRADED
}

/** Returns true if errors deserve a finding. One or two do only if they are most of the traffic. */
export function areNotable(count: number, total: number): boolean {
  return count > 0 && count >= total * (count >= ERRORS_MIN ? ERROR_SHARE_NOTABLE : ERROR_SHARE_FAILING)
}

/** Leaves out requests that got no slot, because they say nothing about the instances that are healthy now. */
export function doInstancesFail(recent: RecentTraffic | null): boolean {
  if (recent === null) return false
  const failed = recent.errors - recent.refused
  return failed >= ERRORS_MIN && failed >= (recent.requests - recent.refused) * ERROR_SHARE_FAILING
}

export function sentences(...parts: readonly (string | false | null | undefined)[]): string {
  return parts.filter(Boolean).join(' ')
}

/** Quotes a parameter with its value, such as `max-instances (2)`. */
export function quote({ facts }: Pick<ServiceCondition, 'facts'>, name: keyof Settings): string {
  return `${name} (${facts.settings[name]}${facts.overridden.includes(name) ? ', from an override' : ''})`
}

/** Quotes a time-out of the token with its value, if that is known. */
export function quoteTimeout({ context }: Patient, name: keyof TokenContext['timeouts']): string {
  if (context === undefined) return name
  return `${name} (${context.justRaised?.includes(name) ? 'just raised to ' : ''}${context.timeouts[name]})`
}

/** Renders a command about a token. The name is quoted if a shell would interpret it. */
export function commandOn(verb: string, name: string, rest = ''): string {
  return sentences('waiter', verb, quoteWord(name), rest)
}

export function logsCommand({ context, id }: Pick<Patient, 'context' | 'id'>): string {
  return commandOn('logs', context?.token ?? id, '--since 1h')
}

/** Completes a remedy that changes a parameter. An override hides the token's value, so then the override must change. */
export function changing(
  { context, facts, id }: Patient,
  name: string,
  value: number | string,
  remedy: string,
): Pick<Finding, 'remedy' | 'command'> {
  if (context?.justRaised?.includes(name))
    return { remedy: `Wait a minute: these requests may have begun before ${name} was raised.`, command: null }
  if (facts.overridden.includes(name))
    return {
      remedy: `${remedy} An override hides the token's ${name}: remove it with DELETE /apps/${id}/override, or change it with POST.`,
      command: null,
    }
  return { remedy, command: context?.isUpdatable ? commandOn('update', context.token, `--${name} ${value}`) : null }
}

export function describeHeldStarts({ facts }: ServiceCondition): string | false {
  return facts.waitsForCpu === true && 'Further instances wait for a free core of their host.'
}
