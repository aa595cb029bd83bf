// Usage: node create-secret.mjs SERVICE-ACCOUNT-DIRECTORY
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

/** The API server itself gives up after a minute. The Job tries again. */
const TIMEOUT_MS = 60_000

const read = name => readFileSync(join(process.argv[2], name), 'utf8')
const adminKey = randomBytes(32).toString('base64url')
const values = {
  passwords: JSON.stringify([randomBytes(32).toString('hex')]),
  'api-keys': `- { user: admin, sha256: "${createHash('sha256').update(adminKey).digest('hex')}" }\n`,
  'admin-key': adminKey,
}
const data = Object.fromEntries(Object.entries(values).map(([name, value]) => [name, btoa(value)]))

const call = request({
  host: process.env.KUBERNETES_SERVICE_HOST,
  port: process.env.KUBERNETES_SERVICE_PORT,
  ca: read('ca.crt'),
  method: 'POST',
  path: `/api/v1/namespaces/${read('namespace')}/secrets`,
  headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/json' },
  signal: AbortSignal.timeout(TIMEOUT_MS),
})
call.end(JSON.stringify({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'waiter' }, data }))
const [response] = await once(call, 'response')
const body = await text(response)
if (response.statusCode < 300) console.log('Created the Secret waiter.')
else if (response.statusCode === 409) console.log('The Secret waiter exists and was not changed.')
else throw new Error(`Cannot create the Secret waiter: ${response.statusCode} ${body}`)
