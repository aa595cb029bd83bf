import type { StatusRow, StatusState } from '@waiter/status'
import { type ComponentChild, type FunctionComponent, h } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { clock } from './format.ts'

export type Tone = 'good' | 'busy' | 'warn' | 'bad' | 'quiet'

export interface Column<Row> {
  readonly title: ComponentChild
  readonly cell: (row: Row) => ComponentChild
  /** The CSS class: `number` aligns to the right, and `wide` is hidden on narrow screens. */
  readonly class?: string
}

const STATE_TONES: Record<StatusState, Tone> = { running: 'good', starting: 'busy', failing: 'bad', idle: 'quiet' }

export function toneOf(row: StatusRow): Tone {
  const isTroubled = row['needs-attention'] || row.degraded
  return isTroubled && row.state !== 'failing' ? 'warn' : STATE_TONES[row.state]
}

export function stateBadge(row: StatusRow): ComponentChild {
  return badge(row.degraded ? 'degraded' : row.state, toneOf(row))
}

export function badge(text: string, tone: Tone): ComponentChild {
  return h('span', { class: `badge ${tone}` }, text)
}

export function notice(tone: Tone, ...content: ComponentChild[]): ComponentChild {
  return h('div', { class: `notice ${tone}`, role: 'status' }, ...content)
}

export function empty(...content: ComponentChild[]): ComponentChild {
  return h('div', { class: 'empty' }, ...content)
}

export function card(title: string, ...content: ComponentChild[]): ComponentChild {
  return h('section', { class: 'card', 'aria-label': title }, h('h2', null, title), ...content)
}

/** Wraps a list in a container of limited height that can be scrolled with the keyboard. */
export function scrolling(content: ComponentChild): ComponentChild {
  return h('div', { class: 'scrolling', tabIndex: 0 }, content)
}

export function moment(time: string): ComponentChild {
  return h('time', { dateTime: time, title: time }, clock(time))
}

/** Shows user-supplied text on one line, isolated so that its writing direction does not affect its neighbours. */
export function clipped(text: string): ComponentChild {
  return h('bdi', { class: 'clipped', title: text }, text)
}

export function table<Row>(
  rows: readonly Row[],
  keyOf: (row: Row) => string,
  columns: readonly Column<Row>[],
): ComponentChild {
  const titles = columns.map(column => h('th', { scope: 'col', class: column.class }, column.title))
  const cells = (row: Row) => columns.map(column => h('td', { class: column.class }, column.cell(row)))
  const lines = rows.map(row => h('tr', { key: keyOf(row) }, cells(row)))
  return h('table', null, h('thead', null, h('tr', null, titles)), h('tbody', null, lines))
}

/** A component whose code is fetched when it is first shown. */
export function lazy<Props extends object>(load: () => Promise<FunctionComponent<Props>>): FunctionComponent<Props> {
  const Failed = () => notice('bad', 'This part could not be loaded. Reload the page.')
  return props => {
    const [loaded, setLoaded] = useState<{ Component: FunctionComponent<Props> }>()
    useEffect(() => {
      load().then(
        Component => setLoaded({ Component }),
        () => setLoaded({ Component: Failed }),
      )
    }, [])
    return loaded ? h(loaded.Component, props) : null
  }
}
