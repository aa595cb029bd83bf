/** The keeper of a task that runs as a pod. It has a container of its own, and answers the leader by HTTP. */
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { json } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { systemClock } from '@waiter/base/node'
import { TaskKeeper, type TaskResult } from '../../../tasks/keeper.ts'
import { CommandPipes } from './command-pipes.ts'
import {
  APPROVAL_MS_MAX,
  CREDENTIAL_HEADER,
  EXIT_UNAPPROVED,
  hashCredential,
  KEEPER_PORT,
  type PodKeeperCall,
  type PodKeeperPlan,
  UNBEGUN_MS_MAX,
} from './protocol.ts'
import { sendFiles } from './send-files.ts'

/** When its pod is evicted, the keeper stays for this long after the command's end, so that the leader learns of it. */
const FAREWELL_MS = 3_000
const APPROVAL_POLL_MS = 50

const { WAITER_KEEPER_PLAN = '', WAITER_TASK_DIR = '', WAITER_TASK_FILES = '', POD_IP } = process.env
const plan = JSON.parse(WAITER_KEEPER_PLAN) as PodKeeperPlan
const credential = randomBytes(32).toString('hex')
const keeper = new TaskKeeper(plan, systemClock)
const pipes = new CommandPipes(WAITER_TASK_DIR)
const leave = (): never => process.exit()
const cancelLeaving = systemClock.schedule(UNBEGUN_MS_MAX, leave)
let running: Promise<void> | undefined
let result: TaskResult | null = null
let isReported = false

process.on('SIGTERM', () => {
  if (running === undefined || isReported) leave()
  void keeper.answer({ kind: 'stop', why: 'its pod was deleted' })
  void running?.then(() => systemClock.schedule(FAREWELL_MS, leave))
})
await pipes.untilReady()
if (plan.approvalFile !== undefined) await untilApproved(`${WAITER_TASK_DIR}/${plan.approvalFile}`)
createServer((request, response) => answer(request, response).catch(() => response.destroy())).listen(
  KEEPER_PORT,
  POD_IP,
)

async function untilApproved(path: string): Promise<void> {
  const cancel = systemClock.schedule(APPROVAL_MS_MAX, () => process.exit(EXIT_UNAPPROVED))
  while (!existsSync(path)) await pause(APPROVAL_POLL_MS)
  cancel()
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  if (hashCredential(request.headers.authorization) !== plan.authorizationHash) return response.writeHead(401).end()
  response.setHeader(CREDENTIAL_HEADER, credential)
  const call = (await json(request)) as PodKeeperCall
  if (call.kind === 'files') return await sendFiles(WAITER_TASK_FILES, call, response)
  if (call.kind === 'begin') running ??= begin()
  else if (call.kind !== 'result') return response.end(JSON.stringify(await keeper.answer(call)))
  const hasEnded = result !== null
  return response.end(JSON.stringify(result), () => {
    isReported ||= hasEnded
  })
}

function begin(): Promise<void> {
  cancelLeaving()
  return keeper.run(
    (_, keeping) => pipes.run(keeping, plan.follower === 'user'),
    stored => {
      result = stored
    },
  )
}
