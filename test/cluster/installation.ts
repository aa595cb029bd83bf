// The one installation by Helm that the tests share.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { readExamples } from '../support/console-examples.ts'
import { run } from '../support/namespaces/commands.ts'
import { LATEST_RELEASE, ROOT } from '../support/released.ts'
import { apply, findWaiter, get } from './fixture.ts'
import { sourceOf } from './images/waiter-image.ts'

const GUIDE = join(ROOT, 'docs/operations/kubernetes-install.md')
const VALUES = '--values test/cluster/values.yaml'
/** The guide sets `objectNamespaces` by a flag, and a flag wins over a file. */
const OPTIONS = `${VALUES} --set 'objectNamespaces={default,team}' --timeout 280s`
const CONTROL_PODS = 3
const ROUTER_PODS = 2

export interface Members {
  readonly leader: string | null
  readonly members: readonly { host: string; role: string; 'active?': boolean }[]
  readonly routers: readonly unknown[]
}

export async function installWaiter(): Promise<void> {
  await installChart(ROOT, 'dev')
  await untilSettled()
}

/** Installs the chart and the image of the latest release, with the values of that release's own tests. */
export function installReleasedWaiter(): Promise<void> {
  return installChart(sourceOf(LATEST_RELEASE), LATEST_RELEASE)
}

/** Installs a chart that `npm run release` has packed. It names its image itself. */
export async function installPackedChart(file: string): Promise<void> {
  const command = readCommandsFrom('helm install')[0].replace('deploy/helm/waiter', '"$0"')
  await run('bash', ['-c', `${command} ${VALUES} --timeout 280s`, file], { cwd: ROOT })
}

async function installChart(source: string, tag: string): Promise<void> {
  await apply({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'team' } })
  const [command] = readCommandsFrom('helm install')
  await run('bash', ['-c', `${command} ${OPTIONS} --set image.tag=${tag}`], { cwd: source })
}

/** Runs the commands of the manual's section "Upgrade". The result is the installation that `installWaiter` makes. */
export async function upgradeReleasedWaiter(): Promise<void> {
  const commands = /^## Upgrade\n.*?```sh\n(.*?)\n```/ms.exec(readFileSync(GUIDE, 'utf8'))?.[1]
  if (commands === undefined) throw new Error(`${GUIDE} shows no upgrade.`)
  await run('bash', ['-ec', `${commands.replace('tag=NEW', 'tag=dev')} ${VALUES}`], { cwd: ROOT })
}

export async function upgradeWaiter(tag: string): Promise<void> {
  const command = readCommandsFrom('helm install')[0].replace('helm install', 'helm upgrade')
  await run('bash', ['-c', `${command} ${OPTIONS} --set image.tag=${tag}`], { cwd: ROOT })
}

/** Returns the commands that the manual shows, beginning with the first one that starts with `first`. */
export function readCommandsFrom(first: string): [string, ...string[]] {
  const commands = readExamples(readFileSync(GUIDE, 'utf8')).map(({ command }) => command)
  const index = commands.findIndex(command => command.startsWith(first))
  if (index < 0) throw new Error(`${GUIDE} shows no \`${first}\`.`)
  return commands.slice(index) as [string, ...string[]]
}

/** Waits until all pods of Waiter are ready, no old one is left, and the leader has all of them. */
export async function untilSettled(): Promise<Members> {
  const { url, key } = await findWaiter()
  const check = async (): Promise<Members> => {
    const response = await fetch(`${url}/cluster/members`, { headers: { authorization: `Bearer ${key}` } })
    const view = (await response.json()) as Members
    const voters = view.members?.filter(member => member.role === 'voter' && member['active?'])
    if (view.leader === null || voters?.length !== CONTROL_PODS || view.routers.length !== ROUTER_PODS)
      throw new Error(`The members are ${JSON.stringify(view)}`)
    const pods = await listWaiterPods()
    if (pods.length !== CONTROL_PODS + ROUTER_PODS || !pods.every(pod => pod.isReady))
      throw new Error(`The pods are ${JSON.stringify(pods)}`)
    return view
  }
  return eventually(check, 'the installation to settle', { everyMs: 1_000, timeoutMs: 180_000 })
}

export interface Pod {
  readonly name: string
  readonly uid: string
  readonly node: string
  readonly image: string
  /** A terminating pod is not ready. */
  readonly isReady: boolean
}

export function listWaiterPods(component = 'control,router'): Promise<Pod[]> {
  return listPods('--namespace=waiter', `--selector=app.kubernetes.io/component in (${component})`)
}

export async function listPods(...args: readonly string[]): Promise<Pod[]> {
  const pods: Pod[] = []
  for (const { metadata, spec, status } of (await get('pods', ...args)).items) {
    const isReady = metadata.deletionTimestamp === undefined && status.containerStatuses?.[0].ready === true
    pods.push({ name: metadata.name, uid: metadata.uid, node: spec.nodeName, image: spec.containers[0].image, isReady })
  }
  return pods
}
