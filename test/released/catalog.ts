/** The tags and the trial of a release since 0.6.0. */
import { eventually, type StartedWaiter } from '@waiter/testkit'
import type { Test } from 'tap'
import { type Client, deployApp, describeApp, runCommand } from '../support/deployed-app.ts'
import { actAs } from '../support/logins.ts'

/** Anna's application, which every user may call. It has the tag `v1`, the ended tag `gone`, and the trial `next`. */
export const CATALOG = 'catalog'

const ACCESS = { 'run-as-user': 'anna', 'permitted-user': '*' }
/** 0.6.0 starts no tag or trial of an application without `/status`, unless it has this key. So `v1` is dead there. */
const CHECKED = { ...ACCESS, 'health-check-url': '/' }

/** Waits until the code with this text answers under the name. */
function untilAnswers(waiter: StartedWaiter, name: string, text: string): Promise<string> {
  return eventually(async () => {
    const answer = await waiter.request({ headers: { 'x-waiter-token': name } })
    if (!answer.text.includes(`"built":"${text}"`)) throw new Error(`${answer.status}: ${answer.text}`)
    return text
  }, `${name} to answer with its ${text} code`)
}

export async function fillCatalog(client: Client): Promise<void> {
  await deployApp({ ...client, token: CATALOG, files: describeApp('first', ACCESS) })
  for (const line of ['set catalog v1', 'set catalog gone', 'remove catalog gone'])
    await runCommand(client, ['tag', ...line.split(' ')])
  await deployApp({ ...client, token: CATALOG, files: describeApp('second', CHECKED) })
  await runCommand(client, ['deploy', 'app', '--name', CATALOG, '--tag', 'next'], describeApp('tried', CHECKED))
}

/** Checks that each name leads to the code that `fillCatalog` gave it, and only for those who could call it. */
export async function expectCatalog(t: Test, waiter: StartedWaiter, when: string): Promise<void> {
  const [anna, ben] = [actAs('anna', waiter), actAs('ben', waiter)]
  await t.resolves(untilAnswers(ben, CATALOG, 'second'), `the latest version answers ${when}`)
  await t.resolves(untilAnswers(ben, `${CATALOG}---v1`, 'first'), `the tag answers ${when}`)
  await t.resolves(untilAnswers(anna, `${CATALOG}---next`, 'tried'), `the trial answers its owner ${when}`)
  const statusOf = async (tag: string) =>
    (await ben.request({ headers: { 'x-waiter-token': `${CATALOG}---${tag}` } })).status
  t.equal(await statusOf('next'), 403, `the trial is closed to others ${when}`)
  t.equal(await statusOf('gone'), 404, `the removed tag does not answer ${when}`)
}

export async function expectPromotion(t: Test, anna: StartedWaiter, client: Client): Promise<void> {
  await runCommand(client, ['promote', CATALOG, 'next', '--watch-secs', '0'])
  await t.resolves(untilAnswers(anna, CATALOG, 'tried'), 'the recorded trial can be promoted')
  await t.resolves(untilAnswers(anna, `${CATALOG}---v1`, 'first'), 'the tag stays on its version')
}
