import { MESSAGE_KEYS, SUPPORT_FIELDS } from '@waiter/router/settings'
import { HISTORY_LENGTH_MAX } from '@waiter/services'
import { z } from 'zod'
import { AUTO_WORKERS_MAX, WORKERS_MAX } from '../count-workers.ts'
import { acme } from './acme-schema.ts'
import { authenticator } from './authenticator-schema.ts'
import { cluster } from './cluster-schema.ts'
import { entitlementConfig } from './entitlement-schema.ts'
import { kvConfig } from './kv-schema.ts'
import { scheduler } from './scheduler-schema.ts'
import {
  addresses,
  flag,
  headerName,
  integer,
  ms,
  optionalInteger,
  optionalText,
  positive,
  section,
} from './schema-parts.ts'
import { server } from './server-schema.ts'
import { instanceLogs, tracing } from './telemetry-schema.ts'

const TOKEN_DEFAULT_KEYS = [
  ...(['fallback-period-secs', 'https-redirect', 'service-mapping', 'stale-timeout-mins'] as const),
  'forward-authorization',
  'withdraw-bad-versions',
] as const
const HEADERS_LOGGED_MAX = 32

const cors = section('Requests from web pages of other origins.', {
  kind: z
    .enum(['patterns', 'allow-all', 'deny-all', 'token-parameter'])
    .default('patterns')
    .describe(
      'Which origins may use services. `patterns` allows the origins that match `patterns.allowed-origins` or ' +
        'the `cors-rules` of the token. `allow-all` allows all origins, and `deny-all` allows none. ' +
        '`token-parameter` allows those of the `cors-rules`, each as with `credentials: true`.',
    ),
  patterns: section('For the kind `patterns`.', {
    'allowed-origins': z
      .array(z.string().min(1).max(1_024))
      .max(256)
      .default([])
      .describe('Patterns that must match the whole origin. Pages of these origins may also use the API.'),
  }),
  'exposed-headers': z
    .array(headerName)
    .max(64)
    .default(['etag', 'x-cid'])
    .describe('Headers of API answers that pages may read.'),
  'max-age': integer({ min: 0, max: 86_400, default: 3_600 }, 'Seconds for which browsers remember a preflight.'),
})

const passwords = section(
  'The secrets of the cluster ([cluster-security.md](../operations/cluster-security.md#secrets)).',
  {
    kind: z.literal('configured').default('configured').describe('The secrets are in the configuration.'),
    configured: section('For the kind `configured`.', {
      passwords: z
        .array(z.string().min(16).max(1_024))
        .max(16)
        .default([])
        .describe(
          'The cluster secrets. Waiter uses the first secret for the cookies that it issues, and for the proofs ' +
            'with which nodes authenticate their calls. It accepts cookies and proofs that were made with any ' +
            'secret of the list. If the list is empty, Waiter uses the file `cluster-secret` in the data directory.',
        )
        .meta({ secret: true }),
    }),
  },
)

const requests = section(
  'Defaults for requests. Tokens and headers can set other time-outs ([time-outs.md](time-outs.md)).',
  {
    'client-connection-idle-timeout-ms': positive(
      60_000,
      'A client connection without a request is closed after this time.',
    ),
    'connection-timeout-ms': positive(5_000, 'Longest wait for a connection to an instance.'),
    'initial-socket-timeout-ms': positive(900_000, 'Longest wait for the first byte of a response.'),
    'queue-timeout-ms': positive(300_000, 'Longest wait for an instance with a free slot.'),
    'streaming-timeout-ms': positive(60_000, 'Longest silence while a body is sent, in either direction.'),
    'unsupported-headers': z
      .array(z.string())
      .default(['x-waiter-maintenance'])
      .describe('Requests with one of these headers are answered 400.'),
  },
)

const gossip = section(
  'Messages between routers, without the leader ([clusters.md](clusters.md#what-routers-know-of-each-other)).',
  {
    enabled: flag(true, 'Whether routers use gossip. Without it they notice later what happens elsewhere.'),
    'probe-interval-ms': positive(1_000, 'Each router checks another one this often, one after the other.'),
    'probe-timeout-ms': positive(400, 'If a router has not answered after this time, others check it as well.'),
    'suspicion-multiplier': positive(3, 'A silent router is declared dead after at least this many probe intervals.'),
    'row-interval-ms': positive(250, 'A router sends its changes to the others at most this often.'),
    'full-exchange-interval-ms': positive(30_000, 'Each router compares its whole state with another one this often.'),
    'load-interval-ms': positive(1_000, 'Routers publish how many requests they have this often, if that has changed.'),
    'load-services-max': integer(
      { min: 0, max: 1_000, default: 256 },
      'Routers publish the load of this many services, the busiest ones.',
    ),
    'share-ejections': flag(true, 'Tell other routers which instances fail here, and avoid those that fail elsewhere.'),
  },
)

const limit = (meaning: string) => z.number().positive().optional().describe(meaning)
const resources = {
  cpus: limit('CPUs. Without it there is no limit.'),
  mem: limit('MiB of memory. Without it there is no limit.'),
}

const scaling = section('When services are scaled, and by how much.', {
  'decision-floor-ms': positive(
    100,
    'Shortest time between two scaling decisions for the same service. With many routers, Waiter waits ' +
      'longer: 10 ms for each router that gets updates about the service, but at most ' +
      '`autoscaler-interval-ms`. With 30 such routers, that is 300 ms. The longer wait does not apply in a ' +
      'surge, when the service has more than 1.25 times as many requests as its instances can take at once.',
  ),
  'autoscaler-interval-ms': positive(
    1_000,
    'How often Waiter reviews a service while its wanted number of instances still changes.',
  ),
  'quanta-constraints': section(
    'Limits on the CPUs and the memory of all instances together that are starting at the same time.',
    {
      cpus: positive(64, 'CPUs.'),
      mem: positive(524_288, 'MiB of memory.'),
    },
  ),
  capacity: section(
    'The most that all instances together may have. Beyond it, services get [fair shares](../operations/capacity.md).',
    resources,
  ),
  quotas: z
    .record(z.string(), z.strictObject({ ...resources, weight: limit('The weight in a full cluster. Default: 1.') }))
    .default({})
    .describe(
      'For each `run-as-user`: limits of `cpus` and `mem`, and a `weight` in a full cluster. `*` applies to each user without an entry.',
    ),
  'standby-mem': z
    .int('expected a whole number of MiB without a unit, such as 1024')
    .min(0)
    .default(0)
    .describe(
      'MiB of memory on each host or node in which idle instances stay on [standby](../operations/standby.md). 0: none.',
    ),
  'router-dead-after-ms': positive(
    10_000,
    'A router that is silent for this long is declared dead. If other routers still reach it by gossip, the leader waits six times as long.',
  ),
  'drain-timeout-ms': positive(3_600_000, 'How long an instance that is to be stopped may finish its requests.'),
})

const supportEntry = z.strictObject({
  label: z.string(),
  link: z.strictObject({ type: z.string(), value: z.string() }),
  variables: z.record(z.string().regex(/^[\w-]{1,64}$/), z.enum(SUPPORT_FIELDS)).optional(),
  'error-classes': z.array(z.string().max(64)).max(64).optional(),
})

const requestLog = section(
  'A log with one line of JSON for every request ([monitoring.md](../operations/monitoring.md#the-request-log)).',
  {
    enabled: flag(true, 'Whether Waiter writes it.'),
    directory: optionalText('Directory of the files. Default: `logs` in the data directory.'),
    'file-bytes-max': integer({ min: 1024 * 1024, default: 128 * 1024 * 1024 }, 'Size at which a file is rotated.'),
    'files-max': integer(
      { min: 1, max: 1_000, default: 4 },
      'How many files each router process keeps, including the one that it is writing.',
    ),
    'request-headers': z
      .array(headerName)
      .max(HEADERS_LOGGED_MAX)
      .default([])
      .describe('Request headers to log in addition to the usual fields. Credentials are never logged.'),
    'response-headers': z.array(headerName).max(HEADERS_LOGGED_MAX).default([]).describe('Response headers to log.'),
    format: z
      .enum(['full', 'short'])
      .default('full')
      .describe('`short` writes only the main fields, in a third of the bytes.'),
    'omitted-fields': z.array(z.string()).default([]).describe('Fields to leave out.'),
  },
)

/**
 * The schema of the configuration. Keys have the original Waiter's names where the meaning is the same. Unknown keys
 * are rejected, so that a typo is not silently ignored. `npm run gen:docs` builds docs/reference/configuration.md from the
 * descriptions. `.meta({ secret: true })` hides a value in `/settings`.
 */
export const settingsSchema = z.strictObject({
  host: z
    .string()
    .min(1)
    .default('127.0.0.1')
    .describe(
      'Address to listen on. `0.0.0.0`, or `::` for IPv4 and IPv6, makes the router reachable from other machines: [choose first](../operations/security.md#who-is-asking) who may use it.',
    ),
  hostname: z
    .union([z.string().min(1), z.array(z.string().min(1)).min(1)])
    .default('localhost')
    .describe(
      'Host names of the API, in addition to those that Waiter knows by itself, such as the name of the machine ' +
        'and the addresses in `host` and `cluster-config.advertise`. If the `Host` of a request is not a host name ' +
        'of the API, Waiter takes it for the name of a token, the stored description of a service. Do not list a ' +
        'name under which a service serves web pages, because these pages could [use the API with the logins of ' +
        'their visitors](permissions.md#what-a-request-may-name-under-which-host).',
    ),
  port: integer(
    { min: 0, max: 65_535, default: 9091 },
    'Port of the first router; other nodes on this machine use the next ports. 0: any free port.',
  ),
  'public-port': optionalInteger(
    { min: 0, max: 65_535 },
    'A second port, for clients from outside. It serves the API and all services except [internal ' +
      'services](internal-services.md). If you set `public-port`, internal services answer everybody who can ' +
      'reach `port`.',
  ),
  workers: z
    .union([z.int().min(1).max(WORKERS_MAX), z.literal('auto')])
    .default('auto')
    .describe(
      'Router processes of each node. They share its port. `auto`: one for each core, at most ' +
        `${AUTO_WORKERS_MAX}; nodes on one machine share its cores.`,
    ),
  'cluster-config': cluster,
  'router-id-prefix': z.string().max(64).default('').describe('Ids of routers begin with this.'),
  'authenticator-config': authenticator,
  'entitlement-config': entitlementConfig,
  'consent-expiry-days': integer(
    { min: 1, max: 3_650, default: 90 },
    'A consent of a user expires after this many days.',
  ),
  'password-store-config': passwords,
  'cors-config': cors,
  'trusted-proxies': addresses.describe(
    'Addresses and networks of proxies in front of Waiter. Waiter passes the `x-forwarded-` headers of these ' +
      'proxies on to services, and itself believes them when they say that a request came by HTTPS. If the list is ' +
      'empty, Waiter believes no proxy about HTTPS. It then still passes the headers on if the proxy connects from a ' +
      'loopback address, or if the authenticator `trusted-header` lists the proxy.',
  ),
  'server-options': server,
  acme,
  'websocket-config': section('WebSockets.', {
    'max-age-ms': positive(
      86_400_000,
      'A WebSocket is closed with code 1001 after this time. Its client may open a new one.',
    ),
  }),
  'instance-request-properties': requests,
  'deployment-error-config': section('When Waiter reports that a service cannot start.', {
    'min-failed-instances': positive(
      2,
      'This many instances must have failed without a healthy one. One is enough if any further start would ' +
        'fail in the same way.',
    ),
    'min-hosts': positive(
      1,
      'The failed instances must have run on at least this many different hosts. The key has an effect only if ' +
        '`cluster-config.advertise` is `127.0.0.1` (the default), `localhost` or `::1`. With any other address, ' +
        'Waiter uses 1 whatever you set, on every platform. So Waiter ignores the key if its own nodes run on ' +
        'several machines.',
    ),
  }),
  'ejection-config': section('How long a failing instance gets no requests.', {
    'eject-backoff-base-time-ms': positive(
      10_000,
      'Ejection after the first failure. It doubles with each further failure in a row.',
    ),
    'expiry-threshold': positive(
      5,
      'How many failed requests get an instance replaced. If the instance is the only one of its service, the ' +
        'failures must come in a row, and go on for at least 10 s. If the service has other instances, the failures ' +
        'must occur in a test that [compares the instance with them](instances.md#when-one-instance-is-sick). In ' +
        'both cases, Waiter acts sooner if the instance also refuses the connection of its health check: ' +
        '`expiry-threshold` failed requests in a row are then enough.',
    ),
    'max-eject-time-ms': positive(300_000, 'Longest ejection.'),
  }),
  'gossip-config': gossip,
  scaling,
  'scheduler-config': scheduler,
  'service-description-constraints': z
    .record(z.string(), z.strictObject({ max: z.number().positive() }))
    .default({ cmd: { max: 1200 }, cpus: { max: 32 }, mem: { max: 131_072 } })
    .describe('Upper limits of service parameters: the value of a number, or the length of a text.'),
  'service-description-defaults': z
    .record(z.string(), z.unknown())
    .default({})
    .describe('Defaults of service parameters. Tokens and profiles can set other values.'),
  'profile-config': z
    .record(z.string(), z.strictObject({ defaults: z.record(z.string(), z.unknown()) }))
    .default({})
    .describe('Named sets of defaults. The service parameter `profile` chooses one.'),
  'metric-group-mappings': z
    .array(z.tuple([z.string(), z.string()]))
    .default([])
    .describe(
      'Pairs of a pattern and a metric group. A service belongs to the group of the first pattern that matches its whole name.',
    ),
  'kv-config': kvConfig,
  'release-config': section('The archives that `waiter deploy` uploads and builds.', {
    'limit-bytes-per-owner': positive(21_474_836_480, 'Bytes that the archives of one owner may have together.'),
    'keep-unused-secs': positive(3_600, 'How long a release is kept when no token or service names it.'),
  }),
  'token-config': section('Tokens.', {
    'history-length': integer(
      { min: 1, max: HISTORY_LENGTH_MAX, default: 5 },
      'How many former versions of a token are kept.',
    ),
    'limit-per-owner': positive(1_000, 'How many tokens one owner may have.'),
    'limit-bytes-per-owner': positive(
      67_108_864,
      'Bytes that the tokens of one owner may have in the store, with their former versions. An owner who is ' +
        'over the limit can still read, shrink and delete tokens.',
    ),
    'token-defaults': z
      .partialRecord(z.enum(TOKEN_DEFAULT_KEYS), z.unknown())
      .default({})
      .describe('Defaults for [keys](parameters.md#metadata) that a token does not set.'),
    'exclusive-promotion-start-time': z.iso
      .datetime()
      .default('2050-01-01T00:00:00Z')
      .describe('Tokens with `service-mapping: default` that are written after this time do not share their services.'),
    'host->cluster': z
      .record(z.string().max(253), z.string().min(1).max(64))
      .default({})
      .describe(
        'Maps host names to clusters. A token that is written through such a host name belongs to that cluster, else to `cluster-config.name`.',
      ),
  }),
  messages: z
    .partialRecord(z.enum(MESSAGE_KEYS), z.string().min(1).max(1_024))
    .default({})
    .describe(
      'Your own texts, which replace the messages of some errors. The keys of the map are: ' +
        `${MESSAGE_KEYS.map(key => `\`${key}\``).join(', ')}.`,
    ),
  'support-info': z
    .array(supportEntry)
    .max(64)
    .default([])
    .describe(
      'Links on error pages: `{label, link: {type, value}}`. Besides `label` and `link`, an entry may have the ' +
        'keys `error-classes` and `variables`. `error-classes` limits the link to some errors: with ' +
        '`error-classes: [waiter.QueueLength]`, it appears only if the queue is full. The class of an error is ' +
        'in `details.error-class` of a JSON response. `variables` maps placeholders in the link to fields of the ' +
        'error: with `variables: {svc: service-id}`, Waiter replaces `{svc}` by the id of the service. ' +
        `The fields are ${SUPPORT_FIELDS.map(field => `\`${field}\``).join(', ')}. ` +
        '`cid` is the correlation id of the request.',
    ),
  log: section('The logs of Waiter itself.', {
    level: z.enum(['debug', 'info', 'warn', 'error']).default('info').describe('Less important lines are not written.'),
    'file-bytes-max': positive(32 * 1024 * 1024, 'Size at which a log file is rotated. One older file is kept.'),
  }),
  'instance-logs': instanceLogs,
  tracing,
  'request-log': requestLog,
  'shutdown-notice-ms': ms(
    0,
    'After SIGTERM Waiter still serves requests for this long, while `/status` answers 503. Make this time ' +
      'longer than your load balancers need to notice the 503 and to stop sending requests.',
  ),
  'shutdown-grace-ms': positive(
    5_000,
    'How long running requests may take after SIGTERM before Waiter closes their connections.',
  ),
})

/** The effective configuration, with all defaults filled in. */
export type Settings = z.infer<typeof settingsSchema>

/** A part of the configuration that has the right type, but breaks a rule. */
export interface SettingsProblem {
  /** The path of the key in the configuration. */
  readonly key: readonly (string | number)[]
  readonly message: string
}
