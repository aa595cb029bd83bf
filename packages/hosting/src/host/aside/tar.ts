import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chown, lstat } from 'node:fs/promises'
import { PassThrough, type Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { openDirectory } from '@waiter/drivers/process-parts'
import type { Survey } from './survey.ts'

const ERROR_CHARS_MAX = 500
/** The exit code with which tar says that a file changed while it was read. */
const CHANGED = 1
/** Does in tar what `knownPathOf` does. Each repetition restores one slash, of which a kept path has fewer than 50. */
const TO_KNOWN_PATHS: readonly string[] = [
  ...Array<string>(50).fill('--transform=s,^([.]/[.]waiter-kept/[^%]+)%([^%]),\\1/\\2,xS'),
  '--transform=s,^[.]/[.]waiter-kept/([^%]+)%%before,./\\1,xS',
]

/** Packs the written files of a directory. The stream fails if a file is missing in it. */
export async function packFiles(
  directory: string,
  { written, isComplete }: Survey,
  renames: readonly string[] = TO_KNOWN_PATHS,
): Promise<Readable> {
  const recursion = isComplete ? '--no-recursion' : '--recursion'
  const args = ['-cf', '-', ...renames, recursion, '--sparse', '--null', '-T', '-']
  const { child, ended } = await startTar(directory, args)
  const archive = new PassThrough().on('error', () => undefined).on('close', () => child.kill('SIGKILL'))
  child.stdout.pipe(archive, { end: false })
  child.stdin.end(isComplete ? written.map(({ path }) => `./${path}\0`).join('') : '.\0')
  void ended.then(failure => (failure === undefined ? archive.end() : archive.destroy(failure)))
  return archive
}

/** Copies the written files into a directory on another file system. */
export async function copyFiles(from: string, found: Survey, to: string): Promise<void> {
  const { uid, gid } = await lstat(from)
  if (process.getuid?.() === 0) await chown(to, uid, gid)
  const archive = await packFiles(from, found, [])
  // With the option, tar reads until its input closes. Otherwise it could exit first, which breaks the pipeline.
  const { child, ended } = await startTar(to, ['-xf', '-', '--ignore-zeros'])
  child.stdout.resume()
  const [broken, failure] = await Promise.all([pipeline(archive, child.stdin).catch((error: Error) => error), ended])
  if (failure ?? broken) throw failure ?? broken
}

/** Runs tar as the owner of a directory, so that no link leads it to a file that this user could not reach. */
async function startTar(directory: string, args: readonly string[]) {
  await using handle = await openDirectory(directory)
  const { uid, gid } = await handle.stat()
  const user = process.getuid?.() === 0 ? { uid, gid } : {}
  const cwd = `/proc/${process.pid}/fd/${handle.fd}`
  const child = spawn('tar', args, { cwd, env: { PATH: process.env['PATH'] }, ...user })
  if (child.pid === undefined) throw (await once(child, 'error'))[0]
  let said = ''
  child.stdin.on('error', () => undefined)
  child.stderr.on('data', chunk => {
    said = `${said}${chunk}`.slice(0, ERROR_CHARS_MAX)
  })
  // Node discards the output of a child that has ended, unless somebody listens.
  const stdout = child.stdout.pipe(new PassThrough())
  const ended = Promise.all([once(child, 'close'), once(stdout, 'end')]).then(([[code]]) => {
    if (code === 0) return undefined
    return new Error(code === CHANGED ? `${said.trim()}. Stop the application first` : said.trim() || 'tar was stopped')
  })
  const kill = (signal: NodeJS.Signals): void => {
    child.kill(signal)
    stdout.resume()
  }
  return { child: { stdin: child.stdin, stdout, kill }, ended }
}
