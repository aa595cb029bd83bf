import type { InstanceFacts } from '@waiter/schedulers/driver'
import { FakeAgent } from '@waiter/testkit/mesos'
import t from 'tap'
import { HttpClient } from '../../src/mesos/api/http-client.ts'
import { SandboxFiles } from '../../src/mesos/sandbox-files.ts'
import { sandboxOf } from '../../src/mesos/tasks/task-records.ts'

const credentials = { principal: 'reader', secret: 'open sesame' }
const agent = await FakeAgent.start({ credentials })
t.teardown(() => agent[Symbol.asyncDispose]())
const files = new SandboxFiles(new HttpClient({ credentials }))

async function run(taskId: string, value: string) {
  agent.launch('f', { name: taskId, task_id: { value: taskId }, agent_id: { value: agent.id }, command: { value } })
  await agent.tasks.get(taskId)?.execution?.ended
  return { agentUrl: agent.endpoint.url, frameworkId: 'f', taskId }
}

t.test('directories are listed, and binary files are read beyond the limit of one call', async t => {
  const sandbox = await run('files', `mkdir -p d/empty; head -c 200000 /dev/zero | tr '\\0' '\\377' >d/large`)
  t.strictSame(await files.list(sandbox, 'd'), [
    { name: 'empty', path: 'd/empty', type: 'directory' },
    { name: 'large', path: 'd/large', type: 'file', size: 200_000 },
  ])
  t.strictSame(await files.list(sandbox, 'd/empty'), [])
  const { content, size } = await files.read(sandbox, 'd/large', { offset: 10, length: 150_000 })
  t.equal(size, 200_000)
  t.ok(Buffer.alloc(150_000, 255).equals(content))
})

t.test('the tail of stderr has the last lines of the task, and none of the executor', async t => {
  t.equal(await files.readStderrTail(await run('short', 'echo no such flag >&2')), 'no such flag')
  t.match(await files.readStderrTail(await run('long', 'seq 9999 >&2')), /^9900\n(?:\d{4}\n){98}9999$/)
})

t.test("no piece of stderr shows the signature of a release's download", async t => {
  const sandbox = await run('fetched', `echo 'http://release:${'ab'.repeat(32)}@waiter/' >&2`)
  const { content, size } = await files.read(sandbox, 'stderr', { offset: 0, length: 1_000 })
  t.match(Buffer.from(content).toString(), /release:\*{64}@waiter/)
  for (let offset = 0; offset < size; offset += 20) {
    const piece = await files.read(sandbox, './stderr', { offset, length: 20 })
    t.strictSame(piece.content, content.subarray(offset, offset + 20))
  }
})

t.test(
  'an agent without TLS behind masters with TLS is read by plain HTTP, unless that would send a password',
  async t => {
    const { agentUrl, frameworkId, taskId } = await run('plain', 'true')
    const extra = { 'mesos/agent-url': agentUrl.replace('http:', 'https:'), 'mesos/framework-id': frameworkId }
    const facts = { instanceId: taskId, host: new URL(agentUrl).hostname, extra } as unknown as InstanceFacts
    const masters = ['https://m']
    await t.rejects(files.list(sandboxOf(facts, { masters }), ''), /set mesos.agent-url/)
    const anonymous = new SandboxFiles(new HttpClient())
    await t.rejects(anonymous.list(sandboxOf(facts, { masters }), ''), /status 401/, 'the agent has answered')
    t.equal(sandboxOf(facts, { masters, agentUrl: 'https://{host}:5051' }).plainUrl, undefined)
  },
)

t.test('errors say what is wrong', async t => {
  const sandbox = await run('errors', 'true')
  await t.rejects(files.list(sandbox, '../../../files/runs/latest'), { code: 'WTR_BAD_PATH', message: /outside/ })
  await t.rejects(files.list(sandbox, 'absent'), { code: 'WTR_BAD_PATH', message: /has no file "absent"/ })
  const anonymous = new SandboxFiles(new HttpClient())
  await t.rejects(anonymous.list(sandbox, ''), { code: 'WTR_HOST_UNREACHABLE', message: /principal and the secret/ })
  t.equal(await anonymous.readStderrTail(sandbox), '')
})
