import { countOf, escapeHtml } from '@waiter/base'
import type { Comparison, Outcome } from './compare.ts'
import { renderPlot } from './render-plot.ts'
import { cellsOf, describeInput, HEADINGS, notesOf, renderSeconds } from './render-summary.ts'

const STYLE = `
:root { color-scheme: light dark; --muted: #59636e; --line: #d8dee4; --supply: #2f7ed8; --demand: #24292f; --wait: #d9600a }
@media (prefers-color-scheme: dark) { :root { --muted: #9da7b3; --line: #363c44; --demand: #e6edf3 } }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 1040px; margin: 2rem auto; padding: 0 1rem }
h1 { font-size: 1.5rem; margin: 0 } h2 { font-size: 1.2rem; margin: 2rem 0 .3rem } p { overflow-wrap: anywhere }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums; white-space: nowrap }
th, td { padding: .4rem .6rem; text-align: right; border-bottom: 1px solid var(--line) } tr > :first-child { text-align: left }
ul, figcaption, summary { color: var(--muted); font-size: .9rem } ul { padding-left: 1.2rem } summary { cursor: pointer }
figure { margin: .4rem 0; overflow-x: auto } svg { display: block; min-width: 720px } text { fill: var(--muted); font-size: 12px }
i { display: inline-block; width: .8em; height: .8em; margin: 0 .35em 0 1em; background: currentColor }
path { fill: currentColor } .grid { stroke: var(--line) } .demand { color: var(--demand); opacity: .8 } .wait { color: var(--wait) }
.supply { color: var(--supply); stroke: currentColor; fill-opacity: .25 }`

/** Renders the report as one HTML file without scripts or links, so it opens offline. All plots use the same scales. */
export function renderReport(comparison: Comparison): string {
  const name = escapeHtml(comparison.source.name)
  const notes = [
    ...notesOf(comparison),
    'A cold start is a request that waited for the start of the instance that served it.',
  ]
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="content-security-policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Scaling simulation: ${name}</title>
<style>${STYLE}</style>
<h1>Scaling simulation</h1>
<p><b>${name}</b><br>${describeInput(comparison)}</p>
<figure><table>
<tr>${elements('th', HEADINGS)}</tr>
${comparison.outcomes.map(outcome => `<tr>${elements('td', cellsOf(outcome))}</tr>`).join('\n')}
</table></figure>
<ul>${elements('li', notes)}</ul>
${comparison.outcomes.map(outcome => renderOutcome(outcome, comparison)).join('\n')}
</html>
`
}

function renderOutcome(
  { label, supply, longestWait, reasons }: Outcome,
  { source, baseline, outcomes }: Comparison,
): string {
  const { seconds } = source.workload
  const { demand } = baseline
  const instances = renderPlot({
    title: 'Supply and demand over time',
    height: 170,
    seconds,
    max: Math.max(...demand, ...outcomes.map(outcome => Math.max(...outcome.supply.values))),
    areas: { supply: supply.values, demand },
  })
  const waits = renderPlot({
    title: 'Longest wait over time',
    height: 90,
    seconds,
    max: Math.max(...outcomes.map(outcome => outcome.waits.max)),
    areas: { wait: longestWait.values },
  })
  const lines = reasons.map(change => `At ${change.seconds.toFixed(1)} s: ${change.reason}`)
  const details = `<details><summary>Reasons for the first ${countOf(lines.length, 'change')}</summary><ul>${elements('li', lines)}</ul></details>`
  return `<h2>${escapeHtml(label)}</h2>
<figure><figcaption>Instances, averaged over ${renderSeconds(seconds / demand.length)}
<i class="supply"></i>supply: starting or running <i class="demand"></i>demand: needed for no request to wait</figcaption>
${instances}</figure>
<figure><figcaption>Waiting, in seconds <i class="wait"></i>longest wait, by time of arrival</figcaption>
${waits}</figure>
${lines.length > 0 ? details : ''}`
}

function elements(tag: string, texts: readonly string[]): string {
  return texts.map(text => `<${tag}>${escapeHtml(text)}</${tag}>`).join('')
}
