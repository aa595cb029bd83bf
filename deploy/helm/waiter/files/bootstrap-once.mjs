// Lets waiter-control-0 start a new cluster once in the life of an installation, by writing the file of `--bootstrap-if`.
// An annotation of the ConfigMap waiter-bootstrap records that there is a cluster. No manifest has it, so upgrades keep it.
// Usage: node bootstrap-once.mjs SERVICE-ACCOUNT-DIRECTORY DATA-DIRECTORY POD-NAME
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'

const ANNOTATION = 'waiter/bootstrapped'
const TIMEOUT_MS = 5_000

const [account, data, pod] = process.argv.slice(2)
const read = name => readFileSync(join(account, name), 'utf8')
const permit = join(data, 'may-bootstrap')

async function call(method, body) {
  const outgoing = request({
    host: process.env.KUBERNETES_SERVICE_HOST,
    port: process.env.KUBERNETES_SERVICE_PORT,
    ca: read('ca.crt'),
    method,
    path: `/api/v1/namespaces/${read('namespace')}/configmaps/waiter-bootstrap`,
    headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/merge-patch+json' },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  })
  const [response] = await once(outgoing.end(JSON.stringify(body)), 'response')
  const answer = await text(response)
  if (response.statusCode === 200) return JSON.parse(answer)
  throw new Error(`Cannot use the ConfigMap waiter-bootstrap: ${response.statusCode} ${answer}`)
}

const record = () => call('PATCH', { metadata: { annotations: { [ANNOTATION]: 'true' } } })

if (existsSync(join(data, 'members.json'))) {
  // A member must start even while the API server is down.
  await record().catch(error => console.error(error.message))
} else if (pod === 'waiter-control-0') {
  if (existsSync(permit) || (await call('GET')).metadata.annotations?.[ANNOTATION] === undefined) {
    writeFileSync(permit, '')
    await record()
  } else
    console.log(
      'This pod has no data, and waits for the existing cluster. If all volumes are lost, run: ' +
        `kubectl -n ${read('namespace')} annotate configmap waiter-bootstrap ${ANNOTATION}- and delete this pod.`,
    )
}
