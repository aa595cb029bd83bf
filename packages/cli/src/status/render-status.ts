import type { StatusState } from '@waiter/services/status'
import type { Io, Style } from '../io.ts'
import { renderAge } from '../output/format.ts'
import { describeCertificate } from './certificates.ts'
import { describeScheduleEntry } from './schedules.ts'
import type { Overview, ShownRow } from './status-api.ts'
import { clip, clipMiddle, renderMs, renderTime, widthOf, wrap } from './text.ts'

const HEAD = ['STATE', 'VERSION', 'INST', 'RUN', 'WAIT', 'P50', 'ERR', 'LAST']
const GAP = '  '
const STYLES: Readonly<Record<StatusState, Style>> = {
  failing: 'red',
  starting: 'yellow',
  running: 'green',
  idle: 'dim',
}
/** The most lines for the explanation of a service that needs attention. Other services get one line. */
const TROUBLE_LINES_MAX = 3
/** The share of the terminal's width that one version name may take. */
const VERSION_SHARE = 0.1

export interface Screen extends Pick<Io, 'columns' | 'style'> {
  readonly nowMs: number
  readonly linesMax: number
}

/** Renders one line of figures per service, followed by its URL and the reason for its state. */
export function renderStatus({ services, total }: Overview, screen: Screen): readonly string[] {
  const width = widthOf(screen)
  const cells = services.map(row => cellsOf(row, Math.floor(width * VERSION_SHARE), screen.nowMs))
  const widths = HEAD.map((head, index) => cells.reduce((most, row) => Math.max(most, row[index]!.length), head.length))
  const room = widths.reduce((left, one) => left - one - GAP.length, width)
  const nameWidth = services.reduce(
    (most, { name }) => (name.length > room ? most : Math.max(most, name.length)),
    'NAME'.length,
  )
  const lineOf = (name: string, row: readonly string[]): string =>
    clip([name.padEnd(nameWidth), ...row.map((cell, index) => cell.padEnd(widths[index]!))].join(GAP).trimEnd(), width)
  const lines = [screen.style('bold', lineOf('NAME', HEAD))]
  let shown = 0
  for (const row of services) {
    // A service name that is too long for its column gets a line of its own instead of being truncated, so that users
    // can copy it.
    const isLong = row.name.length > nameWidth
    const line = lineOf(isLong ? '' : row.name, cells[shown]!)
    const figures =
      line.slice(0, nameWidth) + line.slice(nameWidth).replace(row.state, screen.style(STYLES[row.state], row.state))
    const details = detailsOf(row, width, screen.nowMs).map(text =>
      screen.style(row['needs-attention'] ? 'yellow' : 'dim', text),
    )
    const certificates = (row.certificates ?? []).flatMap(one => {
      const [lead, style] = one.error === null ? ([GAP, 'dim'] as const) : ([`${GAP}! `, 'yellow'] as const)
      return wrap(lead, describeCertificate(one, screen.nowMs), width).map(text => screen.style(style, text))
    })
    const schedule = (row.schedule ?? [])
      .flatMap(one => wrap(GAP, describeScheduleEntry(one, screen.nowMs), width))
      .map(text => screen.style('dim', text))
    const block = [...(isLong ? wrap('', row.name, width) : []), figures, ...details, ...certificates, ...schedule]
    if (lines.length + block.length >= screen.linesMax) break
    lines.push(...block)
    shown += 1
  }
  return shown < total ? [...lines, `… and ${total - shown} more`] : lines
}

function cellsOf(row: ShownRow, versionWidth: number, nowMs: number): readonly string[] {
  const {
    'serving-version': serving,
    'wanted-version': wanted,
    'median-latency-ms': medianMs,
    'last-request': last,
  } = row
  const versions = serving === null || serving === wanted ? [wanted] : [serving, wanted]
  return [
    row.state,
    versions.map(version => clipMiddle(version ?? '-', (versionWidth * 2) / versions.length)).join('→'),
    `${row.instances}/${row['wanted-instances']}`,
    String(row['running-requests']),
    String(row['waiting-requests']),
    medianMs === null ? '-' : renderMs(medianMs).replace(' ', ''),
    String(row.errors ?? '-'),
    // The router's clock may be ahead of this machine's, so treat a request time in the future as an age of zero.
    last === null ? '-' : renderAge(last, Math.max(nowMs, Date.parse(last))).replaceAll(/ ago| /g, ''),
  ]
}

function detailsOf(row: ShownRow, width: number, nowMs: number): readonly string[] {
  const { url, state, since } = row
  const reason = state === 'failing' && since !== null ? `Since ${renderTime(since, nowMs)}: ${row.reason}` : row.reason
  const address = url === null ? [] : [clip(GAP + url, width)]
  if (row['needs-attention']) {
    const lines = wrap(`${GAP}! `, reason, width)
    const rest = lines.splice(TROUBLE_LINES_MAX).map(line => line.trim())
    return [...address, ...lines.slice(0, -1), clip([lines.at(-1), ...rest].join(' '), width)]
  }
  const both = [...address, GAP + reason]
  return (both.join('').length <= width ? [both.join('')] : both).map(line => clip(line, width))
}
