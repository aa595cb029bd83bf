import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { KubernetesClient, startFakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { loadSettings } from '../../../packages/server/src/config/load-settings.ts'
import { toServicesConfig } from '../../../packages/server/src/config/services-config.ts'
import { planNodePorts } from '../../../packages/server/src/host.ts'
import { overridesOf, parseOptions, type StartOptions } from '../../../packages/server/src/launcher/options.ts'
import { addAccount } from './double.ts'
import { deployPath, readManifest, readRules } from './manifests.ts'

const POD_IP = '10.0.0.7'
const POD_VARIABLES: Readonly<Record<string, string>> = {
  POD_NAME: 'waiter-control-0',
  POD_IP,
  CONTROL_DOMAIN: 'waiter-control.waiter.svc',
}

/** Stands for the volumes of the service account, of the Secret and of the scripts. */
const directory = t.testdir(readManifest('scripts.yaml', 'ConfigMap').data)
let adminKey = ''

t.test('the Job creates the Secret once', async t => {
  await using cluster = await startFakeCluster()
  using client = new KubernetesClient(cluster.kubeconfigPath)
  const authority = JSON.parse(cluster.kubeconfig()).clusters[0].cluster['certificate-authority-data']
  writeFileSync(join(directory, 'ca.crt'), atob(authority))
  writeFileSync(join(directory, 'namespace'), 'default')
  const { hostname, port } = new URL(cluster.url)
  const env = { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port }
  const runJob = async (rules = readRules('secret-job.yaml')): Promise<Record<string, string>> => {
    writeFileSync(join(directory, 'token'), addAccount(cluster, rules))
    await promisify(execFile)(process.execPath, [join(directory, 'create-secret.mjs'), directory], { env })
    return JSON.parse((await client.call('GET', '/api/v1/namespaces/default/secrets/waiter')).text).data
  }

  await t.rejects(runJob([]), /Cannot create the Secret waiter: 403/, 'a refusal fails the Job')
  const data = await runJob()
  t.strictSame(await runJob(), data, 'a second run changes nothing')
  for (const [name, value] of Object.entries(data)) writeFileSync(join(directory, name), atob(value))
  adminKey = atob(data['admin-key'] ?? '')
})

for (const [kind, file] of Object.entries({ StatefulSet: 'control.yaml', Deployment: 'router.yaml' }))
  t.test(`Waiter accepts the arguments, configuration and Secret of the ${kind}`, async t => {
    const pod = readManifest(file, kind).spec.template.spec
    const variables: { name: string; value: string }[] = pod.containers[0].env
    const files = variables.filter(({ name }) => name.endsWith('_FILE'))
    const environment = Object.fromEntries(files.map(({ name, value }) => [name, join(directory, basename(value))]))
    const args: string[] = pod.containers[0].args
    const expanded = args.map(word => word.replaceAll(/\$\((\w+)\)/g, (whole, name) => POD_VARIABLES[name] ?? whole))
    const options = parseOptions(expanded.slice(1)) as StartOptions
    const settings = loadSettings(deployPath('waiter.yaml'), environment, overridesOf(options))

    const keys = [{ user: 'admin', sha256: createHash('sha256').update(adminKey).digest('hex') }]
    t.match(settings['authenticator-config'], { kind: 'api-keys', 'api-keys': { keys } }, 'the admin key is needed')
    t.equal(settings['password-store-config'].configured.passwords.length, 1, 'the nodes share a secret')
    t.equal(pod.containers[0].ports.at(-1).containerPort, settings.port)
    if (options.roles === 'router')
      t.ok(toServicesConfig(settings).waiterHostnames.includes(POD_IP), 'scrapes reach the API at the pod IP')
    t.strictSame([options.hasLauncher, settings.workers], [false, 1], 'the pod has one process')
    for (const seed of options.join)
      t.ok(seed.endsWith(`:${planNodePorts(settings).grpc(0)}`), `${seed} is a gRPC port`)
    t.equal(settings['scheduler-config'].kubernetes.namespace, readManifest('rbac.yaml', 'Role').metadata.namespace)
    const noticeMs = Math.max(settings['shutdown-notice-ms'], settings['scheduler-config'].hosts['move-timeout-ms'])
    t.ok(pod.terminationGracePeriodSeconds * 1000 > noticeMs + settings['shutdown-grace-ms'], 'a pod has time to stop')
  })

t.test('the pods of 0.3.0 keep the script of their readiness probe during an upgrade', async t => {
  const server = createServer((_, response) => response.end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  const place = ['127.0.0.1', String((server.address() as AddressInfo).port)]
  await t.resolves(promisify(execFile)('bash', [join(directory, 'check-ready.sh'), ...place, ...place]))
})
