import { countOf, withoutTerminalCodes } from '@waiter/base'
import type {
  EventKind,
  ExplainedColdStart,
  ExplainedEvent,
  ExplainedFailedPlace,
  Occurrence,
  StatusRow,
} from '@waiter/status'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { findDestination } from '../lookup/find.ts'
import { renderAge } from '../output/format.ts'
import { describeCallsOf, listWaits } from './call-lines.ts'
import { describeCertificate } from './certificates.ts'
import { describeScheduleEntry } from './schedules.ts'
import { ask, type ShownExplanation } from './status-api.ts'
import { askSuggestions, renderSuggestions } from './suggestions.ts'
import { renderMs, renderTime, widthOf, wrap, wrapCommand } from './text.ts'

const LABEL_WIDTH = 11
const HAPPENINGS: Readonly<Record<EventKind, string>> = {
  'service-started': 'started',
  'service-stopped': 'stopped',
  'instance-started': 'started',
  'instance-healthy': 'became healthy',
  'instance-unhealthy': 'became unhealthy',
  'instance-stays': 'stayed',
  'instance-stopped': 'stopped',
  'instance-failed': 'failed',
  'standby-began': 'went on standby',
  'standby-ended': 'left standby',
  'took-over': 'took over',
  withdrawn: 'was withdrawn',
}
/** Identical events of several instances are shown on one line if they occur within this time. */
const TOGETHER_MS = 2_000

/** `waiter explain`: shows why a token or a service is in its current state. */
export async function explain(
  context: CommandContext,
  name: string,
  options: FormatOptions & { readonly entries: number },
): Promise<number> {
  const { io } = context
  const format = formatOf(options)
  const { api } = await findDestination(context, name, false)
  const explanation = await ask(api, 'GET /explain', { name })
  for (const warning of explanation.warnings) io.err(`waiter: ${warning}`)
  const suggestions = await askSuggestions(context, api, name)
  if (format !== 'text') await print(io, { ...explanation, suggestions }, format)
  else {
    const lists = renderLists(io, explanation, options.entries)
    io.out([...renderSummary(io, explanation), ...renderSuggestions(context, suggestions), ...lists].join('\n'))
    // Piped output keeps its lines, but its median would hide a queue from somebody who reads it.
    const delay = describeDelay(explanation.status)
    if (io.columns === undefined && delay !== null && explanation.status['waiting-requests'] > 0)
      io.err(`waiter: ${delay}`)
  }
  return EXIT.ok
}

function renderSummary(
  io: Io,
  { status, deployment, advice, output, findings = [], level, rule, order }: ShownExplanation,
): readonly string[] {
  const { since, requests, 'median-latency-ms': medianMs, 'last-request': last } = status
  const nowMs = Date.now()
  const median =
    medianMs === null ? '' : `, median ${renderMs(medianMs)}${io.columns === undefined ? '' : ' at the instance'}`
  const outcome = deployment?.state === 'probation' ? 'serving, on probation' : deployment?.state
  const instead = deployment?.instead ? `; requests go to version ${deployment.instead}` : ''
  const age = since === null ? '' : ` since ${renderTime(since, nowMs)} (${renderAge(since, nowMs)})`
  // A terminal shows the word of `waiter status`. Programs keep the label that they know.
  const fix = io.columns === undefined ? 'Advice' : 'Fix'
  const fields: (readonly [string, string | null])[] = [
    [status.kind === 'token' ? 'Token' : 'Service', status.name],
    ['URL', status.url],
    ...(status.certificates ?? []).map(
      (one, index) => [index === 0 ? 'HTTPS' : '', describeCertificate(one, nowMs)] as const,
    ),
    ['State', `${status.state}${age}${status.degraded ? ' but degraded' : ''}`],
    ['Reason', status.reason],
    [fix, advice],
    ['Run', status.command ?? null],
    ...[...findings.slice(1), ...listWaits(status)].flatMap(({ reason, remedy, command }) => [
      ['Also', reason] as const,
      [fix, remedy] as const,
      ['Run', command] as const,
    ]),
    ...output.map((line, index) => [index === 0 ? 'Output' : '', withoutTerminalCodes(line)] as const),
    ['Version', `${status['wanted-version'] ?? '-'}${outcome ? ` (${outcome})` : ''}${instead}`],
    ...(status.schedule ?? []).map(
      (one, index) => [index === 0 ? 'Schedule' : '', describeScheduleEntry(one, nowMs)] as const,
    ),
    ['Delay', io.columns === undefined ? null : describeDelay(status)],
    ['Instances', `${status.instances} healthy, ${status['wanted-instances']} wanted`],
    ['Level', io.columns === undefined ? null : (level?.reason ?? null)],
    ['Auto-tune', io.columns === undefined || rule === undefined ? null : `${rule.reason} (rule ${rule.name})`],
    ['Queue', io.columns === undefined ? null : (order?.reason ?? null)],
    ['Standby', status.standby === undefined ? null : describeStandby(status.standby, nowMs)],
    [
      'Requests',
      `${status['running-requests']} running, ${status['waiting-requests']} waiting${last ? `; the last came ${renderAge(last, nowMs)}` : ''}`,
    ],
    ['', requests ? `${requests} in the last minute, ${countOf(status.errors ?? 0, 'error')}${median}` : null],
    ...describeCallsOf(status),
  ]
  return fields.flatMap(([label, text]) =>
    text === null ? [] : (label === 'Run' ? wrapCommand : wrap)(label.padEnd(LABEL_WIDTH), text, widthOf(io)),
  )
}

function describeDelay({ 'median-delay-ms': medianMs, 'p99-delay-ms': p99Ms }: StatusRow): string | null {
  if (medianMs === undefined || p99Ms === undefined) return null
  return `visitors waited ${renderMs(medianMs)} (median) to ${renderMs(p99Ms)} (p99) in the last minute, including the queue and cold starts`
}

function describeStandby({ since, place, mem, cpus }: NonNullable<StatusRow['standby']>, nowMs: number): string {
  const cpu = cpus === null ? '' : ` and ${Math.round(cpus * 100)} % of a core`
  return `${mem} MiB${cpu} on ${place}, since ${renderTime(since, nowMs)}`
}

function renderLists(
  io: Io,
  { decisions, events, status, ...rest }: ShownExplanation,
  count: number,
): readonly string[] {
  const isMixed = events.some(({ version }) => version !== status['wanted-version'])
  const of = ({ version }: Occurrence): string => (isMixed ? ` of version ${version}` : '')
  const list = <Entry extends Occurrence>(
    title: string,
    entries: readonly Entry[],
    describe: (entry: Entry) => string,
  ): readonly string[] => [
    '',
    io.style('bold', entries.length > count ? `${title} (the latest ${count} of ${entries.length})` : title),
    ...(entries.length === 0 ? ['  None are recorded.'] : []),
    ...entries
      .slice(0, count)
      .flatMap(entry => wrap(`  ${renderTime(entry.time, Date.now())}  `, describe(entry), widthOf(io))),
  ]
  const places = rest['failed-places'] ?? []
  return [
    ...(places.length === 0 ? [] : list('Where starts fail', places, one => describeFailedPlace(one, of(one)))),
    ...list(
      'Scaling decisions',
      decisions,
      one => `From ${one.from} to ${countOf(one.to, 'instance')}${of(one)}. ${one.reason}`,
    ),
    ...list(
      'Starts and stops',
      groupEvents(events),
      one => `${subjectOf(one, of(one))} ${HAPPENINGS[one.kind] ?? one.kind}. ${one.cause}`,
    ),
    ...list('Cold starts', rest['cold-starts'], describeColdStart),
  ]
}

type EventGroup = ExplainedEvent & { count: number }

function groupEvents(events: readonly ExplainedEvent[]): readonly EventGroup[] {
  const groups: EventGroup[] = []
  for (const event of events) {
    const last = groups.at(-1)
    const isSame = last?.kind === event.kind && last.cause === event.cause && last['service-id'] === event['service-id']
    if (isSame && Date.parse(last.time) - Date.parse(event.time) <= TOGETHER_MS) last.count += 1
    else groups.push({ ...event, count: 1 })
  }
  return groups
}

function subjectOf({ count, version, 'instance-id': id, 'service-id': serviceId }: EventGroup, of: string): string {
  if (id === null) return `Version ${version}`
  return (count > 1 ? `${count} instances` : `Instance ${id.replace(`${serviceId}.`, '')}`) + of
}

function describeFailedPlace({ place, failures, avoided, reason }: ExplainedFailedPlace, of: string): string {
  return `${countOf(failures, 'start')}${of} failed on ${place}${avoided ? ', which is now used last' : ''}. ${reason}`
}

function describeColdStart({ phases, 'total-ms': totalMs }: ExplainedColdStart): string {
  return `${renderMs(totalMs)}: ${phases.map(({ phase, ms }) => `${phase} ${renderMs(ms)}`).join(', ')}`
}
