// Runs several test files in one process, which loads tap and the code under test only once: `node test-suite.mjs FILE...`.
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { loadTap } from './load-tap.mjs'

// When tap is loaded, it puts the arguments into the names of test directories. One file keeps those names short and unique.
const files = [process.argv[2], ...process.argv.splice(3)]
const t = await loadTap()

// Loading blocks the event loop, on a busy machine for seconds. A test that had begun would see its time-outs expire.
const loaded = Promise.withResolvers()
t.before(() => loaded.promise)
try {
  for (const file of files) {
    t.comment(file)
    await import(pathToFileURL(resolve(file)).href)
  }
} finally {
  loaded.resolve()
}
