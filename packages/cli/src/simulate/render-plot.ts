import { unitFor } from './render-summary.ts'

const WIDTH = 960
const MARGIN = { left: 52, right: 24, top: 10, bottom: 24 }
const TIME_TICKS_MAX = 12
const PIXELS_PER_VALUE_TICK = 30

export interface Plot {
  /** The caller must escape the title. */
  readonly title: string
  readonly height: number
  readonly seconds: number
  readonly max: number
  /** Maps a CSS class to its values at equal time steps. Later entries are drawn on top. */
  readonly areas: Readonly<Record<string, Float64Array>>
}

/** Renders a time series as an SVG area chart. */
export function renderPlot({ title, height, seconds, max, areas }: Plot): string {
  const valueStep = roundStep((max || 1) / (height / PIXELS_PER_VALUE_TICK))
  const top = Math.ceil((max || 1) / valueStep) * valueStep
  const x = (share: number): string => (MARGIN.left + share * WIDTH).toFixed(0)
  const y = (value: number): string => (MARGIN.top + height * (1 - value / top)).toFixed(1)
  const [unit, size] = unitFor(seconds)
  const length = seconds / size || 1
  return [
    `<svg viewBox="0 0 ${MARGIN.left + WIDTH + MARGIN.right} ${MARGIN.top + height + MARGIN.bottom}" role="img" aria-label="${title}">`,
    ...ticksOf(top, valueStep).map(
      value =>
        `<path class="grid" d="M${x(0)} ${y(value)}H${x(1)}"/>` +
        `<text x="${x(0)}" y="${y(value)}" dx="-8" dy="4" text-anchor="end">${value}</text>`,
    ),
    ...ticksOf(length, roundStep(length / TIME_TICKS_MAX)).map(
      time => `<text x="${x(time / length)}" y="${y(0)}" dy="18" text-anchor="middle">${time} ${unit}</text>`,
    ),
    ...Object.entries(areas).map(([name, values]) => {
      const steps = Array.from(values, (value, index) => `V${y(value)}H${x((index + 1) / values.length)}`)
      return `<path class="${name}" d="M${x(0)} ${y(0)}${steps.join('')}V${y(0)}"/>`
    }),
    '</svg>',
  ].join('\n')
}

/** Rounds up to 1, 2 or 5 times a power of ten. */
function roundStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least))
  return power * ([1, 2, 5].find(factor => factor * power >= least) ?? 10)
}

function ticksOf(end: number, step: number): readonly number[] {
  return Array.from({ length: Math.floor(end / step + 1e-9) + 1 }, (_, index) => Number((index * step).toPrecision(6)))
}
