import type { Deployment, HistoryEntry } from '@waiter/services/status'
import { type ComponentChild, h } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { badge, card, clipped, moment, notice, scrolling, type Tone, table } from '../parts/elements.ts'
import { NONE } from '../parts/format.ts'
import { callApi, describeFailure } from '../state/requests.ts'
import { type Action, Confirmation } from './confirmation.ts'

const TONES: Record<Deployment['state'] | HistoryEntry['state'], Tone> = {
  idle: 'quiet',
  starting: 'busy',
  probation: 'good',
  serving: 'good',
  withdrawn: 'bad',
  failed: 'bad',
  blocked: 'warn',
  current: 'busy',
  superseded: 'quiet',
}

interface VersionsProps {
  readonly token: string
  readonly deployment: Deployment
  readonly mayChange: boolean
}

/** Shows the outcome of the latest deployment, and the token's earlier versions. */
export function Versions({ token, deployment, mayChange }: VersionsProps): ComponentChild {
  const [action, setAction] = useState<Action>()
  const [done, setDone] = useState<Action>()
  const query = `token=${encodeURIComponent(token)}`
  const { versions, problem } = useHistory(query, [deployment.etag, deployment.state, done])
  const etag = versions[0]?.etag ?? deployment.etag
  const button = (label: string, path: string, effect: string): ComponentChild =>
    mayChange && h('button', { type: 'button', onClick: () => setAction({ label, token, path, effect, etag }) }, label)
  const actionOf = (entry: HistoryEntry): ComponentChild => {
    const version = `version ${entry.version ?? NONE}`
    if (entry.state === 'withdrawn')
      return entry.etag === etag && button('Retry', `/token-retry?${query}`, `Waiter tries ${version} again.`)
    const path = `/token-rollback?${query}&to=${encodeURIComponent(entry.etag)}`
    return entry.etag !== etag && button('Roll back', path, `The token gets the parameters of ${version} again.`)
  }
  return card(
    'Versions',
    h(
      'div',
      { class: 'tools' },
      deployment.state !== 'idle' &&
        button(
          'Restart',
          `/token-restart?${query}`,
          'Waiter replaces all instances. Healthy ones serve until the new ones do.',
        ),
    ),
    notice(
      TONES[deployment.state],
      h('b', null, `Latest deployment: ${deployment.state}`),
      h('p', null, deployment.reason),
    ),
    done && notice('busy', `Waiter has accepted your request: ${done.label.toLowerCase()}.`),
    problem && notice('warn', problem),
    scrolling(
      table(versions, entry => `${entry.etag} ${entry.time}`, [
        {
          title: 'Version',
          class: 'version',
          cell: entry => [
            clipped(entry.version ?? NONE),
            entry.changes.length > 0 && h('small', null, clipped(`changed: ${entry.changes.join(', ')}`)),
          ],
        },
        {
          title: 'State',
          cell: entry => [
            badge(entry.state, TONES[entry.state]),
            entry.etag !== etag && h('small', null, entry.reason),
          ],
        },
        {
          title: 'Written',
          class: 'wide',
          cell: entry => [entry.time && moment(entry.time), h('small', null, entry.user)],
        },
        { title: mayChange && 'Action', class: 'number', cell: actionOf },
      ]),
    ),
    action && h(Confirmation, { action, onDone: () => setDone(action), onClose: () => setAction(undefined) }),
  )
}

interface History {
  readonly versions: readonly HistoryEntry[]
  readonly problem?: string
}

/** Fetches a token's version history, and fetches it again whenever a value in `causes` changes. */
function useHistory(query: string, causes: readonly unknown[]): History {
  const [history, setHistory] = useState<History>({ versions: [] })
  useEffect(() => {
    const reading = new AbortController()
    callApi(`/token-versions?${query}`, { signal: reading.signal })
      .then(response => response.json())
      .then(
        versions => setHistory({ versions }),
        error => {
          if (!reading.signal.aborted) setHistory({ versions: [], problem: describeFailure(error) })
        },
      )
    return () => reading.abort()
  }, [query, ...causes])
  return history
}
