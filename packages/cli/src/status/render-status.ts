import { printableLine } from '@waiter/base'
import type { StatusState } from '@waiter/status'
import type { Io, Style } from '../io.ts'
import { renderAge } from '../output/format.ts'
import { describeCallsOf, listWaits } from './call-lines.ts'
import { describeCertificate } from './certificates.ts'
import { describeScheduleEntry } from './schedules.ts'
import type { Overview, ShownRow } from './status-api.ts'
import { clip, clipMiddle, renderMs, renderTime, widthOf, wrap, wrapCommand } from './text.ts'
import { renderVersions } from './version-lines.ts'

type ShownState = StatusState | 'degraded'

const HEAD = ['STATE', 'VERSION', 'INST', 'RUN', 'WAIT', 'P50', 'ERR', 'LAST']
/** Only a terminal shows `DELAY`, because programs read the other columns by their position. */
const DELAY_AT = 2
const GAP = '  '
const STYLES: Readonly<Record<ShownState, Style>> = {
  degraded: 'yellow',
  failing: 'red',
  starting: 'yellow',
  running: 'green',
  idle: 'dim',
}
/** The most lines for a reason, and for a remedy. */
const REASON_LINES_MAX = 5
/** The share of the terminal's width that one version name may take. */
const VERSION_SHARE = 0.1

export interface Screen extends Pick<Io, 'columns' | 'style'> {
  readonly nowMs: number
  readonly linesMax: number
}

/** Renders one line of figures per service, followed by its URL and the reason for its state. */
export function renderStatus({ services, total }: Overview, screen: Screen): readonly string[] {
  const width = widthOf(screen)
  const cells = services.map(row => cellsOf(row, Math.floor(width * VERSION_SHARE), screen))
  const heads = withDelay(HEAD, 'DELAY', screen)
  const widths = heads.map((head, index) =>
    cells.reduce((most, row) => Math.max(most, row[index]!.length), head.length),
  )
  const room = widths.reduce((left, one) => left - one - GAP.length, width)
  const nameWidth = services.reduce(
    (most, { name }) => (name.length > room ? most : Math.max(most, name.length)),
    'NAME'.length,
  )
  const lineOf = (name: string, row: readonly string[]): string =>
    clip([name.padEnd(nameWidth), ...row.map((cell, index) => cell.padEnd(widths[index]!))].join(GAP).trimEnd(), width)
  const lines = [screen.style('bold', lineOf('NAME', heads))]
  let shown = 0
  for (const row of services) {
    // A service name that is too long for its column gets a line of its own instead of being truncated, so that users
    // can copy it.
    const isLong = row.name.length > nameWidth
    const line = lineOf(isLong ? '' : row.name, cells[shown]!)
    const state = stateOf(row, screen)
    const figures = line.slice(0, nameWidth) + line.slice(nameWidth).replace(state, screen.style(STYLES[state], state))
    const details = detailsOf(row, width, screen).map(text =>
      screen.style(row['needs-attention'] ? 'yellow' : 'dim', text),
    )
    const certificates = (row.certificates ?? []).flatMap(one => {
      const [lead, style] = one.error === null ? ([GAP, 'dim'] as const) : ([`${GAP}! `, 'yellow'] as const)
      return wrap(lead, describeCertificate(one, screen.nowMs), width).map(text => screen.style(style, text))
    })
    const schedule = (row.schedule ?? [])
      .flatMap(one => wrap(GAP, describeScheduleEntry(one, screen.nowMs), width))
      .map(text => screen.style('dim', text))
    const files = temporaryFilesOf(row, width).map(text => screen.style('yellow', text))
    // Piped output keeps its lines.
    const versions = screen.columns === undefined ? [] : renderVersions(row.versions ?? [], width, screen.nowMs)
    const notes = [...details, ...files, ...certificates, ...schedule, ...callsOf(row, width, screen), ...versions]
    const block = [...(isLong ? wrap('', row.name, width) : []), figures, ...notes]
    if (lines.length + block.length >= screen.linesMax) break
    lines.push(...block)
    shown += 1
  }
  return shown < total ? [...lines, `… and ${total - shown} more`] : lines
}

/** Only a terminal shows `degraded` as a state, because programs that read the column know four values. */
function stateOf(row: ShownRow, { columns }: Screen): ShownState {
  return row.degraded && columns !== undefined ? 'degraded' : row.state
}

function cellsOf(row: ShownRow, versionWidth: number, screen: Screen): readonly string[] {
  const { nowMs } = screen
  const { 'serving-version': serving, 'wanted-version': wanted, 'last-request': last } = row
  const versions = serving === null || serving === wanted ? [wanted] : [serving, wanted]
  const cells = [
    stateOf(row, screen),
    versions.map(version => clipMiddle(version ?? '-', (versionWidth * 2) / versions.length)).join('→'),
    `${row.instances}/${row['wanted-instances']}`,
    String(row['running-requests']),
    String(row['waiting-requests']),
    renderCell(row['median-latency-ms']),
    String(row.errors ?? '-'),
    // The router's clock may be ahead of this machine's, so treat a request time in the future as an age of zero.
    last === null ? '-' : renderAge(last, Math.max(nowMs, Date.parse(last))).replaceAll(/ ago| /g, ''),
  ]
  return withDelay(cells, renderCell(row['p99-delay-ms'] ?? null), screen)
}

function withDelay(cells: readonly string[], delay: string, { columns }: Screen): readonly string[] {
  return columns === undefined ? cells : cells.toSpliced(DELAY_AT, 0, delay)
}

function renderCell(ms: number | null): string {
  return ms === null ? '-' : renderMs(ms).replace(' ', '')
}

/** A token without a command and a version may only hold secrets. Piped output keeps the released text. */
function verdictOf(row: ShownRow, { columns }: Screen): Pick<ShownRow, 'reason' | 'remedy' | 'command'> {
  const lacksCommand = row.cause === 'invalid-token' && row['missing-parameters']?.includes('cmd') === true
  const isUndeployed = lacksCommand && row['wanted-version'] === null
  if (!isUndeployed || columns === undefined) return row
  return {
    reason: 'Nothing is deployed yet.',
    remedy: "Run waiter deploy in the application's folder, or give the token a cmd or an image.",
    command: null,
  }
}

function detailsOf(row: ShownRow, width: number, screen: Screen): readonly string[] {
  const { url } = row
  const { reason: why, remedy, command } = verdictOf(row, screen)
  const reason = leadOf(row, screen) + why
  const address = url === null ? [] : [clip(GAP + url, width)]
  if (!row['needs-attention'] && !row.cause) {
    const both = [...address, GAP + reason]
    return both.join('').length <= width
      ? [printableLine(both.join(''))]
      : [...address, ...wrapAtMost(GAP, reason, width)]
  }
  const indent = row['needs-attention'] ? `${GAP}  ` : GAP
  return [
    ...address,
    ...wrapAtMost(row['needs-attention'] ? `${GAP}! ` : GAP, reason, width),
    ...(remedy ? wrapAtMost(`${indent}Fix: `, remedy, width) : []),
    ...(command ? wrapCommand(`${indent}Run: `, command, width) : []),
  ]
}

function callsOf(row: ShownRow, width: number, { style }: Screen): readonly string[] {
  const calls = describeCallsOf(row).flatMap(([label, text]) => wrap(`${GAP}${label} `, text, width))
  const waits = listWaits(row).flatMap(({ reason }) => wrap(GAP, reason, width))
  return [...calls.map(text => style('dim', text)), ...waits.map(text => style('yellow', text))]
}

function temporaryFilesOf({ 'temporary-files': notice }: ShownRow, width: number): readonly string[] {
  if (notice === undefined) return []
  const command = notice.command === null ? [] : wrapCommand(`${GAP}  Run: `, notice.command, width)
  return [...wrapAtMost(`${GAP}! `, notice.message, width), ...command]
}

function leadOf(row: ShownRow, screen: Screen): string {
  if (row.state === 'failing' && row.since !== null) return `Since ${renderTime(row.since, screen.nowMs)}: `
  return row.degraded && stateOf(row, screen) !== 'degraded' ? 'Degraded: ' : ''
}

function wrapAtMost(lead: string, text: string, width: number): readonly string[] {
  const lines = wrap(lead, text, width)
  const rest = lines.splice(REASON_LINES_MAX).map(line => line.trim())
  return [...lines.slice(0, -1), clip([lines.at(-1), ...rest].join(' '), width)]
}
