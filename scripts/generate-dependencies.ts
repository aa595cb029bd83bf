/**
 * Copies the run-time dependencies of the workspaces to the root's package.json; `--check` only compares. The list must be
 * committed: npm reads it from a Git repository before it runs any script.
 */
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { COMMAND, externalDependencies, ROOT, readJson, readWorkspaces, writeJson } from './package/workspaces.ts'

const dependencies = externalDependencies(readWorkspaces(COMMAND))
for (const file of ['package.json', 'package-lock.json']) {
  const content = readJson(join(ROOT, file))
  const manifest = content.packages?.[''] ?? content
  if (isDeepStrictEqual(manifest.dependencies, dependencies)) continue
  if (process.argv.includes('--check')) {
    console.error(`the dependencies in ${file} differ from those of packages/*: run npm run gen:dependencies`)
    process.exit(1)
  }
  manifest.dependencies = dependencies
  for (const name of Object.keys(dependencies)) delete manifest.devDependencies[name]
  writeJson(join(ROOT, file), content)
}
