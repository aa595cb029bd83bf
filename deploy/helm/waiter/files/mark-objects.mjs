// Tells the WaiterToken objects of a removed installation that nobody serves them.
// Arguments: SERVICE-ACCOUNT-DIRECTORY SELECTOR NAMESPACE...
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { request } from 'node:https'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const GROUP = '/apis/waiter.internal/v1alpha1'
/** The API server may accept a deleted service account for 10 s. Roles that the chart did not create still admit it then. */
const LAST_WRITE_MS = 15_000

const [account, selector, ...listed] = process.argv.slice(1)
const read = name => readFileSync(`${account}/${name}`, 'utf8')

/** Returns undefined if the object, its namespace or its definition is gone. */
async function call(method, path, body) {
  const outgoing = request({
    host: process.env.KUBERNETES_SERVICE_HOST,
    port: process.env.KUBERNETES_SERVICE_PORT,
    ca: read('ca.crt'),
    method,
    path,
    headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/merge-patch+json' },
  })
  const [response] = await once(outgoing.end(JSON.stringify(body)), 'response')
  const answer = await text(response)
  if (response.statusCode === 404) return undefined
  if (response.statusCode !== 200) throw new Error(`${method} ${path}: ${response.statusCode} ${answer}`)
  return JSON.parse(answer)
}

async function* listNames(path, query = {}) {
  let next = ''
  do {
    const page = await call('GET', `${path}?${new URLSearchParams({ ...query, limit: 50, continue: next })}`)
    for (const { metadata } of page?.items ?? []) yield metadata.name
    next = page?.metadata.continue
  } while (next)
}

const namespaces = new Set(listed)
if (selector !== '') {
  await sleep(LAST_WRITE_MS)
  for await (const name of listNames('/api/v1/namespaces', { labelSelector: selector })) namespaces.add(name)
}
const condition = {
  type: 'Ready',
  status: 'Unknown',
  reason: 'Uninstalled',
  message: 'Waiter was uninstalled. Nothing routes requests to this service until it is installed again.',
  lastTransitionTime: new Date().toISOString().replace(/\.\d+Z$/, 'Z'),
}
const status = { observedGeneration: -1, servingVersion: null, instances: null, conditions: [condition] }
for (const namespace of namespaces) {
  const path = `${GROUP}/namespaces/${namespace}/waitertokens`
  for await (const name of listNames(path)) await call('PATCH', `${path}/${name}/status`, { status })
}
