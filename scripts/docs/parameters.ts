/** The table of token keys as a page. */
import {
  CAPABILITIES,
  findKey,
  OBJECT_SPEC_KEYS,
  PLATFORM_COMMANDS,
  PLATFORM_KEYS,
  PLATFORM_KINDS,
  SYSTEM_KEYS,
  TOKEN_KEYS,
  type TokenKey,
} from '@waiter/services'
import { MAIN_KEYS } from '../../packages/cli/src/help/main-keys.ts'
import { KEY_GROUPS } from './key-groups.ts'
import { renderTable } from './markdown-table.ts'
import { listParameterLimits } from './parameter-limits.ts'
import { requireEachOnce } from './require-each-once.ts'

const INTRODUCTION = `# Token keys

A token is the stored description of a service. Write its keys into [\`waiter-app.yaml\`](deploy.md#the-file-waiter-appyaml), or set them
as flags: \`waiter update shop --max-instances 10\`.

<!-- Generated from packages/services/src/keys by npm run gen:docs -->
`

const COLUMNS = `The sections below list all other keys by purpose. In each table:

- **Default** is the value of a key that the token does not set. An operator can change the defaults of parameters with
  \`service-description-defaults\` ([configuration.md](configuration.md#top-level)).
- **Kind** says what a change does. Changing a parameter makes a [new version](../guides/versions.md), and changing [metadata](#metadata) does not.
- **Since** names the release that introduced the key. [upgrading.md](../operations/upgrading.md#while-hosts-run-different-releases) says what
  that means while hosts run different releases.
`

const METADATA = `The column _kind_ says which keys are metadata. A request can also set parameters as \`x-waiter-NAME\` headers.
[services.md](../guides/services.md) explains how they work together.
`

const SYSTEM = `Waiter itself sets the following metadata. \`GET /token?include=metadata\` shows them.
`

const PLATFORMS = `The keys and commands in the table below depend on the [kind of platform](../operations/platforms.md). All other keys
work on every kind. In the table, "refused" means that Waiter answers 400, "fails" means that the service does not
start, and "ignored" means that the service runs as if it did not have the key. If you write a token with a key that
fails or is ignored, the write succeeds with a warning. You also get a warning if the token lacks a
[grant](pods.md#access-rules) or an image for its pods.
`

const VALUES = `A token, or a request with \`x-waiter-\` headers, gets 400 if it breaks one of the rules in the table. These rules cannot be relaxed.

An operator can set stricter maximums with the setting [\`service-description-constraints\`](configuration.md#top-level), and a value
above such a maximum gets 400 too. By default, the setting limits \`cmd\` to 1200 characters, \`cpus\` to 32 and \`mem\` to 131072.
`

const OVERRIDES = `The service's \`run-as-user\` or an administrator can change the following parameters while the service runs, without a new version
([\`POST /apps/ID/override\`](api.md#services)). The service keeps its id, and its instances go on. \`DELETE\` undoes the changes.
`

const NO_EFFECT = `These are accepted for descriptions that were written for the original Waiter, and do nothing. The answer to a write names
them under \`warnings\`:
`

const code = ({ name }: { readonly name: string }): string => `\`${name}\``
const listed = (keys: readonly TokenKey[]): string => `${keys.map(code).join(', ')}\n`
const working = TOKEN_KEYS.filter(key => !key.hasNoEffect)
const isNeeded = (key: TokenKey): boolean => key.isRequired === true && !key.isFilledIn

export function renderParameters(): string {
  const shown = SYSTEM_KEYS.filter(key => !key.isHidden).map(key => [code(key), key.about])
  const main = MAIN_KEYS.map(([flags]) => flags.replace(/^.*--(\S+).*$/, '$1'))
  const groups = KEY_GROUPS.map(({ names }) => names)
  requireEachOnce(
    working.map(key => key.name),
    [main, ...groups].flat(),
    'scripts/docs/key-groups.ts',
  )
  const required = new Intl.ListFormat('en-GB').format(working.filter(isNeeded).map(code))
  const needed = `A service needs ${required}, but with \`image\` it may omit \`cmd\`. \`waiter deploy\` chooses them for you, and
[sets some further keys](deploy.md#the-file-waiter-appyaml), such as a higher \`concurrency-level\`.\n`
  return [
    INTRODUCTION,
    `## The keys that most services need\n\n${needed}\n${renderKeys(main)}`,
    COLUMNS,
    ...KEY_GROUPS.map(({ title, names }) => `## ${title}\n\n${renderKeys(names)}`),
    `## Metadata\n\n${METADATA}`,
    `${SYSTEM}\n${renderTable(['key', 'meaning'], shown)}`,
    `## Platforms\n\n${PLATFORMS}\n${renderPlatforms()}`,
    `## Who may set a key\n\n${renderRestrictions()}`,
    `## Private tokens\n\n${renderPrivate()}`,
    `## Values of parameters\n\n${VALUES}\n${renderTable(['keys', 'rule'], listParameterLimits())}`,
    `## Changes without a new version\n\n${OVERRIDES}\n${listed(working.filter(key => key.isOverridable))}`,
    `## Without effect\n\n${NO_EFFECT}\n${listed(TOKEN_KEYS.filter(key => key.hasNoEffect))}`,
  ].join('\n')
}

function renderKeys(names: readonly string[]): string {
  const keys = names.flatMap(name => findKey(name) ?? [])
  const show = (value: unknown): string => `\`${typeof value === 'string' ? value : JSON.stringify(value)}\``
  return renderTable(
    ['key', 'default', 'kind', 'since', 'meaning'],
    keys.map(key => [
      code(key),
      key.default === undefined ? '' : show(key.default),
      key.makesVersion ? 'parameter' : 'metadata',
      key.since,
      key.about,
    ]),
  )
}

function renderPlatforms(): string {
  const labels = { ...Object.fromEntries(PLATFORM_KEYS.map(name => [name, code({ name })])), ...PLATFORM_COMMANDS }
  const rows = Object.entries(labels).map(([name, label]) => [
    label,
    ...PLATFORM_KINDS.map(kind => {
      const support = CAPABILITIES[kind][name as keyof typeof labels]
      return support.state === 'yes' && support.needs !== undefined ? `with ${support.needs}` : support.state
    }),
  ])
  return renderTable(['key or command', ...PLATFORM_KINDS.map(name => code({ name }))], rows)
}

function renderRestrictions(): string {
  const list = (holds: (key: TokenKey) => boolean | undefined): string => working.filter(holds).map(code).join(', ')
  return [
    `- A token's \`editor\` cannot change ${list(key => key.isOwnerOnly)}.`,
    `- Only a token can set ${list(key => key.isTokenOnly)}. A profile, a header and the cluster's defaults cannot.`,
    `- A [Kubernetes object](../guides/kubernetes-objects.md) cannot have ${list(key => !OBJECT_SPEC_KEYS.includes(key.name))}.\n`,
  ].join('\n')
}

function renderPrivate(): string {
  const keys = working.filter(key => key.makesPrivate).map(code)
  return `A token is _private_ in each of these cases:

- It has one of the keys ${keys.join(', ')}.
- A [Kubernetes object](kubernetes-objects.md) defines it.
- It has a [secret](secrets.md), or has had one. The token stays private until you delete the token, even if you unset all its secrets.

These rules apply to a private token:

- It does not share its service with another token, whatever \`service-mapping\` says.
- A request gets 400 if it combines the token or its service id with other tokens, or with headers that describe a service.
- Its \`run-as-user\` must name one user, unless Waiter has only one. With \`*\` or no value, each requester would get a separate service.
- It cannot have \`allowed-params\`, because each value of such a parameter would get a separate service.
`
}
