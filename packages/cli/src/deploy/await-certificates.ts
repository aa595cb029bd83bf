import { setTimeout as delay } from 'node:timers/promises'
import { WaiterError } from '@waiter/base'
import type { CertificateStatus } from '@waiter/services/status'
import type { WaiterApi } from '../http/waiter-api.ts'
import { describeCertificate } from '../status/certificates.ts'
import { ask } from '../status/status-api.ts'

const WAIT_MS_MAX = 30_000
const POLL_MS = 250

/**
 * Waits until the first order for each of the token's names has ended, and tells the user their states. The list is
 * empty if the cluster has no automatic certificates. A missing certificate does not fail the deployment.
 */
export async function awaitCertificates(
  api: WaiterApi,
  token: string,
  tell: (text: string) => void,
): Promise<readonly CertificateStatus[]> {
  const endMs = performance.now() + WAIT_MS_MAX
  const isPending = (): boolean => certificates.some(({ state }) => state === 'pending')
  let certificates = await readCertificates(api, token)
  if (isPending()) tell('Waiting for the certificate.')
  while (isPending() && performance.now() < endMs) {
    await delay(POLL_MS)
    certificates = await readCertificates(api, token)
  }
  for (const certificate of certificates) tell(describeCertificate(certificate, Date.now()))
  return certificates
}

async function readCertificates(api: WaiterApi, token: string): Promise<readonly CertificateStatus[]> {
  try {
    return (await ask(api, 'GET /overview', { name: token })).services[0]?.certificates ?? []
  } catch (error) {
    if (error instanceof WaiterError) return []
    throw error
  }
}
