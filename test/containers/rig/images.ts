// Small images, made of this machine's own programs.
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { addBusyBox, copyProgram, createLayer } from '../../support/namespaces/layers.ts'
import { type ImageContent, pushImage as pushTo } from '../../support/namespaces/registry.ts'
import { OPEN_REGISTRY, PRIVATE_REGISTRY } from './layout.ts'

export const IMAGES = {
  /** This image runs `server.pl` on `$PORT`, and has no shell. */
  web: `${OPEN_REGISTRY.name}/web:1`,
  /** This image is like `web`, but ignores `$PORT`: it listens on 8080. */
  fixedPort: `${OPEN_REGISTRY.name}/fixed-port:1`,
  /** This image is `web` with BusyBox. */
  shell: `${OPEN_REGISTRY.name}/shell:1`,
  /** This image is like `web`, answers `private`, and needs the login. */
  private: `${PRIVATE_REGISTRY.name}/private:1`,
} as const

/** Creates an image in either registry, or moves its tag, and returns its digest. `from` is of the same registry. */
export function pushImage(image: string, content: ImageContent): Promise<string> {
  return pushTo(image.startsWith(PRIVATE_REGISTRY.name) ? PRIVATE_REGISTRY : OPEN_REGISTRY, image, content)
}

export async function pushTestImages(): Promise<void> {
  const [server, busyBox] = await Promise.all([createLayer(addServer), createLayer(addBusyBox)])
  const config = { Env: ['PATH=/usr/local/bin:/usr/bin:/bin'], Cmd: ['perl', '/server.pl'] }
  await pushImage(IMAGES.web, { layers: [server], config })
  const fixed = { Env: ['FIXED_PORT=8080'], ExposedPorts: { '8080/tcp': {} } }
  await Promise.all([
    pushImage(IMAGES.fixedPort, { from: IMAGES.web, config: fixed }),
    pushImage(IMAGES.shell, { from: IMAGES.web, layers: [busyBox] }),
    pushImage(IMAGES.private, { layers: [server], config: { ...config, Env: [...config.Env, 'VERSION=private'] } }),
  ])
}

async function addServer(root: string): Promise<void> {
  await copyProgram('perl', root, 'usr/bin/perl')
  copyFileSync(join(import.meta.dirname, 'server.pl'), join(root, 'server.pl'))
}
