import type { DeploymentMark, HistoryColumn } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import uPlot from 'uplot'
import { memory } from '../parts/format.ts'
import type { Chart, Line } from './charts.ts'

const FONT_PX = 11
const FONT = 'system-ui, sans-serif'
const MARK_CHARS_MAX = 12
const DECIMAL_STEPS = Array.from({ length: 12 }, (_, at) => [1, 2, 5].map(step => Number(`${step}e${at - 2}`))).flat()
const BINARY_STEPS = Array.from({ length: 30 }, (_, power) => 2 ** power)
/** The distances between labels of the time axis. None is below a minute, because labels have no seconds. */
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1_440, 2_880, 4_320].map(minutes => minutes * 60_000)

export interface PlotProps {
  readonly chart: Chart
  readonly times: readonly number[]
  readonly deployments: readonly DeploymentMark[]
  /** Reports the step under the cursor, or null when the cursor leaves. */
  onPoint(step: number | null): void
}

/** Draws a chart that fills its parent element. All plots of the page share one cursor. */
export function Plot(props: PlotProps): ComponentChild {
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(null)
  const latest = useRef(props)
  latest.current = props
  useLayoutEffect(() => {
    const target = element.current as HTMLElement
    const size = () => ({ width: target.clientWidth, height: target.clientHeight })
    const hooks = {
      setCursor: [({ cursor }: uPlot) => latest.current.onPoint(cursor.idx ?? null)],
      draw: [(drawn: uPlot) => drawMarks(drawn, latest.current.deployments)],
    }
    const created = new uPlot({ ...optionsOf(props.chart), ...size(), hooks }, [], target)
    const observer = new ResizeObserver(() => created.setSize(size()))
    const scheme = matchMedia('(prefers-color-scheme: dark)')
    scheme.onchange = () => created.redraw()
    observer.observe(target)
    plot.current = created
    return () => {
      scheme.onchange = null
      observer.disconnect()
      created.destroy()
    }
  }, [])
  useLayoutEffect(() => {
    plot.current?.setData([[...props.times], ...props.chart.lines.map(columnOf)])
  }, [props.chart])
  return h('div', { ref: element })
}

function columnOf({ shape, values }: Line): (number | null)[] {
  return values.map((value, at) => (shape !== 'bursts' || value || values[at - 1] || values[at + 1] ? value : null))
}

/** Returns a function, so that the colour follows a switch to dark mode. */
function colourOf(name: string, alpha = ''): () => string {
  return () => getComputedStyle(document.body).getPropertyValue(`--${name}`) + alpha
}

function optionsOf({ lines, format, topMin }: Chart): Omit<uPlot.Options, 'width' | 'height'> {
  const grid = { stroke: colourOf('line'), width: 1 }
  const axis = { stroke: colourOf('quiet'), font: `${FONT_PX}px ${FONT}`, ticks: { show: false }, gap: 4, grid }
  return {
    ms: 1,
    padding: [12, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, points: { size: 6 }, sync: { key: 'history' } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(topMin, (max ?? 0) * 1.12)] } },
    axes: [
      { ...axis, size: 20, space: 48, incrs: TIME_STEPS, values: (_, times) => times.map(tickLabel) },
      {
        ...axis,
        size: 56,
        space: 22,
        incrs: format === memory ? BINARY_STEPS : DECIMAL_STEPS.filter(step => step >= 1 || topMin < 1),
        values: (_, values) => values.map(value => (value === 0 ? '0' : format(value))),
      },
    ],
    series: [{}, ...lines.map(seriesOf)],
  }
}

function seriesOf({ colour, shape }: Line): uPlot.Series {
  const stroke = colourOf(colour)
  const isStepped = shape === 'steps' || shape === 'limit'
  return {
    stroke,
    width: 1.25,
    ...(isStepped && { paths: uPlot.paths.stepped?.({ align: 1 }) as uPlot.Series.PathBuilder }),
    ...(shape !== 'line' && shape !== 'limit' && { fill: colourOf(colour, '22') }),
    ...(shape === 'limit' && { dash: [5, 4] }),
    points: { show: false, size: 4, fill: stroke, filter: ({ data }, at) => findLone(data[at] as HistoryColumn) },
  }
}

/** Returns the steps whose neighbours have no value. They get a dot, because no line reaches them. */
function findLone(values: HistoryColumn): number[] | null {
  const has = (at: number): boolean => typeof values[at] === 'number'
  const lone = [...values.keys()].filter(at => has(at) && !has(at - 1) && !has(at + 1))
  return lone.length === 0 ? null : lone
}

/** Draws a line for each deployment, and its version where there is room. Newer versions take the room first. */
function drawMarks(plot: uPlot, deployments: readonly DeploymentMark[]): void {
  const { ctx, bbox } = plot
  const ratio = uPlot.pxRatio
  let freeUntil = Number.POSITIVE_INFINITY
  ctx.save()
  ctx.strokeStyle = ctx.fillStyle = colourOf('text', 'b0')()
  ctx.lineWidth = ratio
  ctx.font = `${(FONT_PX - 1) * ratio}px ${FONT}`
  ctx.textAlign = 'right'
  ctx.textBaseline = 'top'
  ctx.setLineDash([2 * ratio, 2 * ratio])
  for (const { time, version } of deployments.toReversed()) {
    const x = Math.round(Math.min(bbox.left + bbox.width, plot.valToPos(Date.parse(time), 'x', true))) + 0.5
    ctx.beginPath()
    ctx.moveTo(x, bbox.top)
    ctx.lineTo(x, bbox.top + bbox.height)
    ctx.stroke()
    const name = version ?? ''
    const label = name.length > MARK_CHARS_MAX ? `${name.slice(0, MARK_CHARS_MAX - 1)}…` : name
    const left = x - ctx.measureText(label).width - 4 * ratio
    if (x > freeUntil || left < bbox.left) continue
    ctx.fillText(label, x + 2 * ratio, 0)
    freeUntil = left
  }
  ctx.restore()
}

/** Formats an axis label. There is no room for both date and time, so only midnight shows the date. */
function tickLabel(ms: number): string {
  const date = new Date(ms)
  const time = date.toTimeString().slice(0, 5)
  return time === '00:00' ? date.toDateString().slice(4, 10) : time
}
