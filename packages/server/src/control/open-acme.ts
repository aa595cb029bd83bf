import { hash } from 'node:crypto'
import { AcmeClient, CertificateKeeper, createDns, createTransport } from '@waiter/acme/leader'
import { type LeaderStore, type Logger, sleep, WaiterError } from '@waiter/base'
import { epochClock } from '@waiter/base/node'
import type { Leader } from '@waiter/leader'
import type { LeaderQuestions } from '@waiter/protocol'
import type { KeyValueStore } from '@waiter/store'
import type { AcmeSettings } from '../config/acme-schema.ts'
import { toEntitlements } from '../config/administrators.ts'
import type { ControlStart } from '../process/messages.ts'
import { toAcmeParts } from '../tls/acme-settings.ts'
import { CertificateFiles, namesOf } from '../tls/certificate-files.ts'
import { readPem } from '../tls/read-pem.ts'
import { VERSION } from '../version.ts'

/** How long the leader waits for the routers to confirm a challenge. */
const CONFIRM_MS = 3_000
/** The delay before the leader reads unusable certificate files again. */
const FILES_RETRY_MS = 10_000

/** The parts of a leader's session that the certificates need. */
export interface AcmeSession {
  readonly leader: Pick<Leader, 'askRouters'>
  readonly store: KeyValueStore
  readonly ownStore: LeaderStore
  readonly signal: AbortSignal
}

/**
 * Returns the function that orders and renews certificates until a leader's session ends.
 *
 * @throws WaiterError WTR_CERTIFICATE if `acme.ca-file` cannot be used
 */
export async function openAcme(
  message: ControlStart,
  acme: AcmeSettings,
  log: Logger,
): Promise<(session: AcmeSession) => Promise<void>> {
  const ca = await readAuthorities(acme['ca-file'])
  return async session => {
    const { signal } = session
    const keeper = createKeeper(message, acme, ca, session, log)
    const options = message.settings['server-options']
    while (!signal.aborted) {
      try {
        const files = await CertificateFiles.open({
          sources: options.certificates,
          minVersion: options['ssl-min-version'],
          checkIntervalMs: options['certificate-check-interval-ms'],
          onChange: certificates => keeper.setFileNames(namesOf(certificates)),
          log,
        })
        keeper.setFileNames(namesOf(files.certificates))
        return await keeper.run().finally(() => files.stop())
      } catch (error) {
        log.error({ err: error }, 'cannot order certificates; retrying')
        await sleep(epochClock, FILES_RETRY_MS, signal)
      }
    }
  }
}

function createKeeper(
  message: ControlStart,
  acme: AcmeSettings,
  ca: string | undefined,
  { leader, store, ownStore, signal }: AcmeSession,
  log: Logger,
): CertificateKeeper {
  const { directory, email, profile, resolvers, 'external-account': external, 'dns-command': words } = acme
  return new CertificateKeeper({
    ...toAcmeParts(message, acme),
    directory,
    email,
    settingsRevision: hash('sha256', JSON.stringify([acme, ca]), 'base64url').slice(0, 8),
    namesPerOwner: acme['names-per-owner'],
    isAdministrator: toEntitlements(message.settings).mayAdminister,
    store,
    ownStore,
    authority: new AcmeClient({
      directory,
      profile,
      externalAccount: external && { keyId: external['key-id'], hmacKey: external['hmac-key'] },
      transport: createTransport({ ca, userAgent: `waiter/${VERSION}`, signal }),
      clock: epochClock,
    }),
    dns: createDns({ resolvers, command: words && { words, timeoutMs: acme['dns-command-timeout-ms'] }, signal, log }),
    askRouters: async (name, token) => {
      const argument: LeaderQuestions['acme-challenge']['argument'] = { name, token }
      const question = { topic: 'acme-challenge', argumentJson: JSON.stringify(argument) }
      const { answers, silentRouterIds } = await leader.askRouters(question, CONFIRM_MS)
      const refusing = answers.filter(({ answerJson }) => answerJson !== 'true').map(({ routerId }) => routerId)
      return { confirmed: answers.length - refusing.length, missing: [...refusing, ...silentRouterIds] }
    },
    clock: epochClock,
    random: Math.random,
    signal,
    log,
  })
}

async function readAuthorities(file: string | undefined): Promise<string | undefined> {
  if (file === undefined) return undefined
  try {
    const text = await readPem(file)
    if (!text.includes('-----BEGIN CERTIFICATE-----')) throw new Error(`${file} has no certificate in PEM`)
    return text
  } catch (error) {
    throw new WaiterError(`acme.ca-file: ${(error as Error).message}`, { code: 'WTR_CERTIFICATE' })
  }
}
