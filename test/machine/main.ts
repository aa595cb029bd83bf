/** Boots Debian under User-Mode Linux, without a network device, and runs `scenario.sh` in it. It needs root. */
import { execFileSync, spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { findNode } from '@waiter/testkit'
import { COMMITS, LATEST_RELEASE } from '../support/released.ts'

const BOOTS = 3
/** Ends only a guest that hangs. A boot takes up to two minutes, and several times as long on a busy machine. */
const BOOT_SECS_MAX = '900'
const CONSOLE_LINES_SHOWN = 30
const PACKAGES = '--include=systemd,systemd-sysv,dbus,curl,openssl,procps,passwd,mount,libstdc++6,libatomic1'
const UNIT = `[Unit]
Wants=multi-user.target
After=multi-user.target
[Service]
Type=oneshot
StandardOutput=tty
ExecStart=/bin/bash /srv/scenario.sh
`

const { suite } = parseArgs({ options: { suite: { type: 'string', default: 'bookworm' } } }).values
const work = mkdtempSync(join(tmpdir(), 'waiter-machine-'))
const root = join(work, 'root')
const run = (program: string, ...args: string[]) => execFileSync(program, args, { stdio: ['ignore', 2, 2] })

/** Builds a checkout, and copies what its package would have, with its Node. */
function install(checkout: string, name: string): void {
  run(findNode(checkout), join(checkout, 'scripts/package/bundle.ts'))
  cpSync(findNode(checkout), join(root, 'srv', name, 'node'))
  for (const part of ['package.json', 'LICENSE', 'deploy', 'dist'])
    cpSync(join(checkout, part), join(root, 'srv', name, part), { recursive: true })
}

function createDisk(): void {
  run('mmdebstrap', '--quiet', '--variant=essential', PACKAGES, suite, root, 'http://deb.debian.org/debian')
  const released = join(work, 'released')
  mkdirSync(released)
  run('sh', '-ec', 'git archive "$0" | tar -x -C "$1"', COMMITS[LATEST_RELEASE], released)
  run('npm', 'install', '--prefix', released, '--no-save', '--omit=dev', '--ignore-scripts')
  install(released, 'old')
  install('.', 'new')
  cpSync(process.execPath, join(root, 'usr/local/bin/node'), { dereference: true })
  cpSync('test/machine/scenario.sh', join(root, 'srv/scenario.sh'))
  writeFileSync(join(root, 'etc/systemd/system/scenario.service'), UNIT)
  run('mke2fs', '-q', '-t', 'ext4', '-d', root, join(work, 'disk'), '8G')
}

/** Returns the lines that the scenario has written during one boot. A boot that ends early counts as a failure. */
function boot(): readonly string[] {
  const log = join(work, 'console')
  const kernel = ['mem=3G', `ubd0=${work}/disk`, 'root=/dev/ubda', 'rw', `uml_dir=${work}`]
  const terminal = ['con=null', 'ssl=null', 'con0=null,fd:1', 'quiet', 'systemd.unit=scenario.service']
  // When it halts, the kernel signals its whole process group.
  const script = `exec setsid -w timeout -k 3 ${BOOT_SECS_MAX} linux.uml "$@" </dev/null >"$0" 2>&1`
  spawnSync('sh', ['-c', script, log, ...kernel, ...terminal], { env: { ...process.env, TMPDIR: '/dev/shm' } })
  const text = readFileSync(log, 'utf8')
  const lines: readonly string[] = text.match(/(?<=scenario: ).*/g) ?? []
  if (lines.some(line => /^(finished|FAILED)/.test(line))) return lines
  const failure = `FAILED to finish: the guest has crashed, or has taken ${BOOT_SECS_MAX} s. Its console ends with:`
  return [...lines, failure, ...text.split('\n').slice(-CONSOLE_LINES_SHOWN)]
}

try {
  createDisk()
  const lines: string[] = []
  const count = (word: string): number => lines.filter(line => line.startsWith(word)).length
  for (let boots = 0; boots < BOOTS && count('FAILED') === 0; boots++) {
    const written = boot()
    console.log(written.join('\n'))
    lines.push(...written)
  }
  const failed = count('FAILED')
  console.log(`${count('passed')} passed, ${failed} failed`)
  process.exitCode = failed === 0 ? 0 : 1
} finally {
  rmSync(work, { recursive: true, force: true })
}
