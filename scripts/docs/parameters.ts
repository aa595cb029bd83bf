/** The declarations of service parameters as a page. */
import { PARAMETERS, type ParameterRule } from '@waiter/services'
import { renderTable } from './markdown-table.ts'
import { listParameterLimits } from './parameter-limits.ts'

const INTRODUCTION = `# Service parameters

Set these parameters in a token, or as \`x-waiter-NAME\` headers of a request. [services.md](../guides/services.md) explains how they work
together.

Generated from the code by \`npm run gen:docs\`. The defaults can be changed with \`service-description-defaults\`
([configuration.md](configuration.md)).
`

const VALUES = `## Values of parameters

A token, or a request with \`x-waiter-\` headers, gets 400 if it breaks one of these rules. The rules are fixed, but
\`service-description-constraints\` can set lower limits.
`

const OVERRIDES = `An administrator or the service's manager can change these while the service runs, without a new version
(\`POST /apps/ID/override\`, [services.md](../guides/services.md#changing-a-service-that-runs)):
`

const NO_EFFECT = `These are accepted for descriptions that were written for the original Waiter, and do nothing. The answer to a write names
them under \`warnings\`:
`

const named = (rules: readonly ParameterRule[]): string => `${rules.map(({ name }) => `- \`${name}\``).join('\n')}\n`
const sorted = PARAMETERS.toSorted((one, other) => (one.name < other.name ? -1 : 1))
const working = sorted.filter(({ hasNoEffect }) => !hasNoEffect)

export function renderParameters(): string {
  return `${[
    INTRODUCTION,
    `## Required\n\n${renderRows(working.filter(({ isRequired }) => isRequired))}`,
    `## Optional\n\n${renderRows(working.filter(({ isRequired }) => !isRequired))}`,
    `${VALUES}\n${renderTable(['parameters', 'rule'], listParameterLimits())}`,
    `## Changes without a new version\n\n${OVERRIDES}\n${named(working.filter(({ isOverridable }) => isOverridable))}`,
    `## Without effect\n\n${NO_EFFECT}\n${named(sorted.filter(({ hasNoEffect }) => hasNoEffect))}`,
  ]
    .join('\n')
    .trimEnd()}\n`
}

function renderRows(rules: readonly ParameterRule[]): string {
  const hasDefaults = rules.some(({ isRequired }) => !isRequired)
  return renderTable(
    hasDefaults ? ['parameter', 'default', 'meaning'] : ['parameter', 'meaning'],
    rules.map(({ name, default: value, about }) => [
      `\`${name}\``,
      ...(hasDefaults
        ? [value === undefined ? '' : `\`${typeof value === 'string' ? value : JSON.stringify(value)}\``]
        : []),
      about,
    ]),
  )
}
