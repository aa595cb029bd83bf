// Runs on the pinned Node. tap has 270 modules, and loading them costs more than the tests of most files. This program
// joins them into the file that `test-imports.mjs` loads.
import { mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'rolldown'
import { TAP_BUNDLE } from './test-imports.mjs'

/** Some modules look for files beside their own. */
const keepLocations = {
  name: 'keep-locations',
  transform: (code, path) => code.replaceAll('import.meta.url', () => JSON.stringify(pathToFileURL(path))),
}
const { output } = await build({
  input: 'tap',
  platform: 'node',
  plugins: [keepLocations],
  resolve: { alias: { 'async-hook-domain': fileURLToPath(new URL('test-domain.mjs', import.meta.url)) } },
  // An `import` of a built-in module also loads all its lazy parts, and `require` does not.
  output: { format: 'cjs', exports: 'named', strict: true, codeSplitting: false, comments: false },
  write: false,
})
const file = fileURLToPath(TAP_BUNDLE)
// Another `npm test` may be reading the file.
const draft = `${file}.${process.pid}`
mkdirSync(dirname(file), { recursive: true })
writeFileSync(
  draft,
  `import { createRequire as createBundleRequire } from 'node:module'
const bundle = {}
;((exports, require, __filename, __dirname) => {
${output[0].code}
})(bundle, createBundleRequire(import.meta.url), import.meta.filename, import.meta.dirname)
export default bundle.default
`,
)
renameSync(draft, file)
