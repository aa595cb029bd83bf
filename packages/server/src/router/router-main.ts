/** The entry point of a router process. */

import { randomBytes } from 'node:crypto'
import { devNull } from 'node:os'
import { type Logger, silentLogger } from '@waiter/base'
import { markOwnProcess } from '@waiter/base/node'
import {
  type BuildCall,
  ControlDirectory,
  callBuild,
  confirmTerm,
  createClusterCalls,
  createRemoteStore,
  createRpcClients,
  DiskClients,
  formatAddress,
  type NodeAuth,
  openRunningBuilds,
  RouterServiceService,
  type RpcServer,
  startRpcServer,
  TaskClients,
} from '@waiter/protocol'
import { ReleaseClients } from '@waiter/protocol/releases'
import { type Certificates, createProxyServer, renderHeader, type TlsTerms } from '@waiter/proxy'
import {
  AccessLog,
  ClusterContact,
  chooseWitnesses,
  createMeasureHandler,
  pingRouter,
  RouterAgent,
  Siblings,
  SlotExchange,
  type Tracer,
} from '@waiter/router'
import type { KeyValueStore } from '@waiter/store/port'
import { toEntitlements } from '../config/administrators.ts'
import { openKeyFiles } from '../config/key-files.ts'
import { hasPublicMetrics } from '../config/login-defaults.ts'
import { isLoopback } from '../config/loopback.ts'
import { toEjection, toGossip } from '../config/router-settings.ts'
import { toAuthentication, toCors, toServicesConfig } from '../config/services-config.ts'
import { listenOrExplain, PUBLIC_PORT_OPTION, type RouterPorts, SECURE_PORT_OPTION } from '../listening.ts'
import { LogFile } from '../log-file.ts'
import { openNodeAuth } from '../node-security.ts'
import type { RouterStart } from '../process/messages.ts'
import { type ParentLink, runChild } from '../process/run-child.ts'
import { keepRouterList } from '../router-list.ts'
import { openSecretSealer } from '../secret-sealer.ts'
import { createLinkKeyFor, createPasswordFor } from '../service-password.ts'
import { createDiskProbe } from '../telemetry/disk-probe.ts'
import { createEventLoopProbe } from '../telemetry/event-loop-delay.ts'
import { withAcmeChallenges } from '../tls/acme-challenges.ts'
import { loadBackendTls } from '../tls/backend-tls.ts'
import { CertificateFiles, namesOf } from '../tls/certificate-files.ts'
import { VERSION } from '../version.ts'
import { createOthersTest } from './ask-other-routers.ts'
import { watchFullDisks } from './full-disks.ts'
import { keepGossip } from './keep-gossip.ts'
import { findManagingAccounts } from './managing-accounts.ts'
import { type Router, startRouter } from './start-router.ts'
import { askRequestRates, warmUpIfBusy } from './warm-up-if-busy.ts'
import { watchHostClocks } from './watch-host-clocks.ts'

const nowMs = (): number => performance.now()

const SECS_PER_DAY = 86_400

runChild<RouterStart>('start-router', async (message, log, parent) => {
  const { settings, nodeId, worker, clusterSecrets, bind } = message
  const auth: NodeAuth = openNodeAuth(message, () => ({ group: message.group, members: listControls() }))
  const clients = createRpcClients(auth)
  const { directory, store, cluster, releases, siblings, measureControl, clocks, listControls, closeCluster } =
    openCluster(message, auth, parent, log)
  const services = toServicesConfig(settings)
  const { routerService: front } = services
  const routerId = createRouterId(message)
  let securePort: number | undefined
  const httpsPort = () => securePort
  let insidePort: number | undefined
  let ownUrl: string | undefined
  const tls = message.tls && (await openTls(message, { store, httpsPort, log }, certs => router.setCertificates(certs)))
  const keyFiles = await openKeyFiles(settings, process.env, log)
  const fullDisks = watchFullDisks(message, store, log)
  let contact: ClusterContact | undefined
  const firstAssignment = Promise.withResolvers<void>()
  const router: Router = await startRouter({
    routerId,
    nodeId,
    ...(siblings && { worker, measureSiblings: () => siblings.measure() }),
    measureControl,
    readEventLoopDelay: createEventLoopProbe(),
    listFullDisks: fullDisks.list,
    readDisks: createDiskProbe(message.measuredDirectories),
    services,
    entitlements: toEntitlements(settings),
    authentication: { ...toAuthentication(settings, clusterSecrets), keySource: keyFiles },
    secretSealer: openSecretSealer(message),
    cors: toCors(settings),
    consentMaxAgeSecs: settings['consent-expiry-days'] * SECS_PER_DAY,
    trustedProxies: settings['trusted-proxies'],
    hasPublicMetrics: hasPublicMetrics(settings),
    managingAccounts: findManagingAccounts(settings),
    httpsPort,
    insidePort: () => insidePort,
    ownUrl: () => ownUrl,
    hasCertificate: tls && (host => (tls.files.find(host) ?? tls.acme?.find(host)) !== undefined),
    hasIssuedCertificate: host => {
      const file = tls?.files.find(host)
      return file === undefined ? tls?.acme?.isValid(host) === true : !file.isSelfSigned
    },
    allowsPlainLogins: settings['server-options']['allow-plain-logins'],
    createSlotExchange: find => new SlotExchange({ routerId, clients, find, log }),
    store,
    cluster,
    releases,
    spoolDirectory: message.spoolDirectory,
    gossip: toGossip(settings),
    createProxyServer: options =>
      createProxyServer(withAcmeChallenges(options, settings['server-options']['acme-webroot'], tls?.acme)),
    renderHeader,
    ejection: toEjection(settings),
    connectTimeoutMs: settings['instance-request-properties']['connection-timeout-ms'],
    clientIdleTimeoutMs: settings['instance-request-properties']['client-connection-idle-timeout-ms'],
    passwordFor: createPasswordFor(clusterSecrets[0]),
    linkKeysFor: claim => clusterSecrets.map(secret => createLinkKeyFor(secret)(claim)),
    accessLog: createAccessLog(message, log),
    tracer: await openTracer(message, routerId, log),
    messages: settings.messages,
    supportInfo: settings['support-info'],
    upstreamTls: await loadBackendTls(settings['server-options']['backend-tls']),
    handshakeTimeoutMs: settings['server-options']['handshake-timeout-ms'],
    webSocketAgeMsMax: settings['websocket-config']['max-age-ms'],
    handshakesMax: settings['server-options']['handshakes-max'],
    connectionLimits: {
      clientStreamsMax: settings['server-options']['http2-streams-max'],
      waitingBodiesBytesMax: settings['server-options']['queued-bodies-bytes-max'],
    },
    tlsState: tls && (() => ({ ...tls.files.state(), acme: tls.acme?.describeOrdered('all') })),
    listCertificateFiles: tls && (() => tls.files.certificates),
    acme: tls?.acme,
    warnings: () =>
      [tls?.files, tls?.acme, keyFiles].flatMap(part => part?.warnings() ?? []).concat(clocks.findProblem() ?? []),
    findClockProblem: clocks.findProblem,
    findRefusal: async (...question) => (await import('./find-refusal.ts')).findRefusal(settings, ...question),
    firstAssignment: firstAssignment.promise,
    findContactProblem: advice => {
      const problem = contact?.findProblem(advice)
      return problem && (clocks.findProblem() ?? problem)
    },
    isAnotherReady: front && createOthersTest(`${front.name}.${front.namespace}.svc.${front.domain}`, front.port),
    settings: message.shownSettings,
    version: VERSION,
    onDrain: drains => parent.tell({ kind: 'drains', drains }),
    endProcess: () => void end(settings['shutdown-grace-ms']).finally(() => process.exit(0)),
    log,
  })
  const warmUpRequests = await warmUpIfBusy({
    askRates: () => askRequestRates(clients, directory.leader()),
    warmUp: () => loadAndWarmUp(message),
    log,
  })
  const listen = (port: number, option?: string, terms?: { readonly tls: TlsTerms }): Promise<number> =>
    listenOrExplain(
      () => router.listen({ ...bind, port, reusePort: bind.isShared, ...terms }),
      { ...bind, port },
      option,
    )
  const port = await listen(bind.port)
  if (message.publicPort !== undefined) insidePort = port
  ownUrl = urlsOf(message, { port, securePort: undefined, publicPort: undefined }).httpUrl
  const publicPort = message.publicPort === undefined ? undefined : await listen(message.publicPort, PUBLIC_PORT_OPTION)
  securePort =
    tls && (await listen(tls.port, SECURE_PORT_OPTION, { tls: { ...tls.terms, certificates: tls.files.certificates } }))
  const { httpUrl, httpsUrl, publicUrl } = urlsOf(message, { port, securePort, publicPort })
  const peers = await listenForPeers(router, message, auth)
  const listUrls = () => router.gossip?.listUrls() ?? []
  const onRouters = keepRouterList({
    directory: message.routersDirectory,
    nodeId,
    advertise: message.host.advertise,
    ownUrl: httpUrl,
    listUrls,
    log,
  })
  const gossip = router.gossip && (await keepGossip(message, router.gossip, log, onRouters))
  router.gossip?.introduce({ routerId, nodeId, version: VERSION, httpUrl, peerAddress: peers.address })
  contact = new ClusterContact({
    listWitnesses: () =>
      chooseWitnesses(peers.address, siblings?.addresses ?? [], router.exchange?.peerAddresses ?? []),
    ping: address => pingRouter(clients, address),
  })
  const agent = new RouterAgent({
    locator: directory,
    clients,
    routerId,
    nodeId,
    worker: message.seat,
    httpUrl,
    hostId: message.host.hostId,
    startId: message.host.startId,
    processMark: markOwnProcess(),
    peerAddress: peers.address,
    gossipAddress: () => gossip?.address() ?? '',
    host: router.table,
    answer: router.answer,
    onAssignment: firstAssignment.resolve,
    onLeaderEvent: event => contact?.onLeaderEvent(event),
    log,
  })
  router.connect(agent)
  parent.onRouterEnded(routerId => agent.reportEnded(routerId))
  parent.onDrain(isDraining => router.setDraining(isDraining))
  const end = (graceMs: number): Promise<unknown> => Promise.all([gossip?.stop(), router.stop(graceMs)])
  log.info({ httpUrl, httpsUrl, publicUrl, routerId, warmUpRequests }, 'router ready')
  return {
    address: httpUrl,
    secureAddress: httpsUrl,
    publicAddress: publicUrl,
    peerAddress: peers.address,
    routerId,
    stop: async (graceMs, { lingerMs }) => {
      if (lingerMs > 0) await router.stopAccepting(lingerMs)
      tls?.files.stop()
      fullDisks.stop()
      await end(graceMs)
      contact?.close()
      peers.close()
      closeCluster()
    },
  }
})

/** Opens the directory of control nodes, and the client for cluster-wide calls. */
function openCluster(message: RouterStart, auth: NodeAuth, parent: ParentLink, log: Logger) {
  const siblings = openSiblings(message, auth, parent, log)
  const directory = new ControlDirectory({
    controls: message.controls.map(({ grpc }) => grpc),
    onMembers: (members, version) => parent.tell({ kind: 'controls', members, version }),
    clients: createRpcClients(auth),
    confirmTerm: address => confirmTerm(createRpcClients(auth), address),
    log,
  })
  const calls = createClusterCalls(auth)
  let { controls } = message
  parent.onMembers(members => {
    controls = members
    directory.setControls(members.map(({ grpc }) => grpc))
  })
  const measureControl = () => {
    const own = controls.findLast(({ nodeId, hostId }) => nodeId === message.nodeId && hostId === message.host.hostId)
    return own && calls.measure(own.grpc)
  }
  const tasks = new TaskClients(auth, () => controls.map(({ hostId = '', grpc }) => ({ hostId, address: grpc })))
  const clocks = watchHostClocks(message, () => controls, auth, log)
  const disks = new DiskClients(auth)
  const releaseClients = new ReleaseClients(auth)
  const remote = createRemoteStore(directory, auth)
  const describeShared = async () => {
    if (message.settings['kv-config'].kind !== 'redis') return undefined
    return await remote.describeShared?.()
  }
  return {
    directory,
    store: { ...remote, describeShared },
    siblings,
    measureControl,
    clocks,
    listControls: () => controls,
    cluster: {
      members: () => calls.members(directory),
      transferLeader: (node: string) => calls.transferLeader(directory, node),
      leave: (node: string, force: boolean) => calls.leave(directory, { nodeIds: [node], force }),
      build: (call: BuildCall) => callBuild(controls, auth, call),
      builds: openRunningBuilds(() => controls, auth),
      tasks,
      diskOf: (hostId: string, addresses: readonly string[]) => disks.of(hostId, addresses),
    },
    // Clusters that share their tokens through Redis would not share the archives that those tokens name.
    releases:
      message.settings['kv-config'].kind === 'redis' ? undefined : releaseClients.cluster(() => directory.any()),
    closeCluster: () => {
      clocks.close()
      tasks.close()
      disks.close()
      releaseClients.close()
      siblings?.close()
      directory.close()
      calls.close()
    },
  }
}

/** Creates an id that is never reused, so that a restarted router does not inherit its predecessor's slots. */
function createRouterId({ settings, nodeId, worker }: RouterStart): string {
  const prefix = settings['router-id-prefix'].replaceAll(/[@.]/g, '-')
  const name = worker === 1 ? nodeId : `${nodeId}-worker-${worker}`
  return `${prefix === '' ? name : `${prefix}-${name}`}-${randomBytes(6).toString('hex')}`
}

/** Opens the connections to the node's other workers. Returns undefined if the node has only one worker. */
function openSiblings({ workers }: RouterStart, auth: NodeAuth, parent: ParentLink, log: Logger): Siblings | undefined {
  if (workers === 1) return undefined
  const siblings = new Siblings(auth, log)
  parent.onSiblings(addresses => siblings.set(addresses))
  return siblings
}

/** The URLs for clients. A router that listens on all interfaces uses its host's advertised address. */
function urlsOf({ bind, host: { advertise } }: RouterStart, { port, securePort, publicPort }: RouterPorts) {
  const isEverywhere = bind.host === '0.0.0.0' || bind.host === '::'
  const host = isEverywhere && !isLoopback(advertise) ? advertise : bind.host
  return {
    httpUrl: `http://${formatAddress(host, port)}`,
    httpsUrl: securePort === undefined ? undefined : `https://${formatAddress(host, securePort)}`,
    publicUrl: publicPort === undefined ? undefined : `http://${formatAddress(host, publicPort)}`,
  }
}

async function listenForPeers(router: Router, { host, peerBind }: RouterStart, auth: NodeAuth): Promise<RpcServer> {
  const { exchange } = router
  const measure = createMeasureHandler(() => router.measure())
  const services =
    exchange === undefined ? [] : [{ definition: RouterServiceService, handlers: { ...exchange.handlers, ...measure } }]
  return await startRpcServer({ ...peerBind, advertise: host.advertise }, services, auth)
}

/** Opens the certificate files, and the automatic certificates if they are configured. */
async function openTls(
  message: RouterStart,
  parts: { readonly store: KeyValueStore; readonly httpsPort: () => number | undefined; readonly log: Logger },
  onChange: (certificates: Certificates) => void,
) {
  const { settings, tls } = message
  const options = settings['server-options']
  const acme = settings.acme && (await import('./open-acme.ts')).openAcme(message, settings.acme, parts)
  const files = await CertificateFiles.open({
    sources: options.certificates,
    minVersion: options['ssl-min-version'],
    checkIntervalMs: options['certificate-check-interval-ms'],
    onChange: certificates => {
      acme?.setFileNames(namesOf(certificates))
      onChange(certificates)
    },
    log: parts.log,
  })
  acme?.setFileNames(namesOf(files.certificates))
  const terms: Omit<TlsTerms, 'certificates'> = {
    findOther: acme && (name => acme.find(name)),
    minVersion: options['ssl-min-version'],
    ticketSecret: Buffer.from(tls?.ticketSecret ?? '', 'base64'),
  }
  return { files, acme, port: tls?.port ?? 0, terms }
}

async function loadAndWarmUp(message: RouterStart): Promise<number> {
  const { settings } = message
  const { warmUp } = await import('./warm-up.ts')
  return await warmUp({
    cors: toCors(settings),
    ejection: toEjection(settings),
    trustedProxies: settings['trusted-proxies'],
    accessLog: createAccessLog({ ...message, requestLogFile: devNull }, silentLogger),
  })
}

function createAccessLog({ settings, requestLogFile }: RouterStart, log: Logger): AccessLog | undefined {
  const wanted = settings['request-log']
  if (!wanted.enabled) return undefined
  const sink = new LogFile({
    path: requestLogFile,
    bytesMax: wanted['file-bytes-max'],
    filesMax: wanted['files-max'],
    log,
    nowMs,
  })
  return new AccessLog({
    sink,
    nowMs,
    format: wanted.format,
    requestHeaders: wanted['request-headers'],
    responseHeaders: wanted['response-headers'],
    omittedFields: wanted['omitted-fields'],
  })
}

async function openTracer({ settings }: RouterStart, instanceId: string, log: Logger): Promise<Tracer | undefined> {
  const { 'otlp-endpoint': endpoint, 'otlp-headers': headers = {}, 'sample-ratio': sampleRatio } = settings.tracing
  if (endpoint === undefined) return undefined
  const { createOtlpTracer } = await import('../telemetry/otlp-tracer.ts')
  const otlp = { endpoint, headers, instanceId, cluster: settings['cluster-config'].name, log }
  return createOtlpTracer(otlp, { sampleRatio, hasClientSpans: settings.tracing['client-spans'] })
}
