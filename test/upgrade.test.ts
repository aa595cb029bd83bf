import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type StartedWaiter, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { pidsOf } from './support/lives.ts'
import { type Answers, RECORDED_CONFIG, RELEASED, unpackData, unpackPrograms } from './support/released.ts'
import { helloService, onTheFly, postToken, serviceIdOf } from './support/services.ts'

/** A release may answer more than the one before it, but not less, nor anything else. */
async function expectAnswers(t: Test, waiter: StartedWaiter, answers: Answers): Promise<void> {
  for (const [path, recorded] of Object.entries(answers)) {
    const { status, text } = await waiter.request({ path })
    const what = `GET ${path} answers what ${RELEASED} answered`
    t.equal(status, recorded.status, `${what}: the status`)
    if (recorded.body !== undefined) t.has(JSON.parse(text), recorded.body, `${what}: the body`)
  }
}

const ask = (waiter: StartedWaiter, token: string) =>
  waiter.request({ headers: { 'x-waiter-token': token, accept: 'application/json' } })

t.test(`a data directory of ${RELEASED}`, async t => {
  const data = unpackData()
  t.teardown(() => data.remove())
  const { dataDirectory, answers, snapshot } = data
  const waiter = await startWaiter({
    dataDirectory,
    args: ['--nodes', '3'],
    config: RECORDED_CONFIG,
    hasDefaultPolicy: true,
  })
  t.teardown(() => waiter.stop())
  await expectAnswers(t, waiter, answers)

  t.equal((await ask(waiter, 'shop')).status, 200, 'a token runs as before')
  const paused = await ask(waiter, 'paused')
  t.match([paused.status, paused.text], [503, /suspended/], 'a suspended service stays suspended')
  const closed = await ask(waiter, 'closed')
  t.match([closed.status, closed.text], [503, /Back at noon/], 'a token in maintenance stays so')
  t.equal((await ask(waiter, 'unlucky')).status, 200, 'a withdrawn version is not tried again')
  t.equal((await ask(waiter, 'deleted')).status, 404, 'a deleted token stays deleted')

  const path = '/cluster/restore?force=true'
  const restored = await waiter.request({ method: 'POST', path, body: snapshot })
  t.equal(restored.status, 200, `a snapshot that ${RELEASED} took can be restored: ${restored.text}`)
  await expectAnswers(t, waiter, answers)
})

t.test(`${RELEASED} is killed, and today's programs go on where it was`, async t => {
  const programs = unpackPrograms()
  t.teardown(() => programs.remove())
  const dataDirectory = mkdtempSync(join(tmpdir(), 'waiter-upgrade-test-'))
  t.teardown(() => rmSync(dataDirectory, { recursive: true, force: true, maxRetries: 5 }))
  const before = await startWaiter({ dataDirectory, programs: programs.path })
  t.teardown(() => before.stop())
  const named = { 'x-waiter-token': 'named' }
  const unnamed = onTheFly(helloService('unnamed'))
  await postToken(before, 'named', helloService('named'))
  const see = async (waiter: StartedWaiter, headers: Record<string, string>) => {
    t.equal((await waiter.request({ headers })).status, 200)
    const id = await serviceIdOf(waiter, headers)
    return { id, references: (await waiter.api(`/apps/${id}`))['source-tokens'] }
  }
  const seen = [await see(before, named), await see(before, unnamed)]
  const pids = pidsOf(before)
  t.equal(pids.length, 2)
  await before.kill9()

  const after = await startWaiter({ dataDirectory })
  t.teardown(() => after.stop())
  t.same([await see(after, named), await see(after, unnamed)], seen, 'services keep their ids and references')
  t.same(pidsOf(after), pids, 'running instances are adopted')
})
