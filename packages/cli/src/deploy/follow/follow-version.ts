import { printable } from '@waiter/base'
import { APP_FILE } from '@waiter/buildpack'
import type { JsonObject } from '@waiter/documents'
import { tokenUrls } from '@waiter/services'
import { EXIT } from '../../errors.ts'
import { nameConflicts } from '../../status/name-conflicts.ts'
import type { Deployment, WaitFlags, WrittenVersion } from '../deployment.ts'
import { FIXED_PORT } from '../keys/fixed-port.ts'
import type { Turn } from '../turn.ts'
import { awaitCertificates } from './await-certificates.ts'
import { HealthPathFinder } from './health-path.ts'
import { listHints } from './hints.ts'
import { PortFinder } from './port-finder.ts'
import { describePrivacy } from './privacy.ts'
import { type Rollout, rollOut } from './roll-out.ts'
import { suggestStartingPage } from './slow-start.ts'

/** Waits until the written version serves, ends the deployment's turn, and prints the URL. Returns the exit code. */
export async function followVersion(
  target: Deployment,
  turn: Turn,
  { result, etag, body, clusterUrl }: WrittenVersion,
  flags: WaitFlags,
): Promise<number> {
  const { io, api, token, report, tell } = target
  Object.assign(report, { result, version: body['version'] })
  const written = { api, token, etag, body, isFirst: result === 'created', isUnchanged: result === 'unchanged' }
  const hasFolder = body['release'] !== undefined
  const finding = { api, token, tell, nowMs: () => performance.now() }
  const ports = new PortFinder({ ...finding, body })
  const paths = new HealthPathFinder({ ...finding, body: () => ports.body })
  const rewrite: Rollout['rewrite'] = written.isFirst
    ? async state => (await ports.rewrite(state)) ?? (await paths.rewrite(state))
    : undefined
  const beganAtMs = performance.now()
  const outcome = await rollOut(io, { ...flags, ...written, hasFolder, rewrite }, tell)
  const rolloutMs = performance.now() - beganAtMs
  const port = ports.port ?? body[FIXED_PORT]
  if (port !== undefined) report['port'] = port
  await turn.end()
  report['deployment'] = outcome
  const hasStarted = outcome.state === 'serving' && target.built?.isUploaded === true
  const conflicts = written.isFirst ? [] : await nameConflicts(target, body, hasStarted)
  if (conflicts.length > 0) report['hidden-files'] = [report['hidden-files'] ?? [], conflicts].flat()
  if (outcome.state !== 'serving') {
    for (const hint of listHints(target, body, outcome.symptom ?? null, outcome.output)) io.err(hint)
    return EXIT.failed
  }
  if (written.isFirst) await suggestStartingPage(target, body, rolloutMs)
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
  const limit = written.isFirst ? describePrivacy(body, target.settings) : undefined
  if (limit !== undefined) tell(limit)
  io.out(printable(url))
  return EXIT.ok
}

/** Lists the URLs of a token, with the one that is most likely to work from this machine first. */
function listUrls(token: string, body: JsonObject, routerUrl: string, clusterUrl?: string): readonly string[] {
  // Leave out a further URL whose host has no dot, such as the token's own name. Few resolvers know such a name.
  return tokenUrls(token, body, routerUrl, clusterUrl).filter(
    (url, index) => index === 0 || /^\w+:\/\/[^/]*\./.test(url),
  )
}
