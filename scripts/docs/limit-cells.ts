/** The parts from which the tables of docs/reference/limits.md are built. */
import { SETTINGS_SHAPE, type SettingShape } from '@waiter/server'

type LimitRow = readonly [limit: string, value: string, beyond: string, setBy: string]

export interface LimitSection {
  readonly title: string
  readonly rows: readonly LimitRow[]
}

/** Most limits cannot be changed, so the page marks only the others. */
export const FIXED = ''
export const REFUSED_START = 'Waiter does not start, and says why'

function shapeOf(path: string): SettingShape {
  const shape = path
    .split('.')
    .reduce<SettingShape | undefined>((outer, key) => outer?.properties?.[key], SETTINGS_SHAPE)
  if (shape === undefined) throw new Error(`the configuration has no key ${path}`)
  return shape
}

export function defaultOf(path: string): unknown {
  const value = shapeOf(path).default
  if (value === undefined) throw new Error(`the key ${path} has no default`)
  return value
}

export function numberOf(path: string): number {
  const value = defaultOf(path)
  if (typeof value !== 'number') throw new Error(`the default of ${path} is no number`)
  return value
}

/** The key with a link to its section of docs/reference/configuration.md. */
export function linkTo(path: string): string {
  shapeOf(path)
  const [section, ...rest] = path.split('.')
  return `[\`${path}\`](configuration.md#${rest.length === 0 ? 'top-level' : section})`
}

export function count(value: number): string {
  return value.toLocaleString('en-US')
}

export function bytes(value: number): string {
  const units = ['bytes', 'KiB', 'MiB', 'GiB']
  let unit = 0
  let rest = value
  for (; rest >= 1024 && rest % 1024 === 0 && unit < units.length - 1; unit++) rest /= 1024
  return `${count(rest)} ${units[unit]}`
}

export function duration(ms: number): string {
  if (ms % 3_600_000 === 0) return `${count(ms / 3_600_000)} h`
  return ms % 60_000 === 0 ? `${count(ms / 60_000)} min` : `${count(ms / 1_000)} s`
}
