/**
 * `npm run gen:docs`: writes the reference pages and the definition of the Kubernetes objects from the code. With `--check`
 * (part of `npm run check:static -- generated`): fails when one is stale.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { withBounds } from './docs/bounds.ts'
import { withCalls } from './docs/calls.ts'
import { withCommands } from './docs/commands.ts'
import { renderConfiguration } from './docs/configuration.ts'
import { renderErrors } from './docs/errors.ts'
import { renderLimits } from './docs/limits-page.ts'
import { renderMetrics } from './docs/metrics.ts'
import { renderObjectDefinition } from './docs/object-definition.ts'
import { renderParameters } from './docs/parameters.ts'
import { withPermissions } from './docs/permissions.ts'
import { withSnapshotContent } from './docs/snapshot-content.ts'

const PAGES: Readonly<Record<string, (before: string) => string>> = {
  'docs/reference/api.md': withCalls,
  'docs/reference/cli.md': withCommands,
  'docs/reference/configuration.md': renderConfiguration,
  'docs/reference/errors.md': renderErrors,
  'docs/reference/limits.md': renderLimits,
  'docs/reference/metrics.md': renderMetrics,
  'docs/reference/parameters.md': renderParameters,
  'docs/reference/snapshots.md': withSnapshotContent,
  'docs/reference/permissions.md': withPermissions,
  'docs/reference/scaling-rules.md': withBounds,
  'deploy/helm/waiter/crds/waitertokens.yaml': renderObjectDefinition,
  'deploy/kubernetes/base/waitertokens.yaml': renderObjectDefinition,
}

const isCheck = process.argv.includes('--check')
for (const [file, render] of Object.entries(PAGES)) {
  const before = existsSync(file) ? readFileSync(file, 'utf8') : ''
  const after = render(before)
  if (after === before) continue
  if (!isCheck) {
    writeFileSync(file, after)
    continue
  }
  console.error(`${file} does not match the code: run npm run gen:docs and commit the result`)
  process.exitCode = 1
}
