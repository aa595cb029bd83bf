/** The release steps, kept paths and tasks of a release since 0.4.0, and what the upgrade tests need to find them again. */
import { eventually, type StartedWaiter } from '@waiter/testkit'
import { deployApp, describeApp, runCommand } from '../support/deployed-app.ts'
import { actAs } from '../support/logins.ts'
import type { RecordedSteps } from '../support/released.ts'
import { type Description, postToken } from '../support/services.ts'
import { webAppSource } from '../support/web-app.ts'

/** An application with a release step and two kept paths. */
export const NOTES = 'notes'
/** Ben's token, whose release step fails only the first time. */
export const LEDGER = 'ledger'
/** What `fillNotes` leaves in the kept paths. */
export const KEPT_NOTES = { home: 'a note', upload: 'a note', byTask: 'a note of a task' }

/** Answers with the files that its steps, a `PUT` and a task have written. */
const SERVER = `const fs = require('fs')
const { HOME, PORT, WAITER_DATA } = process.env
const kept = { home: HOME + '/note.txt', upload: 'uploads/note.txt' }
const files = { ...kept, byTask: 'uploads/task.txt', stepped: 'stepped.txt', steps: WAITER_DATA + '/steps.txt' }
${webAppSource('/')}((request, response) => {
  if (request.method === 'PUT') for (const file of Object.values(kept)) fs.writeFileSync(file, '${KEPT_NOTES.upload}')
  const found = Object.entries(files).filter(([, file]) => fs.existsSync(file))
  response.end(JSON.stringify(Object.fromEntries(found.map(([name, file]) => [name, fs.readFileSync(file, 'utf8')]))))
}).listen(PORT)`

/** Each run of the step writes the text beside the code, prints it, and adds it to a file in the data directory. */
export function describeNotes(text: string, settings: Description = {}): ReturnType<typeof describeApp> {
  const step = 'cp source.txt stepped.txt && echo "$(cat source.txt)" | tee -a "$WAITER_DATA/steps.txt"'
  const keys = { build: undefined, 'release-cmd': step, keep: ['HOME', 'uploads'], ...settings }
  return { ...describeApp(text, keys), 'server.js': SERVER }
}

export const describeAnnasNotes = (text: string) =>
  describeNotes(text, { 'run-as-user': 'anna', 'permitted-user': 'anna' })

const LEDGER_SETTINGS = {
  'release-cmd': 'cd "$WAITER_DATA" && echo ran >> runs.txt && [ "$(wc -l < runs.txt)" -gt 1 ]',
  cmd: 'exec python3 -m http.server --directory "$WAITER_DATA" $PORT0',
  'health-check-url': '/',
  'data-directory': true,
  'single-instance': true,
  'run-as-user': 'ben',
  cpus: 0.1,
  mem: 128,
  version: '1',
}

/** Waits until the code with this text answers, and returns the files that it finds. */
export function readNotes(waiter: StartedWaiter, text: string): Promise<Record<string, string>> {
  return eventually(async () => {
    const files = JSON.parse((await waiter.request({ headers: { 'x-waiter-token': NOTES } })).text)
    return files.stepped === text ? files : undefined
  }, `the ${text} notes to answer`)
}

/** Waits until the newest release step of the token is in this state, and returns the id of its task. */
export function untilStep(waiter: StartedWaiter, token: string, state: string): Promise<string> {
  return eventually(async () => {
    const step = await waiter.api(`/token-release-step?token=${token}`)
    return step.state === state ? step.task : undefined
  }, `the step of ${token} to be ${state}`)
}

/** Lets the instance write into both kept paths, and the `waiter run` of these programs into one. */
export async function fillNotes(waiter: StartedWaiter, by: { programs: string; user?: string }): Promise<void> {
  const { status, text } = await waiter.request({ method: 'PUT', headers: { 'x-waiter-token': NOTES } })
  if (status !== 200) throw new Error(`${NOTES} answered ${status}: ${text}`)
  const command = `printf '${KEPT_NOTES.byTask}' > uploads/task.txt`
  await runCommand({ url: waiter.url, ...by }, ['run', NOTES, '--beside', '--', command])
}

/** @param programs the folder of the release, whose own command deploys */
export async function recordSteps(waiter: StartedWaiter, programs: string): Promise<RecordedSteps> {
  const [anna, ben] = [actAs('anna', waiter), actAs('ben', waiter)]
  const deploy = (text: string) =>
    deployApp({ url: waiter.url, programs, user: 'anna', token: NOTES, files: describeAnnasNotes(text) })
  await deploy('first')
  await fillNotes(anna, { programs, user: 'anna' })
  await deploy('second')
  await readNotes(anna, 'second')

  await postToken(ben, LEDGER, LEDGER_SETTINGS)
  await ben.request({ headers: { 'x-waiter-token': LEDGER } })
  return { succeeded: await untilStep(anna, NOTES, 'succeeded'), failed: await untilStep(ben, LEDGER, 'failed') }
}
