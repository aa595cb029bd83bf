import { spawn, spawnSync } from 'node:child_process'
import { chmodSync, chownSync, cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { request, startGuard, within } from '@waiter/testkit'
import t from 'tap'
import { readDockerfile, runBuildStage } from '../support/image-files.ts'

const START_MS_MAX = 90_000
const isRoot = process.getuid?.() === 0

t.test('Waiter runs from the files of the image, as its user, and writes only into its data directory', async t => {
  const instructions = readDockerfile()
  const read = (name: string): string => instructions.findLast(one => one.name === name)?.text ?? ''
  const [uid = 0, gid = 0] = read('USER').split(':').map(Number)
  t.ok(uid > 0 && gid > 0, 'the image names its user by number, so that Kubernetes can tell that it is not root')

  const scratch = mkdtempSync(join(tmpdir(), 'waiter-image-'))
  const guard = startGuard(scratch, true)
  const image = join(scratch, 'image')
  const data = join(scratch, 'data')
  t.teardown(() => {
    if (!isRoot) spawnSync('chmod', ['-R', 'u+w', image])
    rmSync(scratch, { recursive: true, force: true })
    guard.dismiss()
  })
  cpSync(process.execPath, join(image, 'bin/node'))
  renameSync(runBuildStage(scratch), join(image, 'waiter'))
  symlinkSync(join(image, 'waiter/packages/cli/bin/waiter.mjs'), join(image, 'bin/waiter'))
  mkdirSync(data)
  if (isRoot) {
    chmodSync(scratch, 0o711)
    chownSync(data, uid, gid)
  } else spawnSync('chmod', ['-R', 'a-w', image])

  const [init, separator, program, ...others] = JSON.parse(read('ENTRYPOINT')) as string[]
  t.strictSame([init, separator, program, others], ['tini', '--', 'waiter', []], 'an init comes first')
  const command = JSON.parse(read('CMD')) as string[]
  const here = ['--host', '127.0.0.1', '--port', '0', '--data-dir', data, '--nodes', '1', '--workers', '1', '--json']
  const child = spawn(join(image, 'bin/waiter'), [...command, ...here], {
    cwd: data,
    env: { PATH: `${join(image, 'bin')}:/usr/bin:/bin` },
    stdio: ['ignore', 'pipe', 'pipe'],
    ...(isRoot ? { uid, gid } : {}),
  })
  let log = ''
  child.stderr.on('data', (chunk: Buffer) => {
    log += chunk.toString()
  })
  const ended = new Promise<number | string | null>(resolve =>
    child.once('exit', (code, signal) => resolve(code ?? signal)),
  )
  const ready = new Promise<string>((resolve, reject) => {
    createInterface(child.stdout).once('line', resolve)
    void ended.then(how => reject(new Error(`it ended with ${how}:\n${log}`)))
  })
  const { routers } = JSON.parse(await within(ready, 'Waiter to get ready', { timeoutMs: START_MS_MAX }))
  const port = Number(new URL(routers[0]).port)
  t.match(await request({ port, path: '/status' }), { status: 200, text: '{"status":"ok"}' })
  child.kill('SIGTERM')
  t.equal(await ended, 0, 'SIGTERM ends it in order')
})
