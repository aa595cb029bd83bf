import { ServedCertificates } from '@waiter/acme'
import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { type Certificate, loadCertificate } from '@waiter/proxy'
import type { KeyValueStore } from '@waiter/store/port'
import type { AcmeSettings } from '../config/acme-schema.ts'
import type { RouterStart } from '../process/messages.ts'
import { toAcmeParts } from '../tls/acme-settings.ts'

/** Creates the router's copy of the automatic certificates. The router runs and stops it. */
export function openAcme(
  message: RouterStart,
  acme: AcmeSettings,
  parts: { readonly store: KeyValueStore; readonly httpsPort: () => number | undefined; readonly log: Logger },
): ServedCertificates<Certificate> {
  const minVersion = message.settings['server-options']['ssl-min-version']
  return new ServedCertificates({
    ...toAcmeParts(message, acme),
    ...parts,
    load: pem => loadCertificate(pem, minVersion),
    clock: systemClock,
  })
}
