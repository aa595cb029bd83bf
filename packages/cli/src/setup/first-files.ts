/**
 * Plans the configuration files of a new installation. Setup creates them once, and the operator maintains them
 * afterwards.
 */
import { createHash, randomBytes } from 'node:crypto'
import { measureServer, renderLimits } from './limits.ts'
import { execute, type Machine, type Step } from './machine.ts'
import { readTemplate } from './release.ts'

export const ADMIN_CONFIG = '/etc/waiter/admin.json'
export const SERVER_CONFIG = '/etc/waiter/waiter.yaml'
const CERTIFICATE = '/etc/waiter/tls/site.pem'
/** The data directory, and its parents in case it does not exist yet. */
const DATA_DIRECTORIES = ['/var/lib/waiter', '/var/lib', '/var']
const KEY_BYTES = 32
/** Nothing renews this placeholder, so it lasts for a hundred years and causes no warning about its expiry. */
const SELF_SIGNED =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 36500 -subj /CN=localhost ' +
  '-addext subjectAltName=DNS:localhost -keyout -'

export function planFirstFiles(machine: Machine): readonly Step[] {
  const create = (path: string, what: string, mode: number, render: () => string): Step[] =>
    machine.has(path) ? [] : [{ text: `write ${path}: ${what}`, run: () => machine.write(path, render(), mode) }]
  // If a server configuration already exists, do not create an API key or a certificate, because that configuration
  // would not use the new files.
  if (machine.has(SERVER_CONFIG)) return []
  return [
    ...create(CERTIFICATE, 'a self-signed certificate', 0o640, () => execute('openssl', ...SELF_SIGNED.split(' '))),
    ...create(ADMIN_CONFIG, "the administrator's key, for root only", 0o600, renderAdminConfig),
    ...create(
      SERVER_CONFIG,
      'ports 80 and 443 on all addresses; the API needs a key; limits for each user; a budget for standby',
      0o644,
      () => {
        const { key } = JSON.parse(machine.read(ADMIN_CONFIG) ?? '').clusters[0].auth.bearer
        const size = measureServer(machine.locate(DATA_DIRECTORIES.find(path => machine.has(path)) ?? '/'))
        const hash = createHash('sha256').update(key).digest('hex')
        return `${readTemplate('waiter.yaml').replace('SHA256_OF_THE_KEY', hash)}\n${renderLimits(size)}`
      },
    ),
  ]
}

function renderAdminConfig(): string {
  const auth = { type: 'bearer', bearer: { key: randomBytes(KEY_BYTES).toString('base64url') } }
  return `${JSON.stringify({ clusters: [{ name: 'local', url: 'http://127.0.0.1', auth }] }, null, 2)}\n`
}
