// Small images, made of this machine's own programs.
import { chmodSync, copyFileSync, mkdirSync, symlinkSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { run } from '../commands.ts'
import { REGISTRY } from '../layout.ts'
import { findProgram } from '../requirements.ts'
import { createLayer } from './layers.ts'
import { pushImage } from './registry.ts'

export const IMAGES = {
  /** This image has `node`, `perl` without modules, and BusyBox with `sh`, `sleep` and `wget`. */
  shell: `${REGISTRY}/shell:1`,
  /** This image has `node` and nothing else. */
  noShell: `${REGISTRY}/no-shell:1`,
  /** It is built from `deploy/docker/Dockerfile`. */
  waiter: `${REGISTRY}/waiter:dev`,
  pause: `${REGISTRY}/pause:1`,
} as const

export async function pushTestImages(): Promise<void> {
  const Env = ['PATH=/usr/local/bin:/usr/bin:/bin']
  const node = await createLayer(root => copyProgram(process.execPath, root, 'usr/local/bin/node'))
  const tools = await createLayer(addTools)
  await pushImage(IMAGES.pause, { layers: [tools], config: { Env, Entrypoint: ['sleep', 'infinity'], User: '65535' } })
  await pushImage(IMAGES.noShell, { layers: [node], config: { Env } })
  await pushImage(IMAGES.shell, { from: IMAGES.noShell, layers: [tools] })
}

async function addTools(root: string): Promise<void> {
  await copyProgram(findProgram('perl') ?? 'perl', root, 'usr/bin/perl')
  await copyProgram(findProgram('busybox') ?? 'busybox', root, 'bin/busybox')
  for (const name of (await run('busybox', ['--list'])).trim().split('\n'))
    if (name !== 'busybox') symlinkSync('busybox', join(root, 'bin', name))
  mkdirSync(join(root, 'tmp'))
  chmodSync(join(root, 'tmp'), 0o1777)
}

async function copyProgram(program: string, root: string, target: string): Promise<void> {
  copy(program, join(root, target))
  // `ldd` fails for a program that needs no libraries.
  const libraries = (await run('ldd', [program]).catch(() => '')).match(/\/\S+/g) ?? []
  for (const library of libraries) copy(library, join(root, library))
}

function copy(source: string, target: string): void {
  mkdirSync(dirname(target), { recursive: true })
  copyFileSync(source, target)
}
