import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { wrapForKeptPaths } from '../../src/kubernetes/spec/kept-script.ts'

const KEEP = ['HOME', 'var/shop.db', "it's here", 'seed', 'v1.0/']

/** Each pod has a fresh copy of the release, and all have one data directory. */
function begin(t: Test) {
  const root = t.testdir({ data: {}, code: { seed: { first: 'from the release' } } })
  const data = join(root, 'data')
  const start = (pod: string, command: string) => {
    const release = join(root, pod, 'release')
    if (mkdirSync(release, { recursive: true }) !== undefined) cpSync(join(root, 'code'), release, { recursive: true })
    return promisify(execFile)('/bin/sh', ['-c', wrapForKeptPaths(command, KEEP, { data, release })], { cwd: release })
  }
  const run = async (pod: string, command: string): Promise<string> => (await start(pod, command)).stdout
  return { data, start, run }
}

t.test('kept paths begin with the files of the release, and outlive the pod', async t => {
  const { data, run } = begin(t)
  t.equal(await run('a', 'cat seed/first; test -d v1.0 && test ! -e var/shop.db'), 'from the release')
  await run('a', `printf 1 >var/shop.db; printf 2 >"it's here/x"; printf 3 >seed/first; printf 4 >$HOME/x`)
  t.equal(await run('b', `cat var/shop.db "it's here/x" seed/first $HOME/x`), '1234')
  t.equal(readFileSync(join(data, '.kept/var%shop.db/shop.db'), 'utf8'), '1', 'the layout is that of a host')
})

t.test('a file that replaces its link is saved at an exit, at a stop, and at a restart after a kill', async t => {
  const { data, start, run } = begin(t)
  const replace = (text: string): string => `printf ${text} >new; mv new var/shop.db`
  await t.rejects(run('a', `${replace('exit')}; exit 7`), { code: 7 })
  t.equal(await run('b', 'cat var/shop.db'), 'exit')

  const stopping = start(
    'c',
    `trap '${replace('stop')}; exit' TERM; echo ready; for _ in $(seq 600); do sleep 0.05; done`,
  )
  await once(stopping.child.stdout as NodeJS.ReadableStream, 'data')
  stopping.child.kill('SIGTERM')
  await stopping.catch(() => undefined)
  t.equal(await run('d', 'cat var/shop.db'), 'stop')

  await t.rejects(run('e', `${replace('kill')}; kill -KILL $PPID`), { signal: 'SIGKILL' })
  t.equal(await run('e', 'cat var/shop.db'), 'kill')
  t.equal(readFileSync(join(data, '.kept.previous/var%shop.db/shop.db'), 'utf8'), 'stop')
})

t.test('a second save keeps what the link had, and the next pod finishes an interrupted one', async t => {
  const { data, run } = begin(t)
  await run('a', 'printf old >seed/first; rm seed; mkdir seed; printf new >seed/first')
  t.equal(await run('a', 'cat seed/first'), 'new', 'the restart saves again')
  t.equal(readFileSync(join(data, '.kept.previous/seed/seed/first'), 'utf8'), 'old')
  renameSync(join(data, '.kept/seed'), join(data, '.kept.next/seed'))
  t.equal(await run('b', 'cat seed/first'), 'new')
})

t.test('a directory that replaces its link is merged, and a file in its place deletes nothing', async t => {
  const { data, run } = begin(t)
  await run('a', 'mkdir seed/in; printf old | tee seed/in/photo seed/db seed/db-wal')
  for (const name of ['.b', 'c d'])
    await run(name, `rm seed; mkdir -p seed/in; printf new | tee 'seed/in/${name}' seed/db`)
  t.equal(await run('e', 'cd seed; cat in/photo in/.b in/c* db; test ! -e db-wal'), 'oldnewnewnew')
  for (const pod of ['f', 'g']) await run(pod, 'rm seed; printf file >seed')
  t.equal(readFileSync(join(data, '.kept.previous/seed/seed~/in/photo'), 'utf8'), 'old')
})

t.test('a command without such paths is not wrapped, and one without a release starts in HOME', async t => {
  const places = { data: t.testdir(), release: undefined }
  t.equal(wrapForKeptPaths('serve', ['/data'], places), 'serve')
  const { stdout } = await promisify(execFile)('/bin/sh', ['-c', wrapForKeptPaths('pwd', ['HOME'], places)])
  t.equal(stdout, `${places.data}/.kept/HOME\n`)
})
