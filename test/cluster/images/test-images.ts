// Small images, made of this machine's own programs.

import { addBusyBox, copyProgram, createLayer } from '../../support/namespaces/layers.ts'
import { REGISTRY } from '../layout.ts'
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
  const tools = await createLayer(async root => {
    await copyProgram('perl', root, 'usr/bin/perl')
    await addBusyBox(root)
  })
  await pushImage(IMAGES.pause, { layers: [tools], config: { Env, Entrypoint: ['sleep', 'infinity'], User: '65535' } })
  await pushImage(IMAGES.noShell, { layers: [node], config: { Env } })
  await pushImage(IMAGES.shell, { from: IMAGES.noShell, layers: [tools] })
}
