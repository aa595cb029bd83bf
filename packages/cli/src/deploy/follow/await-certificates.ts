import type { Clock } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import type { CertificateStatus } from '@waiter/status'
import { ignoreWaiterError } from '../../errors.ts'
import type { WaiterApi } from '../../http/waiter-api.ts'
import { describeCertificate } from '../../status/certificates.ts'
import { ask } from '../../status/status-api.ts'

const WAIT_MS_MAX = 30_000
const POLL_MS = 250
/** The errors that may pass without anybody's help. The leader tries again after a few seconds. */
const PASSING_ERRORS: readonly (string | null)[] = ['routers', 'unreachable', 'slow', 'no-txt-record']

/**
 * Waits until the first order for each of the token's names has ended, and tells the user their states. The list is
 * empty if the cluster has no automatic certificates. A missing certificate does not fail the deployment.
 */
export async function awaitCertificates(
  api: WaiterApi,
  token: string,
  tell: (text: string) => void,
  clock: Clock = epochClock,
): Promise<readonly CertificateStatus[]> {
  const endMs = clock.nowMs() + WAIT_MS_MAX
  let certificates = (await readCertificates(api, token)) ?? []
  if (certificates.some(isUnderWay)) tell('Waiting for the certificate.')
  while (certificates.some(isUnderWay) && clock.nowMs() < endMs) {
    await new Promise<void>(resolve => clock.schedule(POLL_MS, resolve))
    certificates = (await readCertificates(api, token)) ?? certificates
  }
  for (const certificate of certificates) tell(describeCertificate(certificate, Date.now()))
  return certificates
}

function isUnderWay({ state, error }: CertificateStatus): boolean {
  return state === 'pending' || (state === 'failing' && PASSING_ERRORS.includes(error))
}

/** Returns undefined if the request fails. */
async function readCertificates(api: WaiterApi, token: string): Promise<readonly CertificateStatus[] | undefined> {
  const overview = await ask(api, 'GET /overview', { name: token }).catch(ignoreWaiterError)
  return overview && (overview.services[0]?.certificates ?? [])
}
