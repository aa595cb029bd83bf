// The layer table of docs/internals/architecture.md, as rules. `npm run layers` also fails when nothing was cruised.
const { APPLICATIONS, JOINING } = require('./scripts/lib/halves.cjs')

const below = paths => `^packages/(${paths.join('|')})`
const PURE = 'base|services|status|applications|slots|scaling|raft-ts|gossip'
const src = names => `^packages/(${names})/src`

/** The picture in docs/internals/architecture.md. A package imports only packages in lower rows, types included. */
const ROWS = [
  'cli',
  'server',
  'api|cluster|hosting',
  'router|leader|drivers|dashboard',
  'auth|protocol|acme',
  'proxy|schedulers|store|releases|buildpack',
  'slots|scaling|status|applications|documents',
  'services|raft-ts|gossip',
  'base',
]

const noPackageImportsUpwards = ROWS.map((row, index) => ({
  name: 'packages-import-lower-rows',
  severity: 'error',
  from: { path: src(row) },
  to: { path: `^packages/(${ROWS.slice(0, index + 1).join('|')})/`, pathNot: '^packages/$1/' },
}))

/** Folders and files of packages, from the top down. Each imports only what is further down, types included. */
const FLOORS = {
  api: [
    'create-api',
    'advice|builds|dashboard|general|tasks|users',
    'monitoring',
    'apps|cluster|images|tokens',
    'tags',
    'data|secrets',
    'deployments',
    'releases',
    'api-access|ask-hosts|contract|token-url|version-gate',
    'api-context',
    'operations|status',
    'api-options|reports|schemas|send-pieces|writers',
  ],
  cli: [
    'main',
    'program',
    'token-commands',
    'client-commands|data-commands|deploy-command|instance-commands|registry-commands|run-command',
    'secret-commands|server-commands|simulate-command|status-commands|syncer-commands|task-commands',
    'parameter-flags',
    'add-command',
    'commands|completion|registry|run|setup',
    'compare|deploy|knative|simulate|syncer',
    'secrets',
    'status',
    'logs|lookup',
    'context',
    'http',
    'config',
    'documents',
    'io',
    'output',
    'duration|errors|help|node-release|own-user|prompt|version|yes-or-no',
  ],
  auth: [
    'create-authentication',
    'login-test|request-authentication',
    'authenticator-spec|identity-provider',
    'open-id',
    'api-keys|auth-cookies|nobody|one-user|trusted-header|web-token',
    'authenticator|store-sealer',
    'client',
    'http|login-proof|request-error|sealed-box',
  ],
  store: [
    'port|redis',
    'memory-store|raft|split-store',
    'snapshot-reader|store-mirror|store-state',
    'snapshot-file|sorted-entries|watch-hub',
    'digests|limits',
    'packed-entries|record-pool',
    'buffer-sweeper|compare-keys|errors|key-value-store|text-packer',
  ],
  testkit: [
    'marathon',
    'fast-kitchen|kubernetes|mesos|postgres|redis',
    'waiter',
    'clocks|kitchen|schedulers|simulation|store-contract|worker',
  ],
  server: [
    'launch',
    'launcher|control|router',
    'backup|decisions|reload|cluster-access',
    'host|listening|node-security|telemetry|tls',
    'process',
    'config|logging',
    'background-writer|count-workers|own-user|secret-sealer|service-password|version',
  ],
  slots: ['borrowing|ledger|sessions', 'reservation', 'balancing|queue', 'rendezvous|slot'],
  schedulers: ['composite|fleet', 'platform', 'health', 'scheduler', 'output'],
  leader: [
    'applications',
    'leader',
    'files|tasks',
    'routers|versions|scheduler|scaling|secrets|status',
    'steps',
    'locks|schedules|stay',
    'state',
    'history',
    'services',
  ],
  services: [
    'assets',
    'objects|images|use|workers',
    'writes|reads|carried|validate-config',
    'rollout',
    'versions',
    'request',
    'access|platforms',
    'description|hosts',
    'tokens',
    'config|migrations',
    'model',
    'keys',
    'values|causes|store-keys',
  ],
  scaling: ['simulator|bounds', 'learner', 'policies|sick|turns|workers', 'scaling-policy'],
  status: ['advice|objects', 'reports', 'diagnosis'],
  applications: ['builds|data|deployments|release-step|schedule|secrets|tasks'],
  dashboard: ['feed|files', 'page', 'messages'],
  acme: ['leader|router', 'dns', 'client', 'decide'],
  protocol: ['link|releases', 'journal|rpc', 'clocks'],
  cluster: ['group|leading|host|data|history', 'releases', 'decide|remote'],
  buildpack: ['choose|production', 'kinds', 'providers'],
  hosting: ['containers', 'host', 'migrations'],
  drivers: ['marathon|containers', 'process|kubernetes|mesos', 'release-download|images|links|tasks|migrations'],
  router: [
    'stop-serving',
    'pipeline',
    'router-options',
    'assets|cluster|callers|schedules',
    'gates|request',
    'async|versions|gossip',
    'services',
    'routes',
    'errors|agent',
    'access-log|client|links|metrics|peers|questions|tokens',
    'http|util',
  ],
}

/** The folders of `cli/src/deploy` that are steps of a deployment. Only the files that list the steps may import one. */
const STEP = '^packages/cli/src/deploy/(read|plan|build|keep|write|follow)/'
const stepsDoNotCallBack = [
  { from: { path: STEP }, to: { path: STEP, pathNot: '^packages/cli/src/deploy/$1/' } },
  { from: { path: '^packages/cli/src/deploy/', pathNot: `${STEP}|/deploy/(deploy|preview).ts$` }, to: { path: STEP } },
].map(rule => ({ name: 'steps-of-a-deployment-do-not-call-back', severity: 'error', ...rule }))

const noFolderImportsUpwards = Object.entries(FLOORS).flatMap(([name, floors]) =>
  floors.flatMap((floor, index) => {
    const folder = `^packages/${name}/src/(${floor})[/.]`
    const above = floors.slice(0, index).join('|')
    return [
      {
        name: `${name}-folders-import-downwards`,
        severity: 'error',
        from: { path: folder },
        // `$1` is the folder itself: it must not import its neighbours on the same floor.
        to: {
          path: `^packages/${name}/src/(${[above, floor].filter(Boolean).join('|')})[/.]`,
          pathNot: `^packages/${name}/src/$1[/.]`,
        },
      },
    ]
  }),
)

/** A new folder must get a floor. Otherwise no rule would apply to it. */
const everyFolderHasAFloor = Object.entries(FLOORS).map(([name, floors]) => ({
  name: `${name}-folders-are-listed-in-FLOORS`,
  severity: 'error',
  from: {},
  to: { path: `^packages/${name}/src/(?!(${floors.join('|')}|generated)/)[^/]+/` },
}))

module.exports = {
  forbidden: [
    ...noPackageImportsUpwards,
    {
      name: 'packages-are-listed-in-ROWS',
      severity: 'error',
      from: {},
      to: { path: `^packages/(?!(${ROWS.join('|')}|testkit)/)` },
    },
    {
      name: 'the-core-imports-no-application-part',
      severity: 'error',
      from: { path: '^packages/[^/]+/src/', pathNot: [...APPLICATIONS, JOINING, '^packages/testkit/'] },
      to: { path: APPLICATIONS },
    },
    ...noFolderImportsUpwards,
    ...everyFolderHasAFloor,
    ...stepsDoNotCallBack,
    {
      name: 'pure-knows-no-platform',
      comment:
        'Pure packages take time, chance and input as parameters: no Node API, and no npm package but re2js, croner and @exodus/bytes.',
      severity: 'error',
      from: { path: src(PURE), pathNot: '^packages/(base|raft-ts|gossip)/src/node/' },
      to: {
        dependencyTypes: ['core', 'npm', 'npm-dev', 'npm-optional', 'npm-peer'],
        pathNot: 'node_modules/(re2js|croner|@exodus/bytes)/',
      },
    },
    {
      name: 'pure-writes-no-files',
      severity: 'error',
      from: { path: src(PURE), pathNot: '^packages/[^/]+/src/node/' },
      to: { path: '^packages/base/src/node/' },
    },
    {
      name: 'pure-rules-import-base-and-services',
      severity: 'error',
      from: { path: src('slots|scaling|status|applications') },
      to: { path: '^packages/(?!base/|services/)', pathNot: '^packages/$1/' },
    },
    {
      name: 'only-the-server-chooses-implementations',
      comment: 'Other packages know the ports of schedulers and the store, and only the types of the proxy.',
      severity: 'error',
      from: { path: '^packages/([^/]+)/src', pathNot: '^packages/(server|cluster|testkit)/' },
      to: {
        path: '^packages/(drivers|leader|proxy|store)/',
        pathNot: '^packages/$1/|^packages/(store/src/port|drivers/src/([a-z]+/parts|tasks/index))\\.ts$',
        dependencyTypesNot: ['type-only'],
      },
    },
    {
      name: 'cluster-decisions-are-pure',
      severity: 'error',
      from: { path: '^packages/cluster/src/decide/' },
      to: { path: '.', pathNot: '^packages/(cluster/src/decide|base|raft-ts)/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'certificate-decisions-are-pure',
      severity: 'error',
      from: { path: '^packages/acme/src/decide/' },
      to: { path: '.', pathNot: '^packages/(acme/src/decide|base|services|status)/' },
    },
    {
      name: 'the-dashboard-knows-no-shell',
      comment: 'The router gives it its data and its connections.',
      severity: 'error',
      from: { path: src('dashboard') },
      to: { path: '^packages/(?!dashboard/|base/|services/|status/)' },
    },
    {
      name: 'the-page-runs-in-browsers',
      comment: 'Browsers get only this folder and two libraries.',
      severity: 'error',
      from: { path: '^packages/dashboard/src/page/' },
      to: { pathNot: '^packages/dashboard/src/page/|node_modules/(preact|uplot)/', dependencyTypesNot: ['type-only'] },
    },
    {
      name: 'the-launcher-stays-small',
      comment: 'It keeps processes alive. gRPC and Raft are loaded by `import()` where a host joins.',
      severity: 'error',
      from: { path: '^packages/cluster/src/(host|decide)/' },
      to: {
        path: '^packages/',
        pathNot: '^packages/(cluster/src/(host|decide)|base)/',
        dependencyTypesNot: ['type-only', 'dynamic-import'],
      },
    },
    {
      name: 'nobody-imports-a-root',
      comment: '`waiter up` starts the server: the command line may name its entries, and nothing else of it.',
      severity: 'error',
      from: { path: '^packages/([^/]+)/src' },
      to: {
        path: '^packages/(server|cli)/',
        pathNot: '^packages/$1/|^packages/server/src/(index|launch|reload/index|backup/back-up-files)\\.ts$',
      },
    },
    {
      name: 'the-command-line-speaks-http',
      comment: 'The command knows tokens, snapshot files and release archives. It reaches Waiter by the REST API.',
      severity: 'error',
      from: { path: src('cli') },
      to: {
        path: '^packages/(?!cli/|base/|buildpack/|documents/|services/|status/|applications/|releases/|scaling/|server/)',
        pathNot: '^packages/store/src/port\\.ts$',
      },
    },
    {
      name: 'only-waiter-simulate-runs-policies',
      comment: 'All other commands ask the leader what it has decided.',
      severity: 'error',
      from: { path: src('cli'), pathNot: '^packages/cli/src/(simulate/|commands/simulate\\.ts$)' },
      to: { path: '^packages/scaling/' },
    },
    {
      name: 'production-knows-no-test-code',
      severity: 'error',
      from: { path: '^packages/([^/]+)/src', pathNot: '^packages/testkit/' },
      to: { path: '^packages/testkit/|/test/|^packages/[^/]+/simulation/' },
    },
    {
      name: 'no-cycles',
      severity: 'error',
      from: {},
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
    {
      name: 'no-cycles-of-types',
      comment:
        'Give a shared type a file of its own. Only the proxy, Raft and the linked lists of the queue have cycles.',
      severity: 'error',
      from: {
        path: '^packages/[^/]+/src/',
        pathNot: below(['proxy/', 'raft-ts/', 'slots/src/queue/']),
      },
      to: { circular: true },
    },
    { name: 'everything-resolves', severity: 'error', from: {}, to: { couldNotResolve: true } },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '/\\.types/' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.base.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'node', 'default'],
      extensions: ['.ts', '.js'],
    },
  },
}
