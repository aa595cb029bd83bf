import type { DifferentialResult, Finding } from './run.ts'
import { renderTable } from './table.ts'

/** The run as a page: what differs, how often, and why. */
export function renderReport(result: DifferentialResult): string {
  const { cases, seed, peers, findings, faults, refusals, flawsByProxy, unrouted } = result
  const explained = findings.filter(({ rule }) => rule !== undefined)
  const lines = [
    '# Differential test',
    '',
    `${cases} odd conversations (seed ${seed}) through Waiter and ${peers.join(' and ')}: ${findings.length} differences, ` +
      `${explained.length} of them explained, ${findings.length - explained.length} not; ${faults.length} faults of Waiter. ` +
      `${unrouted} conversations name no service (damage hit that field) and were not compared.`,
    '',
    '## What Waiter refuses',
    '',
    'By the first rule that a conversation breaks, and how many of them the others refused as well.',
    '',
    renderTable(
      ['the client sends', 'cases', ...peers.map(peer => `refused by ${peer}, too`)],
      [...refusals]
        .sort(([, one], [, other]) => other.cases - one.cases)
        .map(([rule, row]) => [rule, String(row.cases), ...peers.map(peer => String(row.byPeer.get(peer) ?? 0))]),
    ),
    '',
    '## Every difference, by the rule that explains it',
    '',
    ...peers.flatMap(peer => renderPeer(peer, findings)),
    '## Malformed requests that reached a backend',
    '',
    renderTable(
      ['through', 'requests'],
      [...flawsByProxy].map(([name, count]) => [name, String(count)]),
    ),
    '',
  ]
  return lines.join('\n')
}

function renderPeer(peer: string, findings: readonly Finding[]): string[] {
  const byRule = Map.groupBy(
    findings.filter(finding => finding.peer === peer),
    ({ rule }) => rule?.name ?? 'NOT EXPLAINED',
  )
  const rows = [...byRule]
    .sort(([, one], [, other]) => other.length - one.length)
    .map(([name, group]) => {
      const example = (group[0] as Finding).oddCase
      return [name, String(group.length), group[0]?.rule?.why ?? '', `${example.id}: ${example.oddities.join(', ')}`]
    })
  return [`### Waiter and ${peer}`, '', renderTable(['rule', 'differences', 'why', 'for example case'], rows), '']
}

/** One line for each unexplained difference. */
export function renderUnexplained(findings: readonly Finding[]): string[] {
  const EXAMPLE_CHARS_MAX = 400
  return findings
    .filter(({ rule }) => rule === undefined)
    .map(
      ({ oddCase, peer, difference }) =>
        `case ${oddCase.id} (${oddCase.oddities.join(', ')}), ${peer}, ${difference.aspect} ${difference.fieldName}: ` +
        `${difference.waiter.slice(0, EXAMPLE_CHARS_MAX)} <> ${difference.peer.slice(0, EXAMPLE_CHARS_MAX)}; ` +
        JSON.stringify(oddCase.bytes.toString('latin1').slice(0, EXAMPLE_CHARS_MAX)),
    )
}
