import { releaseStepOf } from '@waiter/applications'
import { createServicesConfig, type StepRun } from '@waiter/services'
import t, { type Test } from 'tap'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const SHOP = { cmd: 'serve', cpus: 1, mem: 64, 'run-as-user': 'alice', 'release-cmd': 'migrate', version: '1' }

/** A router with the token `shop` of alice, whose step has one run. */
async function open(t: Test, token: object = SHOP, options: Parameters<typeof startTestRouter>[1] = {}) {
  const router = await startTestRouter(t, options)
  const written = await router.call({ method: 'POST', path: '/token?token=shop', body: JSON.stringify(token) })
  t.equal(written.status, 200, written.text)
  const setRun = async (changes: Partial<StepRun>): Promise<void> => {
    const task = { id: 'step-one', place: 'host-a' }
    const run = { key: releaseStepOf(SHOP)!.key, task, owner: 'alice', user: 'alice', state: 'succeeded', ...changes }
    const version = (await router.store.get('release-steps/shop'))?.version ?? 0
    await router.store.compareAndSet('release-steps/shop', version, JSON.stringify({ runs: [run] }))
  }
  return { ...router, setRun }
}

t.test("the output of a former owner's or user's step is refused", async t => {
  const { call, setRun } = await open(t)
  for (const [changes, status] of [
    [{}, 200],
    [{ owner: 'bob' }, 403],
    [{ user: 'bob' }, 403],
  ] as const) {
    await setRun(changes)
    t.equal((await call({ path: '/token-release-step?token=shop' })).status, status)
  }
})

t.test('the only user reads the step of a token without a fixed run-as-user', async t => {
  const services = createServicesConfig({ waiterHostnames: ['localhost', '127.0.0.1'], oneUser: 'alice' })
  for (const user of [undefined, '*']) {
    const { call, setRun } = await open(t, { ...SHOP, 'run-as-user': user, 'permitted-user': '*' }, { services })
    await setRun({ user })
    t.equal((await call({ path: '/token-release-step?token=shop' })).status, 200)
  }
})

t.test('a step with an unknown result is dismissed only by a retry that says so', async t => {
  const { call, store, setRun } = await open(t)
  for (const [state, query, expected] of [
    ['failed', '', 'dismissed'],
    ['unknown', '', 'unknown'],
    ['unknown', '&unknown-step=true', 'dismissed'],
  ] as const) {
    await setRun({ state })
    await call({ method: 'POST', path: `/token-retry?token=shop${query}` })
    t.equal(JSON.parse((await store.get('release-steps/shop'))!.value).runs[0].state, expected)
  }
})
