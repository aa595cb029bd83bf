import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, request, type StartedWaiter, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { ALBUMS, describeAlbum, expectPhotos, expectRecovery } from '../released/albums.ts'
import { CATALOG, expectCatalog, expectPromotion } from '../released/catalog.ts'
import { KIOSK, readLevel } from '../released/kiosk.ts'
import { describeAnnasNotes, KEPT_NOTES, LEDGER, NOTES, readNotes, untilStep } from '../released/notes.ts'
import { BLOG, configureTeam, describeBlog, KEPT, readFingerprint, SECRET, WIKI } from '../released/team.ts'
import { type Deployment, deployApp, runCommand } from '../support/deployed-app.ts'
import { actAs } from '../support/logins.ts'
import { listTasks, openTask } from '../support/open-task.ts'
import {
  type Answers,
  hasTags,
  hasTasks,
  RECORDED_CONFIG,
  RECORDED_USER,
  RELEASES,
  type RecordedFindings,
  type RecordedSteps,
  type RecordedTeam,
  type ReleasedData,
  unpackData,
  unpackPrograms,
} from '../support/released.ts'
import { echoService, helloService, onTheFly, postToken, serviceIdOf } from '../support/services.ts'

/** The status of a request to each recorded token (see `test/released/record.ts`). */
const STATUSES = { shop: 200, split: 200, unlucky: 200, 'www.shop.example': 301, half: 400, closed: 503, paused: 503 }
const ALL_STEPS = 'first\nsecond\nthird\nfourth\n'

/** A release may answer more than the one before it, but not less, nor anything else. */
async function expectAnswers(t: Test, waiter: StartedWaiter, answers: Answers): Promise<void> {
  for (const [path, recorded] of Object.entries(answers)) {
    const { status, text } = await waiter.request({ path })
    t.equal(status, recorded.status, `GET ${path} has the recorded status`, { answer: text })
    if (status === recorded.status && recorded.body !== undefined)
      t.has(JSON.parse(text), recorded.body, `GET ${path} has the recorded body`)
  }
}

/** The recorded code of the early releases answers `/status`, so Waiter would expect that page from today's code too. */
function deployAgain({ files, ...deployment }: Deployment): Promise<void> {
  const settings = { ...(files['waiter-app.yaml'] as object), 'health-check-url': '/' }
  return deployApp({ ...deployment, files: { ...files, 'waiter-app.yaml': settings } })
}

const ask = (waiter: StartedWaiter, token: string) =>
  waiter.request({ headers: { 'x-waiter-token': token, accept: 'application/json' } })

/** Returns the process ids of the instances, without those of tasks. */
const pidsOf = (waiter: StartedWaiter): number[] =>
  waiter
    .instanceProcesses()
    .flatMap(({ pid, sandbox }) => (sandbox?.includes('/scheduler/task-homes/') ? [] : pid))
    .sort()

/** Reads a token, and writes it with another version, as a deployment script does. @returns what rolls that back */
async function deploy(t: Test, waiter: StartedWaiter, token: string): Promise<() => Promise<void>> {
  const path = `/token?token=${token}`
  const { status, text, headers } = await waiter.request({ path })
  if (status !== 200) throw new Error(`GET ${path} answered ${status}: ${text}`)
  await postToken(waiter, token, { ...JSON.parse(text), version: 'after-the-upgrade' })
  return async () => {
    const rollback = await waiter.request({ method: 'POST', path: `/token-rollback?token=${token}&to=${headers.etag}` })
    t.equal(rollback.status, 200, `${token} can be rolled back`, { answer: rollback.text })
    // A rollback ends a split.
    const { 'traffic-split': _, ...restored } = JSON.parse(text)
    t.strictSame(await waiter.api(path), restored, `the rollback restores ${token}`)
  }
}

/** Waits until the token's current version answers, and returns the headers in which it finds Waiter's password. */
async function findCredentials(waiter: StartedWaiter, headers: Record<string, string>): Promise<string[]> {
  // Without `latest`, the id is that of the former version until the current one has taken over.
  const { text: id } = await waiter.request({ path: '/service-id?latest=true', headers })
  const seen = await eventually(async () => {
    const echo = JSON.parse((await waiter.request({ headers })).text)
    return echo.env.WAITER_SERVICE_ID === id ? echo : undefined
  }, `${id} to answer`)
  const credentials = `Basic ${Buffer.from(`waiter:${seen.env.WAITER_PASSWORD}`).toString('base64')}`
  return Object.keys(seen.headers).filter(name => seen.headers[name] === credentials)
}

/** Checks that the recorded split and withdrawal are intact, and outlast more writes than the history has. */
async function expectRollouts(t: Test, waiter: StartedWaiter): Promise<void> {
  const stateOf = async (token: string, version: string): Promise<string | undefined> => {
    const versions = await waiter.api(`/token-versions?token=${token}`)
    return versions.find((one: { version: string }) => one.version === version)?.state
  }
  for (const token of ['split', 'unlucky']) {
    const stored = await waiter.api(`/token?token=${token}`)
    for (let mins = 20; mins < 26; mins++) await postToken(waiter, token, { ...stored, 'stale-timeout-mins': mins })
    await postToken(waiter, token, stored)
    await eventually(async () => {
      const isServed = (await ask(waiter, token)).status === 200 && (await stateOf(token, '1')) === 'serving'
      return isServed || undefined
    }, `version 1 of ${token} to serve`)
  }
  t.equal(await stateOf('unlucky', '2'), 'withdrawn', 'the withdrawal is intact')
  t.equal(await stateOf('split', '2'), 'serving', 'both versions of the split serve')
}

/** Returns the keys of the section `acme` for an authority and a name server that give no answer, and so no new certificate. */
async function startSilentAuthority(t: Test): Promise<object> {
  const authority = createServer(socket => socket.destroy()).listen(0, '127.0.0.1')
  const names = createSocket('udp4').bind(0, '127.0.0.1')
  await Promise.all([once(authority, 'listening'), once(names, 'listening')])
  t.teardown(() => {
    authority.close()
    names.close()
  })
  return {
    directory: `https://127.0.0.1:${(authority.address() as AddressInfo).port}/dir`,
    resolvers: [`127.0.0.1:${names.address().port}`],
  }
}

/** Starts today's code on recorded data. Requests come from `RECORDED_USER`. */
async function open(t: Test, { dataDirectory, team }: ReleasedData): Promise<StartedWaiter> {
  const options = { dataDirectory, args: ['--nodes', '3'] }
  if (team === undefined) return startWaiter({ ...options, config: RECORDED_CONFIG })
  // The history shows only the last week, so Waiter's clock goes on from the end of the recording.
  const clock = new URL(`../support/set-clock-back.mjs?ms=${Date.now() - team.atMs}`, import.meta.url)
  const config = configureTeam(await startSilentAuthority(t))
  return actAs(
    RECORDED_USER,
    await startWaiter({ ...options, config, environment: { NODE_OPTIONS: `--import=${clock}` } }),
  )
}

/** Checks what `recordTeam` has stored, and that its users can go on working. */
async function expectTeam(t: Test, waiter: StartedWaiter, team: RecordedTeam): Promise<void> {
  const [anna, ben] = [actAs('anna', waiter), actAs('ben', waiter)]
  const { totals } = await anna.api(`/history?token=${BLOG}`)
  t.ok(totals.requests >= team.requests, 'the history has the recorded requests', { totals })
  t.equal(await readFingerprint(waiter), team.fingerprint, 'the recorded certificate is served')
  t.match((await ask(ben, WIKI)).text, '"built":"wiki"', "ben's release runs")
  t.equal((await ask(anna, WIKI)).status, 403, 'anna still may not use it')

  const expectBlog = async (built: string, what: string): Promise<void> => {
    const answer = await eventually(async () => {
      const { text } = await request({ port: waiter.port, headers: { host: BLOG } })
      return text.includes(`"built":"${built}"`) ? JSON.parse(text) : undefined
    }, `${what} to answer`)
    t.strictSame(answer, { built, secret: SECRET, kept: KEPT }, `${what} has the blog's secret and its data`)
  }
  await expectBlog('second', 'the current release')
  const rollBack = { method: 'POST', path: `/token-rollback?token=${BLOG}` }
  t.equal((await ben.request(rollBack)).status, 403, 'ben may not roll the blog back')
  t.equal((await anna.request(rollBack)).status, 200, 'anna may')
  await expectBlog('first', 'the release before it')
  await deployAgain({ url: waiter.url, user: 'anna', token: BLOG, files: describeBlog('third') })
  await expectBlog('third', 'a new deployment')
}

/** Checks that the steps of `recordSteps` run again only when asked, and that the kept paths have their files. */
async function expectSteps(t: Test, waiter: StartedWaiter, steps: RecordedSteps): Promise<void> {
  const [anna, ben] = [actAs('anna', waiter), actAs('ben', waiter)]
  const expectNotes = async (stepped: string, steps: string, what: string): Promise<void> =>
    void t.strictSame(await readNotes(anna, stepped), { ...KEPT_NOTES, stepped, steps }, what)
  await expectNotes('second', 'first\nsecond\n', 'the notes have their kept files, and those of their step')
  t.equal(await untilStep(anna, NOTES, 'succeeded'), steps.succeeded, 'the recorded step is the newest')
  t.equal((await anna.request({ method: 'POST', path: `/token-rollback?token=${NOTES}` })).status, 200)
  await expectNotes('first', 'first\nsecond\n', 'a rollback repeats no step')
  const client = { url: waiter.url, user: 'anna' }
  await deployAgain({ ...client, token: NOTES, files: describeAnnasNotes('third') })
  await expectNotes('third', 'first\nsecond\nthird\n', 'a new deployment has one step')
  await deployAgain({ ...client, token: NOTES, files: describeAnnasNotes('fourth') })
  await expectNotes('fourth', ALL_STEPS, 'a second deployment has the kept files')
  t.equal((await anna.request({ method: 'POST', path: `/token-rollback?token=${NOTES}` })).status, 200)
  await expectNotes('third', ALL_STEPS, 'so has a rollback to new code')
  const output = await runCommand(client, ['run', NOTES, '--beside', '--', 'cat uploads/task.txt'])
  t.equal(output, KEPT_NOTES.byTask, 'a task finds the kept files')

  t.equal((await ask(ben, LEDGER)).status, 503, 'a version whose step has failed gets no instance')
  t.equal(await untilStep(ben, LEDGER, 'failed'), steps.failed, 'that step has not run again')
  t.equal((await ben.request({ method: 'POST', path: `/token-retry?token=${LEDGER}` })).status, 200)
  const runs = await eventually(async () => {
    const { status, text } = await ben.request({ path: '/runs.txt', headers: { 'x-waiter-token': LEDGER } })
    return status === 200 ? text : undefined
  }, 'the ledger to answer')
  t.equal(runs, 'ran\nran\n', 'a retry runs it once more')
}

/** Checks the learned level and the set-aside file, and that the albums keep their files whichever code runs. */
async function expectFindings(t: Test, waiter: StartedWaiter, findings: RecordedFindings): Promise<void> {
  const anna = actAs('anna', waiter)
  const client = { url: waiter.url, user: 'anna' }
  t.equal(await readLevel(anna), findings.level, 'the learned level applies')
  await expectPhotos(t, anna, 'second', 'after the upgrade')
  const rollBack = async (): Promise<void> => {
    for (const token of ALBUMS)
      t.equal((await anna.request({ method: 'POST', path: `/token-rollback?token=${token}` })).status, 200)
  }
  await rollBack()
  await expectPhotos(t, anna, 'first', 'after a rollback')
  for (const text of ['third', 'fourth']) {
    await Promise.all(ALBUMS.map(token => deployAgain({ ...client, token, files: describeAlbum(token, text) })))
    await expectPhotos(t, anna, text, `after the ${text} deployment`, true)
  }
  await rollBack()
  await expectPhotos(t, anna, 'third', 'after a rollback to new code', true)
  await expectRecovery(t, anna, client, findings.draftId, 'third')
}

/** Starts a command and a release step that go on running. @returns what checks that another Waiter brings them to their end */
async function beginTasks(t: Test, before: StartedWaiter): Promise<(after: StartedWaiter) => Promise<void>> {
  const folder = mkdtempSync(join(tmpdir(), 'waiter-upgrade-step-'))
  t.teardown(() => rmSync(folder, { recursive: true, force: true }))
  const [runs, gate] = [join(folder, 'runs'), join(folder, 'gate')]
  const command = await openTask(before, 'named')
  const script = `echo "$WAITER_TASK" >> ${runs}; until [ -e ${gate} ]; do sleep 0.1; done`
  await postToken(before, 'migrating', helloService('migrating', { 'release-cmd': script }))
  await before.request({ method: 'POST', path: '/token-deploy?token=migrating' })
  const step = await eventually(() => readFileSync(runs, 'utf8').trim() || undefined, 'the step to begin')
  return async after => {
    const running = [
      [command.id, 'command', 'named'],
      [step, 'release-step', 'migrating'],
    ]
    t.strictSame(await listTasks(after), running, 'the running tasks are listed')
    t.strictSame(await command.finish(after, 'input'), { output: 'input', code: 0 }, 'the command goes on')
    writeFileSync(gate, '')
    t.equal((await ask(after, 'migrating')).status, 200, 'the end of the step lets its version start')
    t.equal(readFileSync(runs, 'utf8'), `${step}\n`, 'the step has run once')
  }
}

for (const release of RELEASES) {
  t.test(`a data directory of ${release} opens, and its tokens can be written and rolled back`, async t => {
    const data = unpackData(release)
    t.teardown(() => data.remove())
    const { answers, snapshot, team, steps, findings } = data
    const waiter = await open(t, data)
    t.teardown(() => waiter.stop())
    const expectAllAnswers = async (): Promise<void> => {
      await expectAnswers(t, waiter, answers)
      for (const [user, own] of Object.entries(team?.answers ?? {})) await expectAnswers(t, actAs(user, waiter), own)
    }
    await expectAllAnswers()
    if (team !== undefined) await expectTeam(t, waiter, team)
    if (steps !== undefined) await expectSteps(t, waiter, steps)
    if (findings !== undefined) await expectFindings(t, waiter, findings)
    if (hasTags(release)) {
      await expectCatalog(t, waiter, 'after the upgrade')
      await expectPromotion(t, actAs('anna', waiter), { url: waiter.url, user: 'anna' })
    }

    t.match((await ask(waiter, 'paused')).text, /suspended/, 'a suspended service stays suspended')
    t.match((await ask(waiter, 'closed')).text, /Back at noon/, 'a token in maintenance stays so')
    t.equal((await ask(waiter, 'deleted')).status, 404, 'a deleted token stays deleted')
    const tokens: { token: string }[] = await waiter.api('/tokens')
    const recorded = [...Object.keys(STATUSES), ...(team === undefined ? [] : [BLOG, WIKI])]
    if (steps !== undefined) recorded.push(NOTES, LEDGER)
    if (findings !== undefined) recorded.push(...ALBUMS, KIOSK)
    if (hasTags(release)) recorded.push(CATALOG)
    t.strictSame(tokens.map(({ token }) => token).sort(), recorded.sort())
    await expectRollouts(t, waiter)
    for (const [token, status] of Object.entries(STATUSES)) {
      t.equal((await ask(waiter, token)).status, status, `${token} answers as before`)
      const rollBack = await deploy(t, waiter, token)
      await rollBack()
      const answer = await ask(waiter, token)
      t.equal(answer.status, status, `${token} answers as before after the rollback`, { answer: answer.text })
    }

    const restored = await waiter.request({ method: 'POST', path: '/cluster/restore?force=true', body: snapshot })
    t.equal(restored.status, 200, `a snapshot of ${release} can be restored: ${restored.text}`)
    await expectAllAnswers()
    if (steps !== undefined) {
      const expected = { ...KEPT_NOTES, stepped: 'second', steps: ALL_STEPS }
      t.strictSame(await readNotes(actAs('anna', waiter), 'second'), expected, 'a restore repeats no step')
    }
    if (findings !== undefined) await expectPhotos(t, actAs('anna', waiter), 'second', 'after a restore')
    if (hasTags(release)) await expectCatalog(t, waiter, 'after a restore')
  })

  t.test(`${release} is killed, and the current release takes over its services`, async t => {
    const programs = unpackPrograms(release)
    const dataDirectory = mkdtempSync(join(tmpdir(), 'waiter-upgrade-test-'))
    t.teardown(() => rmSync(dataDirectory, { recursive: true, force: true, maxRetries: 5 }))
    const before = await startWaiter({ dataDirectory, ...programs.options })
    t.teardown(() => before.stop())
    const named = { 'x-waiter-token': 'named' }
    const unnamed = onTheFly(helloService('unnamed', { 'health-check-url': '/' }))
    await postToken(before, 'named', echoService('named', { 'min-instances': 1 }))
    const see = async (waiter: StartedWaiter, headers: Record<string, string>) => {
      t.equal((await waiter.request({ headers })).status, 200)
      const id = await serviceIdOf(waiter, headers)
      return { id, references: (await waiter.api(`/apps/${id}`))['source-tokens'] }
    }
    const seen = [await see(before, named), await see(before, unnamed)]
    const expected = await findCredentials(before, named)
    t.not(expected.length, 0)
    const pids = pidsOf(before)
    t.equal(pids.length, 2)
    const expectTasks = hasTasks(release) ? await beginTasks(t, before) : undefined
    await before.kill9()

    const after = await startWaiter({ dataDirectory })
    t.teardown(() => after.stop())
    t.strictSame([await see(after, named), await see(after, unnamed)], seen, 'services keep their ids and references')
    t.strictSame(pidsOf(after), pids, 'running instances are adopted')
    await expectTasks?.(after)

    const expectCredentials = async (when: string): Promise<void> => {
      const found = await findCredentials(after, named)
      const missing = expected.filter(name => !found.includes(name))
      t.strictSame(missing, [], `the service finds Waiter's password in the same headers after ${when}`)
    }
    await expectCredentials('the upgrade')
    const rollBack = await deploy(t, after, 'named')
    await expectCredentials('a deployment')
    await rollBack()
    await expectCredentials('a rollback')
  })
}
