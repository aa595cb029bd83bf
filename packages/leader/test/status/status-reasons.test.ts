import t from 'tap'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const ADAPTIVE = { 'scaling-policy': 'adaptive' }

const explain = (w: TokenWorld) => w.leader.status.explain([w.resolve().serviceId])[0]!

for (const [keys, reason] of [
  [
    {},
    /^1 instance, and no request is running\. Its token was updated, so one instance stays until the fallback period/,
  ],
  [{ 'always-on': true }, /\. The service is always on, so one instance stays\.$/],
  [{ 'traffic-split': { percent: 50 } }, /\. One instance stays while its token has a traffic-split\.$/],
] as const)
  t.test(`the reason names the rule that keeps an idle instance after an update: ${JSON.stringify(keys)}`, async t => {
    const w = await beginWithToken(t)
    await w.write('1', ADAPTIVE)
    await w.visit()
    await w.pass(2_000, 1_000)
    t.equal(explain(w).status.reason, '1 instance, and no request is running.')
    await w.write('2', { ...ADAPTIVE, ...keys })
    await w.visit()
    await w.pass(200_000, 20_000)
    t.match(explain(w).status, { state: 'running', reason })
  })

t.test('the history tells a new version from new settings', async t => {
  const w = await beginWithToken(t)
  await w.write('1', ADAPTIVE)
  await w.visit()
  for (const [version, mem, text] of [
    ['1', 128, 'It is to replace the earlier settings of version 1.'],
    ['2', 128, 'It is to replace version 1.'],
  ] as const) {
    const predecessorId = w.resolve().serviceId
    await w.write(version, { ...ADAPTIVE, mem })
    const { definition, reference } = w.resolve()
    w.leader.succeed({
      definition,
      sourceTokens: reference,
      predecessorId,
      share: 1,
      withdrawIfBad: true,
      ...reference[0]!,
    })
    await w.pass(2_000, 1_000)
    t.match(JSON.stringify(explain(w).events), text)
  }
})
