import { createAuthentication, createClientFacts, createSealedBox } from '@waiter/auth'
import { systemClock } from '@waiter/base/node'
import type { Exchange } from '@waiter/proxy'
import {
  AccountGate,
  AdmissionGates,
  BackendFields,
  ClientAddresses,
  CONSENT_CHARS_MAX,
  Consents,
  CorsGate,
  createApiUrlBuilder,
  createPeerTest,
  createWaiterHostTest,
  DescriptorCache,
  ForeignPages,
  ForwardedFields,
  FrontEnds,
  HOP_SECRET_CHARS_MAX,
  HttpsGate,
  InternalGate,
  Interstitials,
  type KnownDescriptions,
  LinkGate,
  OwnAnswers,
  Pipeline,
  type RouterOptions,
  SESSION_COOKIE_CHARS_MAX,
  ServiceFinder,
  type ServiceTable,
  SessionCookies,
  type TokenReplica,
  type VersionChooser,
  withServiceAddresses,
} from '@waiter/router'
import type { OverridesRecord } from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'

type PipelineOptions = ConstructorParameters<typeof Pipeline>[0]

/** The router's view of tokens and services. */
interface RouterState {
  readonly table: ServiceTable
  readonly tokens: TokenReplica
  readonly overrides: StoreMirror<OverridesRecord>
  readonly descriptions: KnownDescriptions
  readonly versions: VersionChooser
}

/** Creates the components that the request pipeline and Waiter's own HTTP API share. */
export function createRequestParts(options: RouterOptions, state: RouterState) {
  const { routerId, version, services, entitlements, messages, supportInfo, renderHeader, passwordFor, store, log } =
    options
  const { table, tokens, overrides, descriptions, versions } = state
  const gates = createGates(options, state)
  const { authentication } = gates
  const descriptors = new DescriptorCache({
    config: services,
    tokens,
    entitlements,
    isOneUser: authentication.isOneUser,
    findServiceDescription: serviceId => descriptions.find(serviceId),
    findOverrides: serviceId => overrides.find(serviceId)?.overrides,
    versions,
  })
  const isTrustedPeer = createPeerTest(options.trustedProxies, options.authentication.authenticator)
  const forwarded = new ForwardedFields(isTrustedPeer, log)
  const { onlyPrincipal } = authentication
  const { internalGate, linkGate, frontEnds } = gates
  return {
    ...gates,
    descriptors,
    clientAddresses: new ClientAddresses(isTrustedPeer, frontEnds),
    finder: new ServiceFinder({ descriptors, internalGate, linkGate, tokens, descriptions, store, log }),
    backendFields: new BackendFields({
      routerId,
      version,
      services,
      renderHeader,
      passwordFor,
      table,
      tokens,
      authentication,
      forwarded,
      frontEnds,
    }),
    ownAnswers: new OwnAnswers({ routerId, version, messages, supportInfo, tokens, onlyPrincipal }),
    apiUrlOf: createApiUrlBuilder(services, gates.isWaiterHost, gates.clientFacts),
  }
}

/** Creates the components that authenticate and authorize a request. */
function createGates(options: RouterOptions, { table, tokens }: Pick<RouterState, 'table' | 'tokens'>) {
  const { services, entitlements, renderHeader, log } = options
  const isToken = (host: string): boolean => tokens.findByHost(host) !== undefined
  const isOwnName = createWaiterHostTest(services, isToken)
  const isWaiterHost = withServiceAddresses(isOwnName, services)
  const { secrets, clusterName } = options.authentication
  const insidePort = (): number | undefined => options.insidePort?.()
  const hopBox = createSealedBox({ secrets, clusterName, purpose: 'hop secret', charsMax: HOP_SECRET_CHARS_MAX })
  const frontEnds = new FrontEnds(hopBox, insidePort)
  const isPassedOn = (exchange: Exchange): boolean => frontEnds.find(exchange) !== undefined
  const clientFacts = createClientFacts(options.trustedProxies, options.httpsPort, isPassedOn)
  const https = createHttpsGate(options, isPassedOn)
  // With `trusted-header`, users log in at a proxy, and send no secret to Waiter.
  const guardsLogins = !options.allowsPlainLogins && options.authentication.authenticator.kind !== 'trusted-header'
  const authentication = createAuthentication(options.authentication, {
    refuseConnection: https && guardsLogins ? exchange => https.refuseLogin(exchange) : undefined,
    renderHeader,
    entitlements,
    clientFacts,
    isWaiterHost,
    isServedHost: host => isOwnName(host) || tokens.isTokenHost(host),
    log,
  })
  const { authenticator } = options.authentication
  const foreignPages: ForeignPages = new ForeignPages({
    machineHostname: services.machineHostname,
    unsupportedHeaders: services.unsupportedHeaders,
    isWaiterHost,
    tokens,
    credentialOf: exchange => authentication.credentialOf(exchange),
    isOneUser: () => authentication.isOneUser,
    isLocalOnly: authenticator.kind === 'one-user' && authenticator.allowsRemoteAccess !== true,
    accounts: options.managingAccounts && new AccountGate(options.managingAccounts),
    isAllowedInApi: (exchange, origin) => cors.isAllowedInApi(exchange, origin),
  })
  const cors = new CorsGate({ ...options.cors, foreignPages, isHttps: exchange => clientFacts.isHttps(exchange) })
  const consents = new Consents({
    box: createSealedBox({ secrets, clusterName, purpose: 'consent cookie', charsMax: CONSENT_CHARS_MAX }),
    maxAgeSecs: options.consentMaxAgeSecs,
    nowMs: Date.now,
  })
  const interstitials = new Interstitials(table, systemClock)
  const internalGate = new InternalGate({ insidePort, config: services, entitlements, frontEnds })
  const linkGate = new LinkGate({ tokens, entitlements, config: services, renderHeader })
  const admission = new AdmissionGates({
    linkGate,
    internalGate,
    authentication,
    clientFacts,
    foreignPages,
    cors,
    frontEnds,
    consent: consents.judge,
    hasCertificate: options.hasCertificate,
    https,
    interstitials,
  })
  return {
    isWaiterHost,
    clientFacts,
    authentication,
    foreignPages,
    cors,
    frontEnds,
    consents,
    interstitials,
    admission,
    internalGate,
    linkGate,
  }
}

function createHttpsGate(options: RouterOptions, isPassedOn: (exchange: Exchange) => boolean): HttpsGate | undefined {
  const { hasCertificate, hasIssuedCertificate = () => false, trustedProxies } = options
  const { httpsPort = () => undefined, insidePort = () => undefined } = options
  const { nowMs } = systemClock
  return (
    hasCertificate &&
    new HttpsGate({ hasCertificate, hasIssuedCertificate, trustedProxies, isPassedOn, httpsPort, insidePort, nowMs })
  )
}

/** Creates the request pipeline. Call it after building the API, because the pipeline passes requests to the API. */
export function createPipeline(
  options: RouterOptions,
  parts: ReturnType<typeof createRequestParts>,
  own: Pick<PipelineOptions, 'api' | 'table' | 'versions' | 'versionUse' | 'oldAssets' | 'asyncRequests'>,
): Pipeline {
  const { api, table, versions, versionUse, oldAssets, asyncRequests } = own
  const { secrets, clusterName } = options.authentication
  const box = createSealedBox({ secrets, clusterName, purpose: 'session cookie', charsMax: SESSION_COOKIE_CHARS_MAX })
  return new Pipeline({
    sessionCookies: new SessionCookies(box),
    api,
    table,
    versions,
    versionUse,
    oldAssets,
    asyncRequests,
    finder: parts.finder,
    admission: parts.admission,
    authentication: parts.authentication,
    clientFacts: parts.clientFacts,
    clientAddresses: parts.clientAddresses,
    foreignPages: parts.foreignPages,
    frontEnds: parts.frontEnds,
    cors: parts.cors,
    backendFields: parts.backendFields,
    ownAnswers: parts.ownAnswers,
    isWaiterHost: parts.isWaiterHost,
    apiUrlOf: parts.apiUrlOf,
    entitlements: options.entitlements,
    renderHeader: options.renderHeader,
    routerId: options.routerId,
    version: options.version,
    connectTimeoutMs: options.connectTimeoutMs,
    accessLog: options.accessLog,
    tracer: options.tracer,
    log: options.log,
  })
}
