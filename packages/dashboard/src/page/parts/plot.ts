import { type ComponentChild, h } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import type { Tone } from './elements.ts'
import { clock } from './format.ts'

const SPAN_MS_MIN = 60_000
const FONT = '11px system-ui, sans-serif'
const WHOLE_STEPS = Array.from({ length: 10 }, (_, power) => [1, 2, 5].map(step => step * 10 ** power)).flat()

export interface Sample {
  readonly time: number
  /** One value for each plotted line. */
  readonly values: readonly (number | null)[]
}

interface PlotProps {
  readonly samples: readonly Sample[]
  readonly lines: readonly { readonly label: string; readonly tone: Tone }[]
  readonly format: (value: number | null) => string
}

/** Draws a time series chart that fills its parent element. */
export function Plot(props: PlotProps): ComponentChild {
  const { samples, lines, format } = props
  const element = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot>(null)
  const [pointedAt, setPointedAt] = useState(-1)
  useLayoutEffect(() => {
    const target = element.current as HTMLElement
    const size = () => ({ width: target.clientWidth, height: target.clientHeight })
    const hooks = { setCursor: [({ cursor }: uPlot) => setPointedAt(cursor.idx ?? -1)] }
    const created = new uPlot({ ...optionsOf(props), ...size(), hooks }, [], target)
    const observer = new ResizeObserver(() => created.setSize(size()))
    observer.observe(target)
    plot.current = created
    return () => {
      observer.disconnect()
      created.destroy()
    }
  }, [])
  useLayoutEffect(() => {
    const columns = lines.map((_, at) => samples.map(({ values }) => values[at] ?? null))
    plot.current?.setData([samples.map(({ time }) => time), ...columns])
  }, [samples])
  const pointed = samples[pointedAt]
  const values = lines.map(({ label }, at) => ` · ${format(pointed?.values[at] ?? null)} ${label}`)
  return [h('div', { ref: element }), pointed && h('small', null, clock(pointed.time), values)]
}

function optionsOf({ lines, format }: PlotProps): Omit<uPlot.Options, 'width' | 'height'> {
  // Read the colours on every redraw, so that they follow a switch to dark mode.
  const colour =
    (name: string, alpha = '') =>
    () =>
      getComputedStyle(document.body).getPropertyValue(`--${name}`) + alpha
  const axis = { stroke: colour('quiet'), font: FONT, ticks: { show: false } }
  const paths = uPlot.paths.stepped?.({ align: 1 }) as uPlot.Series.PathBuilder
  return {
    ms: 1,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: { range: ({ data: [times] }) => spanOf(times?.[0] ?? 0, times?.at(-1) ?? 0) },
      y: { range: (_plot, _min, max) => [0, Math.max(2, max * 1.15)] },
    },
    axes: [
      { ...axis, size: 22, space: 70, grid: { show: false }, values: (_, times) => times.map(tickLabel) },
      {
        ...axis,
        size: 56,
        space: 20,
        incrs: WHOLE_STEPS,
        grid: { stroke: colour('line'), width: 1 },
        values: (_, values) => values.map(format),
      },
    ],
    series: [
      {},
      ...lines.map(({ tone }) => ({
        paths,
        stroke: colour(tone),
        ...(tone === 'quiet' ? { dash: [4, 4] } : { fill: colour(tone, '14') }),
        width: 1.5,
        points: { show: false },
      })),
    ],
  }
}

function spanOf(firstMs: number, lastMs: number): [number, number] {
  return [Math.min(firstMs, lastMs - SPAN_MS_MIN), lastMs]
}

/** Formats an axis label. There is no room for both date and time, so only midnight shows the date. */
function tickLabel(ms: number): string {
  const date = new Date(ms)
  const time = date.toTimeString().slice(0, 8)
  return time === '00:00:00' ? date.toDateString().slice(4, 10) : time
}
