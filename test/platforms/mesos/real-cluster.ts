import { randomUUID } from 'node:crypto'
import { userInfo } from 'node:os'
import { describeAnswer, HttpClient, readAnswer } from '../../../packages/drivers/src/mesos/api/http-client.ts'
import type { Id } from '../../../packages/drivers/src/mesos/api/messages.ts'
import type { Platform } from '../platform.ts'

/** If the test dies, Mesos removes its tasks after this time. */
const FAILOVER_TIMEOUT_SECS = 120

interface State {
  readonly get_frameworks?: { frameworks?: { framework_info: { id: Id; name: string } }[] }
  readonly get_tasks?: { tasks?: { task_id: Id; framework_id: Id }[] }
}

/** The block `scheduler-config.mesos` for the cluster that the environment names. */
export function readSettings(master: string) {
  const { MESOS_PRINCIPAL: principal, MESOS_SECRET: secret = '', MESOS_ROLE = '*', MESOS_USER } = process.env
  const credentials = principal === undefined ? undefined : { principal, secret }
  return {
    masters: master.split(',').map(address => (address.includes('://') ? address : `http://${address}`)),
    roles: [MESOS_ROLE],
    user: MESOS_USER ?? userInfo().username,
    credentials,
    'agent-credentials': credentials,
    'failover-timeout-secs': FAILOVER_TIMEOUT_SECS,
  }
}

/** A real cluster as a platform. It sees and removes only the frameworks that have its own random name. */
export function openRealCluster(settings: ReturnType<typeof readSettings>): Platform & { name: string } {
  const name = `waiter-test-${randomUUID()}`
  const http = new HttpClient(settings)
  const call = async (body: object): Promise<string> => {
    const url = new URL('/api/v1', settings.masters[0])
    const first = await http.open(url, body)
    const { location } = first.headers
    if (location !== undefined) first.resume()
    const answer = await (location === undefined ? readAnswer(first) : http.post(new URL(location, url), body))
    if (answer.status !== 200) throw new Error(`${url} answered with ${describeAnswer(answer)}`)
    return answer.text
  }
  const readOwn = async () => {
    const { get_frameworks, get_tasks }: State = JSON.parse(await call({ type: 'GET_STATE' })).get_state
    const ids = (get_frameworks?.frameworks ?? []).flatMap(({ framework_info: it }) =>
      it.name === name ? it.id.value : [],
    )
    return { ids, tasks: (get_tasks?.tasks ?? []).filter(({ framework_id }) => ids.includes(framework_id.value)) }
  }
  return {
    name,
    config: { 'cluster-config': { name }, 'scheduler-config': { kind: 'mesos', mesos: settings } },
    parameters: {},
    // Not every agent can run images.
    broken: { parameters: { cmd: 'echo no such flag >&2; exit 3' }, reason: /no such flag/ },
    inventory: async () => ({ services: [], instances: (await readOwn()).tasks.map(({ task_id }) => task_id.value) }),
    [Symbol.asyncDispose]: async () => {
      for (const value of (await readOwn()).ids) await call({ type: 'TEARDOWN', teardown: { framework_id: { value } } })
      http.close()
    },
  }
}
