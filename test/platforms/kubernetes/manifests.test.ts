import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { KubernetesClient, startFakeCluster } from '@waiter/testkit/kubernetes'
import t from 'tap'
import { loadSettings } from '../../../packages/server/src/config/load-settings.ts'
import { toServicesConfig } from '../../../packages/server/src/config/services-config.ts'
import { planNodePorts } from '../../../packages/server/src/host.ts'
import { overridesOf, parseOptions, type StartOptions } from '../../../packages/server/src/launcher/options.ts'
import { addAccount } from './double.ts'
import { deployPath, type Rule, readManifest, readRules } from './manifests.ts'

const POD_IP = '10.0.0.7'
const POD_VARIABLES: Readonly<Record<string, string>> = {
  POD_NAME: 'waiter-control-0',
  POD_IP,
  CONTROL_DOMAIN: 'waiter-control.waiter.svc',
}

/** Stands for the volumes of the service account, of the Secret and of the scripts. */
const directory = t.testdir(readManifest('scripts.yaml', 'ConfigMap').data)
let adminKey = ''

/** Runs a script of the chart under a service account with these rights. */
async function runScript(
  cluster: Awaited<ReturnType<typeof startFakeCluster>>,
  rules: readonly Rule[],
  script: string,
  ...args: readonly string[]
): Promise<void> {
  const authority = JSON.parse(cluster.kubeconfig()).clusters[0].cluster['certificate-authority-data']
  writeFileSync(join(directory, 'ca.crt'), atob(authority))
  writeFileSync(join(directory, 'namespace'), 'default')
  writeFileSync(join(directory, 'token'), addAccount(cluster, rules))
  const { hostname, port } = new URL(cluster.url)
  const env = { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port }
  await promisify(execFile)(process.execPath, [join(directory, script), directory, ...args], { env })
}

t.test('the Job creates the Secret once', async t => {
  await using cluster = await startFakeCluster()
  using client = new KubernetesClient(cluster.kubeconfigPath)
  const runJob = async (rules = readRules('secret-job.yaml')): Promise<Record<string, string>> => {
    await runScript(cluster, rules, 'create-secret.mjs')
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

t.test('an installation lets its first pod start a cluster only once', async t => {
  await using cluster = await startFakeCluster()
  using client = new KubernetesClient(cluster.kubeconfigPath)
  const maps = '/api/v1/namespaces/default/configmaps'
  const install = async (): Promise<void> => {
    await client.call('DELETE', `${maps}/waiter-bootstrap`)
    await client.call('POST', maps, { metadata: { name: 'waiter-bootstrap' } })
  }
  const volumes = t.testdir({ first: {}, second: {}, third: {}, fourth: {}, member: { 'members.json': '{}' } })
  const start = async (pod: number, volume: string, rules = readRules('control.yaml')): Promise<boolean> => {
    await runScript(cluster, rules, 'bootstrap-once.mjs', join(volumes, volume), `waiter-control-${pod}`)
    return existsSync(join(volumes, volume, 'may-bootstrap'))
  }

  await install()
  t.equal(await start(1, 'second'), false, 'another pod never may')
  await t.rejects(start(0, 'first', []), /waiter-bootstrap: 403/, 'without the record, an empty pod does not start')
  t.equal(await start(0, 'first'), true)
  t.equal(await start(0, 'first'), true, 'an interrupted start goes on')
  t.equal(await start(0, 'third'), false, 'the volume is lost')

  await install()
  t.equal(await start(2, 'member', []), false, 'a member starts without the record')
  await start(2, 'member')
  t.equal(await start(0, 'fourth'), false, 'a member that was upgraded has recorded its cluster')
})
