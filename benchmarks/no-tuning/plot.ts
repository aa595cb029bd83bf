/** Draws the course of runs as an SVG image. */
import { percentileOf } from '../load/percentile.ts'
import type { Life } from './census.ts'
import type { Outcome } from './clients.ts'

/** What became of the requests that arrived in one second of a run. */
export interface Second {
  readonly arrivals: number
  readonly timely: number
  /** The instances in the middle of that second, including those that start. */
  readonly instances: number
  /** The median time until the client had an answer or gave up. */
  readonly waitSeconds: number
}

export interface Course {
  readonly name: string
  readonly seconds: readonly Second[]
}

interface Line {
  readonly colour: string
  readonly values: readonly number[]
}

const PANELS: readonly (readonly [title: string, measure: keyof Second])[] = [
  ['Requests a second that are answered in time', 'timely'],
  ['Instances', 'instances'],
  ['Seconds that the median client waits', 'waitSeconds'],
]
const COLOURS = ['#0b6bcb', '#d9480f', '#2b8a3e']
const ARRIVALS_COLOUR = '#adb5bd'
const [WIDTH, LEFT, RIGHT, TOP, PANEL_HEIGHT, PANEL_GAP] = [820, 50, 800, 66, 100, 42]
const TICK_SECONDS = 5

export function listSeconds(length: number, outcomes: readonly Outcome[], lives: readonly Life[]): Second[] {
  const bySecond = Map.groupBy(outcomes, ({ atSeconds }) => Math.floor(atSeconds))
  return Array.from({ length: Math.floor(length) }, (_, second) => {
    const own = bySecond.get(second) ?? []
    const middle = second + 0.5
    const waits = own.map(({ seconds }) => seconds)
    return {
      arrivals: own.length,
      timely: own.filter(({ kind }) => kind === 'timely').length,
      instances: lives.filter(({ startedAt, endedAt = length }) => startedAt <= middle && middle < endedAt).length,
      waitSeconds: own.length === 0 ? 0 : percentileOf(waits, 50),
    }
  })
}

/** @param courses runs of one case, which have the same arrivals */
export function drawPlot(courses: readonly Course[]): string {
  const arrivals = { colour: ARRIVALS_COLOUR, values: courses[0]?.seconds.map(second => second.arrivals) ?? [] }
  const { length } = arrivals.values
  const panels = PANELS.map(([title, measure], panel) => {
    const lines = courses.map(({ seconds }, index) => ({
      colour: COLOURS[index]!,
      values: seconds.map(second => second[measure]),
    }))
    return drawPanel(title, panel === 0 ? [arrivals, ...lines] : lines, TOP + panel * (PANEL_HEIGHT + PANEL_GAP))
  })
  const bottom = TOP + PANELS.length * (PANEL_HEIGHT + PANEL_GAP) - PANEL_GAP
  const ticks = Array.from({ length: Math.floor(length / TICK_SECONDS) + 1 }, (_, index) => index * TICK_SECONDS)
  const legend = [...courses.map(({ name }, index) => [name, COLOURS[index]]), ['arrivals', ARRIVALS_COLOUR]]
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${bottom + 32}" font-family="system-ui, sans-serif" font-size="13">`,
    '<title>Answers, instances and waiting during a run</title>',
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...legend.map(
      ([name, colour], index) =>
        `<path d="M${LEFT + 130 * index} 20h24" stroke="${colour}" stroke-width="3"/><text x="${LEFT + 130 * index + 30}" y="24">${name}</text>`,
    ),
    ...panels.flat(),
    ...ticks.map(at => `<text x="${xOf(at, length)}" y="${bottom + 20}" text-anchor="middle">${at} s</text>`),
    '</svg>\n',
  ].join('\n')
}

function drawPanel(title: string, lines: readonly Line[], top: number): string[] {
  const most = roundUp(Math.max(...lines.flatMap(({ values }) => values)))
  const yOf = (value: number): string => (top + PANEL_HEIGHT * (1 - value / most)).toFixed(1)
  return [
    `<text x="${LEFT}" y="${top - 10}" font-weight="600">${title}</text>`,
    ...[0, most / 2, most].map(
      value =>
        `<path d="M${LEFT} ${yOf(value)}H${RIGHT}" stroke="#e9ecef"/><text x="${LEFT - 8}" y="${yOf(value)}" dy="4" text-anchor="end">${value}</text>`,
    ),
    ...lines.map(({ colour, values }) => {
      const points = values.map((value, second) => `${xOf(second + 0.5, values.length)},${yOf(value)}`)
      return `<polyline points="${points.join(' ')}" fill="none" stroke="${colour}" stroke-width="2"/>`
    }),
  ]
}

function xOf(second: number, length: number): string {
  return (LEFT + ((RIGHT - LEFT) * second) / length).toFixed(1)
}

/** Returns the end of an axis, whose half is a round number too. */
function roundUp(value: number): number {
  const least = Math.max(2, value)
  const step = 2 * 10 ** Math.floor(Math.log10(least))
  return step * Math.ceil(least / step)
}
