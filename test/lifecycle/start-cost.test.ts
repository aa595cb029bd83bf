import { isAscii } from 'node:buffer'
import { execFileSync, spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'

/** Every module costs time and memory in every process, and one careless import adds a hundred of them. */
const OPTIONAL =
  /\/(acme|containers|croner|kubernetes|@kubernetes|mesos|marathon|composite|redis|ioredis|@opentelemetry)\//

for (const [program, unwanted] of [
  ['server/src/launch.ts', /\/(@grpc|hono|raft-ts|proxy|fleet|yaml|classic|auth)\//],
  ['server/src/control/control-main.ts', /\/(zod|yaml|hono|proxy)\//],
  ['server/src/router/router-main.ts', /\/(yaml|raft-ts|schedulers|packages\/dashboard)\//],
  ['cli/src/program.ts', /\/(zod|yaml|server)\//],
] as const) {
  t.test(`${program} loads no module that it does not need`, async t => {
    const loaded = listModules(`./packages/${program}`)
    t.ok(loaded.includes('/packages/base/src/index.ts'))
    t.strictSame(
      loaded.filter(path => unwanted.test(path) || OPTIONAL.test(path)),
      [],
    )
  })
}

t.test('the process of waiter up loads neither the other commands, nor a router, nor the schema', async t => {
  const { stdout, stderr } = spawnSync(process.execPath, ['packages/cli/bin/waiter.mjs', 'up', '--help'], {
    env: { NODE_DEBUG_NATIVE: 'COMPILE_CACHE' },
    encoding: 'utf8',
  })
  t.match(stdout, 'waiter up')
  // In the build, the code of each source file follows a comment with its path.
  const sources = [...new Set(stderr.match(/\bdist\/[\w-]+\.js/g))].flatMap(
    chunk => readFileSync(chunk, 'utf8').match(/^\/\/ (?:packages|node_modules)\/.*/gm) ?? [],
  )
  t.ok(sources.includes('// packages/server/src/launch.ts'))
  t.strictSame(
    sources.filter(path => /\/(commander|@grpc|router|yaml|classic|re2js)\//.test(path)),
    [],
  )
})

t.test('the build has no library that is imported only for unused features', async t => {
  t.notMatch(readFileSync('dist/LICENSES.txt', 'utf8'), '===== protobufjs ')
})

t.test('the build keeps the connect timeout of gRPC, whose module exports only constants', async t => {
  const chunks = readdirSync('dist').filter(name => name.endsWith('.js'))
  t.ok(chunks.some(name => readFileSync(`dist/${name}`, 'utf8').includes('.prototype.connect = limitTime')))
})

t.test('the waiter command uses a compile cache by default', async t => {
  const env = { NODE_DEBUG_NATIVE: 'COMPILE_CACHE' }
  const { stderr } = spawnSync(process.execPath, ['packages/cli/bin/waiter.mjs', '--version'], {
    env,
    encoding: 'utf8',
  })
  t.ok(stderr.includes('dist/cli-main.js'))
})

t.test('V8 can keep the text of the build with one byte for each character', async t => {
  const programs = ['dist/control-main.js', 'dist/router-main.js'].map(path => readFileSync(path, 'utf8'))
  const chunks = programs.flatMap(text => [...text.matchAll(/ from "\.\/(.+)"/g)].map(([, name]) => `dist/${name}`))
  t.ok(chunks.length > 0)
  t.strictSame(
    chunks.filter(path => !isAscii(readFileSync(path))),
    [],
  )
})

t.test('a router loads the implementation of fetch only for its first API call', async t => {
  const script = `import('./dist/router-main.js').then(() => console.log(process.moduleLoadList.join()))`
  const loaded = execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' })
  t.match(loaded, 'NativeModule http2')
  t.notMatch(loaded, 'undici')
})

t.test('the Kubernetes driver does not load the implementation of fetch', async t => {
  const [chunk] = /kubernetes-[\w-]{8}\.js/.exec(readFileSync('dist/control-main.js', 'utf8')) ?? []
  const script = `import('./dist/${chunk}').then(() => console.log(process.moduleLoadList.join()))`
  const loaded = execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' })
  t.match(loaded, 'NativeModule https')
  t.notMatch(loaded, 'undici')
})

/** What an import of this file loads, as paths within the checkout. */
function listModules(file: string): readonly string[] {
  const script = `
    const urls = new Set()
    require('node:module').registerHooks({
      resolve(specifier, context, next) {
        const found = next(specifier, context)
        urls.add(found.url)
        return found
      },
    })
    import('${file}').then(() => console.log([...urls].join('\\n')))`
  const root = new URL('../..', import.meta.url).href
  return execFileSync(process.execPath, ['-e', script], { encoding: 'utf8' }).replaceAll(root, '/').split('\n')
}
