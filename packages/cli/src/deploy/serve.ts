import { WaiterError } from '@waiter/base'
import { type Symptom, symptomOf } from '@waiter/services'
import type { FormatOptions } from '../context.ts'
import type { JsonObject } from '../documents/json-document.ts'
import { EXIT } from '../errors.ts'
import type { Io } from '../io.ts'
import { printable } from '../output/printable.ts'
import { APP_FILE } from './app-file.ts'
import { awaitCertificates } from './await-certificates.ts'
import type { KeyFlags } from './flag-keys.ts'
import { rollOut } from './roll-out.ts'
import { listUrls } from './token-body.ts'
import { type Compose, type Target, writeVersion } from './write-version.ts'

export interface DeployOptions extends FormatOptions, KeyFlags {
  readonly name?: string
  readonly image?: string
  readonly init?: boolean
  readonly dryRun?: boolean
  readonly waitTimeout?: number
  readonly watchSecs?: number
}

/** The output of `--json`. Each step adds its fields, so that a failure reports how far the command came. */
export type Report = Record<string, unknown>

/** The version of a folder or an image that is ready to be written. */
export interface NewVersion {
  readonly compose: Compose
  /** Returns advice for a failure whose cause lies in the folder or the image. */
  listHints(body: JsonObject, symptom: Symptom | null): readonly string[]
}

/** The exit code of a shell command that SIGINT has ended. */
const INTERRUPTED = 130

/** Writes the token, waits until its version serves, and prints the URL. Returns the exit code. */
export function serve(target: Target, version: NewVersion, options: DeployOptions, report: Report): Promise<number> {
  const state = `The deployment may go on. To see its state: waiter status ${target.token}`
  return explainingEnd(target.io, state, () => writeAndFollow(target, version, options, report))
}

async function writeAndFollow(
  target: Target,
  version: NewVersion,
  options: DeployOptions,
  report: Report,
): Promise<number> {
  const { io, api, token, tell } = target
  const { result, etag, body, clusterUrl } = await writeVersion(target, version.compose)
  Object.assign(report, { result, version: body['version'] })
  const written = { api, token, etag, body, isFirst: result === 'created', isUnchanged: result === 'unchanged' }
  const hasFolder = options.image === undefined
  const outcome = await rollOut(io, { ...options, ...written, hasFolder }, tell)
  report['deployment'] = outcome
  if (outcome.state !== 'serving') {
    for (const hint of version.listHints(body, symptomOf(outcome))) io.err(hint)
    return EXIT.failed
  }
  const certificates = await awaitCertificates(api, token, tell)
  if (certificates.length > 0) report['certificates'] = certificates
  const secureUrls = certificates.flatMap(({ url }) => url ?? [])
  const [url = '', ...others] = new Set([...secureUrls, ...listUrls(token, body, api.cluster.url, clusterUrl)])
  report['url'] = url
  if (others.length > 0) tell(`It also answers at ${others.join(', ')}`)
  if (URL.parse(url)?.hostname.includes('.') === false) {
    const how = hasFolder ? `write hosts: [NAME] in ${APP_FILE}` : 'add --host NAME'
    tell(`The name ${token} must lead to Waiter in your DNS. To use another name, ${how}.`)
  }
  io.out(printable(url))
  return EXIT.ok
}

/** Runs a step. If the step throws or the user presses Ctrl-C, `state` tells the user what became of the token. */
export async function explainingEnd<Result>(io: Io, state: string, step: () => Promise<Result>): Promise<Result> {
  const interrupt = (): void => {
    io.err(`waiter: Interrupted. ${state}`)
    process.exit(INTERRUPTED)
  }
  process.on('SIGINT', interrupt)
  try {
    return await step()
  } catch (error) {
    if (!(error instanceof WaiterError)) throw error
    const { code, status, details } = error
    throw new WaiterError(`${error.message}\n${state}`, { code, status, details, cause: error })
  } finally {
    process.off('SIGINT', interrupt)
  }
}
