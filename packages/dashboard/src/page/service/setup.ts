import type { CertificateState, CertificateStatus } from '@waiter/status'
import { type ComponentChild, h } from 'preact'
import type { HostName, Setting, Setup } from '../../messages.ts'
import { badge, type Tone, table } from '../parts/elements.ts'
import { clock, NONE } from '../parts/format.ts'
import { usePolled } from '../state/requests.ts'

const SECRETS_EVERY_MS = 60_000
const CERTIFICATES: Readonly<Record<CertificateState, readonly [label: string, tone: Tone]>> = {
  valid: ['valid', 'good'],
  pending: ['pending', 'busy'],
  failing: ['failing', 'bad'],
  'renewal-failing': ['renewal fails', 'warn'],
  file: ['from a file', 'good'],
  skipped: ['not ordered', 'quiet'],
}

/** @param secretsOf the token whose secrets are named, if the viewer may list them */
export function settings({ settings, variables }: Setup, secretsOf: SecretsProps | undefined): ComponentChild {
  return h(
    'dl',
    { class: 'settings' },
    settings.map(setting),
    names('env', variables),
    secretsOf && h(Secrets, secretsOf),
  )
}

function setting({ name, value, source }: Setting): ComponentChild {
  const note = source !== 'written' && h('small', { class: source === 'override' ? 'warn' : '' }, source)
  return entry(name, [h('bdi', null, value), name === 'mem' && ' MiB', ' ', note])
}

function names(title: string, all: readonly string[]): ComponentChild {
  return all.length > 0 && entry(title, [h('bdi', null, all.join(', ')), ' ', h('small', null, 'values are hidden')])
}

function entry(name: string, content: ComponentChild): ComponentChild {
  return h('div', { key: name }, h('dt', null, name), h('dd', null, content))
}

interface SecretsProps {
  readonly token: string
  readonly etag: string
}

function Secrets({ token, etag }: SecretsProps): ComponentChild {
  const path = `/token-secrets?${new URLSearchParams({ token })}`
  const { value } = usePolled<{ secrets: readonly { name: string }[] }>(path, SECRETS_EVERY_MS, etag)
  return names('(secrets)', value?.secrets.map(({ name }) => name) ?? [])
}

export function hostNames(hosts: readonly HostName[]): ComponentChild {
  return table(hosts, host => host.url ?? host.name, [
    {
      title: 'Name',
      class: 'host',
      cell: ({ name, url }) => (url ? h('a', { href: url, target: '_blank', rel: 'noreferrer' }, name) : name),
    },
    { title: 'Automatic certificate', cell: host => (host.certificate ? certificate(host.certificate) : NONE) },
  ])
}

function certificate({ state, reason, expires, 'next-attempt': next }: CertificateStatus): ComponentChild {
  const isServed = state === 'valid' || state === 'renewal-failing'
  return [
    badge(...CERTIFICATES[state]),
    isServed && expires && h('small', null, `It expires on ${expires.slice(0, 'YYYY-MM-DD'.length)}.`),
    state !== 'valid' && h('small', null, reason),
    state !== 'valid' && next && h('small', null, `Next try: ${clock(next)}.`),
  ]
}
