import { writeFileSync } from 'node:fs'
import { eventually } from '@waiter/testkit'
import type { Registry } from '../../support/namespaces/registry.ts'
import { startDaemon } from './daemons.ts'
import { STATE } from './layout.ts'

/** The registry reads only bcrypt. This is the hash of the password in `layout.ts`. */
const PASSWORD_HASH = '$2b$04$abcdefghijklmnopqrstuuXcjcm5avyCiJoD2uS24xa2lb6fjMB3G'

export async function startRegistry({ url, login }: Registry): Promise<void> {
  const name = login === undefined ? 'open-registry' : 'private-registry'
  const path = `${STATE}/${name}`
  if (login !== undefined) writeFileSync(`${path}.htpasswd`, `${login.username}:${PASSWORD_HASH}\n`)
  const config = {
    version: '0.1',
    log: { level: 'warn' },
    http: { addr: new URL(url).host, secret: 'test' },
    storage: { filesystem: { rootdirectory: path }, delete: { enabled: true } },
    auth: login && { htpasswd: { realm: 'test', path: `${path}.htpasswd` } },
  }
  writeFileSync(`${path}.yaml`, JSON.stringify(config))
  startDaemon(name, ['docker-registry', 'serve', `${path}.yaml`])
  await eventually(() => fetch(url).catch(() => undefined), `the ${name} to answer`)
}
