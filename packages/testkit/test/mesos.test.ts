/** The double must be as strict as a real master. These are answers that a real one gives. */
import t, { type Test } from 'tap'
import { createRecorder } from '../src/index.ts'
import { FakeMesos } from '../src/mesos/index.ts'
import type { Id, Resource, TaskStatus } from '../src/mesos/messages.ts'

interface Event {
  readonly type: string
  readonly subscribed?: { framework_id: Id }
  readonly offers?: { offers: { id: Id; agent_id: Id; resources: Resource[] }[] }
  readonly update?: { status: TaskStatus }
}

const INFO = {
  user: 'nobody',
  name: 'test',
  roles: ['*'],
  checkpoint: true,
  failover_timeout: 600,
  capabilities: [{ type: 'MULTI_ROLE' }, { type: 'PARTITION_AWARE' }],
}

async function start(t: Test): Promise<FakeMesos> {
  const mesos = await FakeMesos.start()
  t.teardown(() => mesos[Symbol.asyncDispose]())
  return mesos
}

function post(mesos: FakeMesos, call: object, extra = {}): Promise<Response> {
  const headers = { 'content-type': 'application/json', ...extra }
  return fetch(`${mesos.urls[0]}/api/v1/scheduler`, { method: 'POST', headers, body: JSON.stringify(call) })
}

async function subscribe(mesos: FakeMesos, id?: Id) {
  const response = await post(mesos, {
    type: 'SUBSCRIBE',
    framework_id: id,
    subscribe: { framework_info: { ...INFO, id } },
  })
  const events = createRecorder<Event>()
  const read = async (): Promise<void> => {
    let held = ''
    for await (const chunk of response.body ?? []) {
      held += Buffer.from(chunk).toString()
      for (let from = held.indexOf('\n') + 1; from > 0; from = held.indexOf('\n') + 1) {
        const to = from + Number.parseInt(held, 10)
        if (held.length < to) break
        events.push(JSON.parse(held.slice(from, to)))
        held = held.slice(to)
      }
    }
  }
  const ended = read().catch(() => undefined)
  const framework_id = (await events.waitFor(() => true)).subscribed?.framework_id
  const headers = { 'mesos-stream-id': response.headers.get('mesos-stream-id') }
  const call = (type: string, body?: object) => post(mesos, { type, framework_id, [type.toLowerCase()]: body }, headers)
  const until = async (state: string) => (await events.waitFor(it => it.update?.status.state === state)).update!.status
  return { events, ended, framework_id, call, until }
}

t.test('malformed calls are refused in plain text', async t => {
  const mesos = await start(t)
  const { framework_id } = await subscribe(mesos)
  const good = { type: 'SUBSCRIBE', subscribe: { framework_info: INFO } }
  const cases: [object, object, RegExp][] = [
    [good, { 'content-type': 'application/json; charset=utf-8' }, /^415/],
    [good, { accept: 'text/html' }, /^406/],
    [good, { 'mesos-stream-id': 'x' }, /^400 Subscribe calls should not/],
    [{ ...good, framework_id }, {}, /^400 .*'framework_id' differs/],
    [{ ...good, subscribe: { framework_info: { name: 'n' } } }, {}, /^400 .*Missing required fields.*user/],
    [{ type: 'DANCE' }, {}, /^400 .*Expecting 'type'/],
    [{ type: 'KILL', framework_id }, {}, /^400 .*Expecting 'kill'/],
    [{ type: 'REVIVE', framework_id }, {}, /^400 All non-subscribe calls/],
    [{ type: 'REVIVE', framework_id }, { 'mesos-stream-id': 'x' }, /^400 .*didn't match/],
    [{ type: 'REVIVE', framework_id: { value: 'x' } }, {}, /^400 Framework cannot be found/],
  ]
  for (const [call, headers, expected] of cases) {
    const response = await post(mesos, call, headers)
    t.match(`${response.status} ${await response.text()}`, expected)
  }
})

t.test('a second subscription wins, and a removed framework is refused by an event', async t => {
  const mesos = await start(t)
  const first = await subscribe(mesos)
  const second = await subscribe(mesos, first.framework_id)
  await first.ended
  t.strictSame(first.events.items.map(({ type }) => type).slice(0, 3), ['SUBSCRIBED', 'HEARTBEAT', 'OFFERS'])
  t.match(first.events.items.at(-1), { error: { message: 'Framework failed over' } })
  await second.call('TEARDOWN')
  const third = await subscribe(mesos, first.framework_id)
  t.match(third.events.items, [{ error: { message: 'Framework has been removed' } }])
})

t.test('updates wait for acknowledgements, and the master adds updates of its own', async t => {
  const mesos = await start(t)
  const { events, call, until } = await subscribe(mesos)
  const { id, agent_id, resources } = (await events.waitFor(({ type }) => type === 'OFFERS')).offers!.offers[0]!
  const task = { name: 't', task_id: { value: 't' }, agent_id, resources, command: { value: 'exit 7' } }
  const accept = { offer_ids: [id], operations: [{ type: 'LAUNCH', launch: { task_infos: [task, task] } }] }
  await call('ACCEPT', accept)
  t.match(await until('TASK_ERROR'), { message: 'Task has duplicate ID: t', uuid: undefined })
  await call('ACCEPT', accept)
  t.equal((await until('TASK_DROPPED')).reason, 'REASON_INVALID_OFFERS')
  t.notOk(events.items.some(({ update }) => update?.status.state === 'TASK_RUNNING'))
  await call('ACKNOWLEDGE', await until('TASK_STARTING'))
  await call('ACKNOWLEDGE', await until('TASK_RUNNING'))
  t.equal((await until('TASK_FAILED')).message, 'Command exited with status 7')

  await call('RECONCILE', { tasks: [{ task_id: { value: 'a' } }, { task_id: { value: 'b' }, agent_id }] })
  t.equal((await until('TASK_UNKNOWN')).task_id.value, 'a')
  t.equal((await until('TASK_GONE')).task_id.value, 'b')
  mesos.markUnreachable(mesos.agentOf('t'))
  t.equal((await until('TASK_UNREACHABLE')).task_id.value, 't', 'the state moves backwards')
})
