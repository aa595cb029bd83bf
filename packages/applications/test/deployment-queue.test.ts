import { createPrng, type Result } from '@waiter/base'
import type { PreviousToken } from '@waiter/services'
import t from 'tap'
import { checkDeployCommit } from '../../services/src/keys/checks/deploy-commit.ts'
import { commitOf } from '../../services/src/tokens/token-commit.ts'
import {
  beginDeployment,
  type DeploymentQueue,
  endDeployment,
  FORGET_MS,
  listAhead,
  OPEN_DEPLOYMENTS_MAX,
  type QueueRefusal,
  renewDeployment,
  SILENCE_MS,
  writeDeployment,
  writeRollback,
} from '../src/deployments/deployment-queue.ts'

/** A token and its queue. A deployment writes its id as the version. A call returns `ok`, or the kind and text of its refusal. */
class Site {
  token: PreviousToken | undefined = { version: 'first' }
  queue: DeploymentQueue = []
  nowMs = 0

  begin(id: string, user = 'alice'): string {
    return this.#keep(beginDeployment(this.queue, this.#call(id, user), this.token))
  }

  renew(id: string, user = 'alice'): string {
    return this.#keep(renewDeployment(this.queue, this.#call(id, user)))
  }

  write(id: string, version = id): string {
    const after = { version }
    const result = this.#keep(writeDeployment(this.queue, this.#call(id), { before: this.token, after }))
    if (result === 'ok') this.token = after
    return result
  }

  end(id: string, user = 'alice'): void {
    this.queue = endDeployment(this.queue, this.#call(id, user))
  }

  rollBack(): void {
    this.token = { version: 'first' }
    this.queue = writeRollback(this.queue, 'bob', this.token)
  }

  ahead(id: string): readonly string[] {
    return listAhead(this.queue, this.#call(id)).map(one => one.id)
  }

  #call(id: string, user = 'alice') {
    return { id, user, nowMs: this.nowMs }
  }

  #keep(result: Result<DeploymentQueue, QueueRefusal>): string {
    if (!result.ok) return `${result.error.kind}: ${result.error.message}`
    this.queue = result.value
    return 'ok'
  }
}

function begun(...ids: string[]): Site {
  const site = new Site()
  for (const id of ids) site.begin(id)
  return site
}

t.test('DQ1 a repeated beginning keeps its place, and no other user can use its id', async t => {
  const site = begun('a', 'b', 'a', 'c')
  t.strictSame([site.ahead('a'), site.ahead('c')], [[], ['a', 'b']])
  t.match(site.renew('a', 'bob'), /^unknown/)
  site.end('a', 'bob')
  t.strictSame(site.ahead('b'), ['a'])
})

t.test('DQ2 a deployment waits for an earlier one until that has ended, not only until it has written', async t => {
  const site = begun('a', 'b')
  t.match(site.write('b'), /^waits: .* by alice/)
  t.strictSame([site.write('a'), site.write('a')], ['ok', 'ok'], 'a write may be repeated')
  t.match(site.write('b'), /^waits/)
  site.end('a')
  t.equal(site.write('b'), 'ok')
  site.end('b')
  t.strictSame(site.queue, [])
})

t.test('DQ2 only a deployment that goes on calling is awaited, whatever the clock of its router said', async t => {
  const site = begun('a', 'b')
  site.nowMs = SILENCE_MS - 1
  site.renew('a')
  site.nowMs += SILENCE_MS - 1
  t.strictSame(site.ahead('b'), ['a'])
  site.nowMs += 1
  t.strictSame(site.ahead('b'), [])
  site.nowMs = -60_000
  t.strictSame(site.ahead('b'), [])
})

t.test('DQ3 a deployment is out of date after a later one, also if that has changed nothing', async t => {
  for (const version of ['b', 'first']) {
    const site = begun('a', 'b')
    site.nowMs = SILENCE_MS
    t.equal(site.write('b', version), 'ok')
    site.end('b')
    for (const result of [site.renew('a'), site.write('a')])
      t.match(result, new RegExp(`^overtaken: .*alice has deployed version ${version}, which began later`))
  }
})

t.test('DQ3 a rollback ends all open deployments, and none that begins after it', async t => {
  const site = begun('a', 'b')
  site.write('a')
  site.rollBack()
  site.begin('c')
  t.match(site.write('a'), /^overtaken: This deployment was written\. Afterwards, bob has rolled the token back/)
  t.match(site.write('b'), /^overtaken: .*out of date.*bob has rolled the token back to version first/)
  t.equal(site.write('c'), 'ok')
})

t.test('DQ3 in any order of calls and silences, no deployment writes after a later one or a rollback', async t => {
  let writes = 0
  for (let seed = 1; seed <= 200; seed++) {
    const random = createPrng(seed)
    const site = new Site()
    let [count, barred] = [0, 0]
    for (let step = 0; step < 200; step++) {
      const number = count - random.below(4)
      const kind = random.below(20)
      site.nowMs += random.below(SILENCE_MS / 2)
      if (kind < 4) site.begin(`${++count}`)
      else if (kind < 8) site.renew(`${number}`)
      else if (kind < 11) site.end(`${number}`)
      else if (kind === 11) {
        site.rollBack()
        barred = count
      } else if (site.write(`${number}`, `${random.below(3)}`) === 'ok') {
        if (number <= barred) t.fail(`seed ${seed}: ${number} has written after ${barred} was out of date`)
        barred = number - 1
        writes += 1
      }
    }
  }
  t.ok(writes > 2_000, `${writes} writes were accepted`)
})

t.test('DQ4 a silent deployment gets its place back, until it is forgotten', async t => {
  const site = begun('a', 'b')
  site.nowMs = FORGET_MS - 1
  site.renew('a')
  t.strictSame(site.ahead('b'), ['a'])
  site.nowMs += 1
  site.begin('c')
  t.match(site.write('b'), /^unknown/)
})

t.test('DQ4 a full queue drops its silent deployments, or refuses a new one', async t => {
  const site = begun(...Array.from({ length: OPEN_DEPLOYMENTS_MAX }, (_, index) => `${index}`))
  t.match(site.begin('last'), /^full/)
  site.nowMs = SILENCE_MS
  site.renew('3')
  t.equal(site.begin('last'), 'ok')
  t.equal(site.queue.length, 2)
})

t.test('DQ5 a deployment does not replace code that was written outside the queue', async t => {
  for (const [token, expected] of [
    [{ version: 'first', mem: 64 }, /^ok/],
    [{ version: 'a' }, /^ok/],
    [{ version: 'x', 'last-update-user': 'bob' }, /^overtaken: .*has got version x, and was last written by bob/],
    [{ version: 'first', image: 'other' }, /^overtaken/],
    [{ version: 'first', release: 'other' }, /^overtaken/],
    [undefined, /^overtaken: .*has been deleted/],
  ] as const) {
    const site = begun('a')
    site.token = token
    t.match(site.write('a'), expected)
  }
})

t.test('DQ6 a commit describes only the release that it names', async t => {
  const commit = { id: 'a'.repeat(40), subject: 'Add a cart', modified: false }
  const stored = { ...commit, release: 'sha256:1' }
  t.strictSame(commitOf({ release: 'sha256:1', 'deploy-commit': stored }), commit)
  t.equal(commitOf({ release: 'sha256:2', 'deploy-commit': stored }), undefined)
  t.equal(commitOf({ image: 'shop', 'deploy-commit': stored }), undefined)
  for (const more of [{}, { subject: '' }, { id: 'b'.repeat(64) }])
    t.equal(checkDeployCommit({ ...stored, ...more }, 'key'), undefined)
  for (const more of [{ id: 'main' }, { subject: 'a\nb' }, { subject: 'a'.repeat(201) }, { modified: 1 }, { other: 1 }])
    t.match(checkDeployCommit({ ...stored, ...more }, 'key'), /^key must be a map/)
  t.match(checkDeployCommit(null, 'key'), /^key must be a map/)
})
