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
    t.equal(pod.containers[0].ports[0].containerPort, settings.port)
    t.ok(toServicesConfig(settings).waiterHostnames.includes(POD_IP), 'probes reach the API at the pod IP')
    for (const seed of options.join)
      t.ok(seed.endsWith(`:${planNodePorts(settings).grpc(0)}`), `${seed} is a gRPC port`)
    t.equal(settings['scheduler-config'].kubernetes.namespace, readManifest('rbac.yaml', 'Role').metadata.namespace)
    const noticeMs = Math.max(settings['shutdown-notice-ms'], settings['scheduler-config'].hosts['move-timeout-ms'])
    t.ok(pod.terminationGracePeriodSeconds * 1000 > noticeMs + settings['shutdown-grace-ms'], 'a pod has time to stop')
  })

t.test('the readiness probe removes a pod that fails /ready only if another router passes it', async t => {
  let statuses: Readonly<Record<string, number>> = {}
  const listen = async (prefix: string): Promise<number> => {
    const server = createServer(({ url = '' }, response) => {
      const status = statuses[prefix + url] ?? 0
      if (status === 0) response.destroy()
      else response.writeHead(status).end()
    })
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void server.close())
    return (server.address() as AddressInfo).port
  }
  const [podPort, servicePort] = [await listen(''), await listen('/service')]
  const [container] = readManifest('router.yaml', 'Deployment').spec.template.spec.containers
  const { mountPath } = container.volumeMounts.find(({ name }: { name: string }) => name === 'scripts')
  const [shell, flag, line] = container.readinessProbe.exec.command
  const local = line
    .replace(mountPath, `'${directory}'`)
    .replace(/ 9091 "waiter[^"]+" 80$/, ` ${podPort} 127.0.0.1 ${servicePort}`)
  if (!local.endsWith(` ${servicePort}`)) throw new Error(`cannot point this probe at the test's server: ${line}`)
  for (const [story, status, ready, others, isReady] of [
    ['a ready pod', 200, 200, 200, true],
    ['a pod of release 0.2.0', 200, 401, 200, true],
    ['a pod that does not answer', 0, 0, 200, false],
    ['a draining pod', 503, 503, 503, false],
    ['the only pod that fails /ready', 200, 503, 200, false],
    ['all pods fail /ready', 200, 503, 503, true],
    ['the Service does not answer', 200, 503, 0, true],
  ] as const) {
    statuses = { '/status': status, '/ready': ready, '/service/ready': others }
    const probe = promisify(execFile)(shell, [flag, local], { env: { POD_IP: '127.0.0.1', PATH: process.env.PATH } })
    t.equal(await probe.then(Boolean, () => false), isReady, story)
  }
})
