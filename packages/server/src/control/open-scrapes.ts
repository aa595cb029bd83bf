import { dirname } from 'node:path'
import { sendControlMetrics } from '@waiter/api/control-metrics'
import { createAuthentication, createClientFacts } from '@waiter/auth'
import { type Exchange, renderHeader } from '@waiter/proxy'
import { STORE_PREFIXES } from '@waiter/services'
import { toEntitlements } from '../config/administrators.ts'
import { openKeyFiles } from '../config/key-files.ts'
import { hasPublicMetrics } from '../config/login-defaults.ts'
import { toAuthentication } from '../config/services-config.ts'
import { createDiskProbe } from '../telemetry/disk-probe.ts'
import type { ControlHttpParts } from './http-parts.ts'

const UNAUTHORIZED = { status: 401, headers: [['www-authenticate', 'Bearer realm="waiter"']] } as const

/** Returns the handler of `/metrics` for a node without routers. It accepts the same logins as a router. */
export async function openScrapes(parts: ControlHttpParts): Promise<(exchange: Exchange) => Promise<void>> {
  const { message, measure, peek, log } = parts
  const { settings, clusterSecrets, nodeId, host } = message
  const keySource = await openKeyFiles(settings, process.env, log)
  const authentication = createAuthentication(
    { ...toAuthentication(settings, clusterSecrets), keySource },
    {
      renderHeader,
      entitlements: toEntitlements(settings),
      clientFacts: createClientFacts(settings['trusted-proxies']),
      isWaiterHost: () => true,
      isServedHost: () => false,
      log,
    },
  )
  const readDisks = createDiskProbe({ data: dirname(message.schedulerDirectory) })
  const listFullDisks = async () => {
    const record = peek(STORE_PREFIXES.fullDisks + host.hostId)
    return record === undefined ? [] : [JSON.parse(record)]
  }
  return async exchange => {
    const isUser = (await authentication.authenticate(exchange, undefined, undefined)).kind === 'known'
    if (isUser || hasPublicMetrics(settings))
      await sendControlMetrics(exchange, { nodeId, measure, readDisks, listFullDisks, log }, isUser)
    else exchange.respond(UNAUTHORIZED)
  }
}
