import type { Deployment, HistoryEntry } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import { useState } from 'preact/hooks'
import type { Setup } from '../../messages.ts'
import { badge, card, clipped, moment, notice, scrolling, type Tone, table } from '../parts/elements.ts'
import { NONE } from '../parts/format.ts'
import { usePolled } from '../state/requests.ts'
import { address, refusal, Tags } from './addresses.ts'
import { type Action, Confirmation } from './confirmation.ts'
import { describeOutcome } from './describe-outcome.ts'

const VERSIONS_EVERY_MS = 60_000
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
  readonly tagsMark: string
  readonly releases: Setup['releases']
  readonly mayChange: boolean
}

/** Shows the outcome of the latest deployment, and the token's earlier versions. */
export function Versions({ token, deployment, tagsMark, releases, mayChange }: VersionsProps): ComponentChild {
  const [action, setAction] = useState<Action>()
  const [done, setDone] = useState<Action>()
  const query = `token=${encodeURIComponent(token)}`
  const cause = JSON.stringify([deployment.etag, deployment.state, tagsMark, done])
  const history = usePolled<readonly HistoryEntry[]>(`/token-versions?${query}`, VERSIONS_EVERY_MS, cause)
  const { value: versions = [], problem } = history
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
  // Writes that differ only in metadata are one version, whose address is shown once.
  const isNewest = (entry: HistoryEntry): boolean =>
    versions.find(one => one.address?.id === entry.address?.id) === entry
  const outcome = describeOutcome(deployment)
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
    notice(TONES[deployment.state], h('b', null, outcome.title), h('p', null, outcome.text)),
    done && notice('busy', `Waiter has accepted your request: ${done.label.toLowerCase()}.`),
    problem && notice('warn', problem),
    scrolling(
      table(versions, entry => `${entry.etag} ${entry.time}`, [
        {
          title: 'Version',
          class: 'version',
          cell: entry => [
            clipped(entry.version ?? NONE),
            commit(entry.commit),
            release(releases[entry.etag]),
            entry.address && isNewest(entry) && address(entry.address),
            entry.changes.length > 0 && h('small', null, clipped(`changed: ${entry.changes.join(', ')}`)),
          ],
        },
        {
          title: 'State',
          cell: entry => [
            badge(entry.state, TONES[entry.state]),
            entry.etag !== etag && h('small', null, entry.reason),
            entry.state !== 'withdrawn' && isNewest(entry) && refusal(entry.address),
          ],
        },
        {
          title: 'Written',
          class: 'wide',
          cell: entry => [entry.time && moment(entry.time), h('small', null, entry.user)],
        },
        ...(mayChange ? [{ title: 'Action', class: 'number', cell: actionOf }] : []),
      ]),
    ),
    versions.some(entry => entry.address) && h(Tags, { token, cause }),
    action && h(Confirmation, { action, onDone: () => setDone(action), onClose: () => setAction(undefined) }),
  )
}

function commit(found: HistoryEntry['commit']): ComponentChild {
  if (found === undefined) return null
  return h(
    'small',
    null,
    clipped(`commit ${found.id.slice(0, 7)}${found.modified ? ' (modified)' : ''} ${found.subject}`),
  )
}

/** Names a version's uploaded code by the start of its hash, or else its image. */
function release(code: string | undefined): ComponentChild {
  if (code === undefined) return null
  const [, hash] = /^sha256:(\w{12})/.exec(code) ?? []
  return h('small', null, clipped(hash ? `release ${hash}` : `image ${code}`))
}
