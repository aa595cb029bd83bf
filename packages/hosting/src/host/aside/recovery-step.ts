import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { open, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { ignoreAbsence } from '@waiter/base'
import type { PendingStart, StartAdditions, StartStep } from '@waiter/drivers/process-parts'
import { parseJson, removeTreeNow } from '@waiter/drivers/process-parts'
import type { ServiceDefinition } from '@waiter/services'
import { KEPT_HOME, type RecoveryState } from '@waiter/services/data'
import { flushTree } from '../kept/flush-tree.ts'
import type { Claim } from '../releases/claims.ts'
import { FetchAttempts } from '../releases/fetch-attempts.ts'
import type { ReleaseHost } from '../releases/release-host.ts'
import { tenantOf } from '../releases/release-place.ts'
import { writerOf } from './aside-records.ts'
import type { PutBackJob } from './put-back-main.ts'
import { Recoveries, type Recovery } from './recoveries.ts'

const WORKER = fileURLToPath(new URL('put-back-main.ts', import.meta.url))

/**
 * Brings files back before the only instance of a token starts, when no application has them open. It follows the step
 * that provides the kept paths. After a crash it begins again, so no instance sees half of the files.
 */
export class RecoveryStep implements StartStep {
  readonly #host: ReleaseHost
  readonly #recoveries: Recoveries
  readonly #attempts: FetchAttempts

  constructor(host: ReleaseHost) {
    this.#host = host
    this.#recoveries = new Recoveries(host)
    this.#attempts = new FetchAttempts(host)
  }

  appliesTo({ effective }: ServiceDefinition): boolean {
    return effective.image === undefined && (effective.keep ?? []).length > 0
  }

  async prepare(start: PendingStart): Promise<StartAdditions> {
    const { definition, isInstance } = start
    if (!isInstance || this.#recoveries.findDue(definition) === undefined) return {}
    await this.#attempts.run(definition.id, 'bring files back', signal =>
      this.#host.directories.claims.hold(`kept-${tenantOf(definition)}`, signal, async claim => {
        const order = this.#recoveries.findDue(definition)
        if (order === undefined) return
        this.#recoveries.save({ ...order, hasBegun: true })
        const outcome = await this.#carryOut(order, start, claim, signal)
        this.#recoveries.save({ ...order, outcome })
        await rm(this.#recoveries.archiveOf(order.transfer), { force: true })
        this.#host.log.info({ token: order.token, outcome }, 'carried out an order to bring files back')
      }),
    )
    return {}
  }

  async #carryOut(
    { place, transfer }: Recovery,
    start: PendingStart,
    claim: Claim,
    signal: AbortSignal,
  ): Promise<RecoveryState> {
    const { definition, identity, earlier: { dataDirectory, workingDirectory, environment } = {} } = start
    const { keep = [], release } = definition.effective
    const to = place === 'home' ? keep.includes(KEPT_HOME) && environment?.['HOME'] : release && workingDirectory
    if (!to || dataDirectory === undefined)
      return { state: 'failed', message: 'the version that has started has no place for them' }
    const [from, replaced] = [join(dataDirectory, '.kept.recovered'), join(dataDirectory, '.kept.overwritten')]
    const setAside = async (): Promise<void> => {
      await this.#host.directories.aside.take(replaced, { ...writerOf(definition), place, isReplaced: true })
      await removeTreeNow(replaced)
    }
    await setAside()
    const job = { identity, from, to, replaced, keep: place === 'home' ? undefined : keep }
    const outcome = await runWorker(job, this.#recoveries.archiveOf(transfer), claim, signal)
    await flushTree(dataDirectory)
    await setAside()
    return outcome
  }
}

async function runWorker(job: PutBackJob, path: string, claim: Claim, signal: AbortSignal): Promise<RecoveryState> {
  await using archive = await open(path).catch(ignoreAbsence)
  if (archive === undefined) return { state: 'failed', message: 'the host has lost their archive' }
  const child = spawn(process.execPath, [WORKER, JSON.stringify(job)], {
    cwd: '/',
    env: { PATH: process.env['PATH'], WAITER_SANDBOX: claim.sandbox },
    stdio: [archive.fd, 'pipe', 'ignore'],
    signal,
    killSignal: 'SIGKILL',
  })
  if (child.pid === undefined) throw (await once(child, 'error'))[0]
  const [output] = await Promise.all([text(child.stdout!), once(child, 'exit')])
  const outcome = parseJson(output) as RecoveryState | undefined
  if (outcome === undefined) throw new Error(`its process ended with ${child.signalCode ?? child.exitCode}`)
  return outcome
}
