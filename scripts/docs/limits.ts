import { DEFAULT_LIMITS } from '@waiter/proxy'
import { REQUESTS_MAX } from '@waiter/scaling/simulator'
import { ADMIN_TOKEN_BODY_LIMITS, HISTORY_LENGTH_MAX, TOKEN_BODY_LIMITS } from '@waiter/services'
import { USE_LIMITS } from '@waiter/services/use'
import { VALUE_BYTES_MAX } from '@waiter/store/port'
import { ACCOUNT_ORDERS_MAX, ATTEMPTS_PER_HOUR_MAX } from '../../packages/acme/src/decide/schedule.ts'
import { ORDERS_AT_ONCE_MAX } from '../../packages/acme/src/leader/certificate-keeper.ts'
import { CONTEXTS_MAX } from '../../packages/acme/src/router/served-certificates.ts'
import { ANSWER_BYTES_MAX } from '../../packages/api/src/apps/app-logs.ts'
import { SNAPSHOT_BYTES_MAX } from '../../packages/api/src/cluster/snapshot-routes.ts'
import { BODY_BYTES_MAX } from '../../packages/api/src/contract/endpoint.ts'
import { VALUES_MAX } from '../../packages/api/src/contract/query.ts'
import { STATUS_BODY_BYTES_MAX } from '../../packages/api/src/general/basic.ts'
import { KEPT_REPORT_CHARS_MAX, ROWS_MAX } from '../../packages/api/src/monitoring/external-metrics.ts'
import { WATCHERS_MAX } from '../../packages/api/src/operations/instance-watch.ts'
import { TOKENS_WITH_VERSIONS_MAX } from '../../packages/api/src/tags/read-use.ts'
import { STREAM_PENDING_MAX } from '../../packages/api/src/tokens/json-stream.ts'
import { SECRETS_BYTES_MAX, SECRETS_PER_TOKEN_MAX } from '../../packages/applications/src/secrets/change-secrets.ts'
import { PROVIDER_BODY_BYTES_MAX } from '../../packages/auth/src/web-token/fetch-json.ts'
import { TOKEN_CHARS_MAX } from '../../packages/auth/src/web-token/verify-token.ts'
import { TIMEOUT_S_MAX } from '../../packages/cli/src/add-command.ts'
import { TOKENS_MAX } from '../../packages/cli/src/commands/apply.ts'
import { FILE_BYTES_MAX } from '../../packages/cli/src/documents/read-text.ts'
import { BODY_BYTES_MAX as CLI_ANSWER_BYTES_MAX } from '../../packages/cli/src/http/client.ts'
import { PIPED_ANSWER_MS } from '../../packages/cli/src/prompt.ts'
import { TRACE_DAYS_MAX } from '../../packages/cli/src/simulate/parse-trace.ts'
import { TRACE_BYTES_MAX } from '../../packages/cli/src/simulate/read-trace.ts'
import { VIEWERS_MAX } from '../../packages/dashboard/src/feed/feed.ts'
import { CALM_ROWS_PER_SECOND, FIGURE_ROWS_PER_SECOND } from '../../packages/leader/src/status/status-feed.ts'
import { STOPPED_HISTORIES_MAX, STOPPED_MAX } from '../../packages/leader/src/status/status-reporter.ts'
import { COLD_STARTS_MAX } from '../../packages/protocol/src/journal/cold-starts.ts'
import { EVENTS_MAX } from '../../packages/protocol/src/journal/event-log.ts'
import { PENDING_LIMITS } from '../../packages/protocol/src/rpc/pending-connections.ts'
import { CLIENTS_PART } from '../../packages/proxy/src/engine/client-room.ts'
import { DEFAULT_HTTP2_LIMITS } from '../../packages/proxy/src/h2/limits.ts'
import { ASSET_LIMITS } from '../../packages/router/src/assets/asset-limits.ts'
import { SERVICE_HOPS_MAX } from '../../packages/router/src/gates/request-loops.ts'
import { CALL_PAIRS_MAX } from '../../packages/router/src/metrics/call-counts.ts'
import { NO_WAKE_WAITING_MAX } from '../../packages/router/src/pipeline/no-wake-requests.ts'
import { RUNNING_CALLS_MAX } from '../../packages/router/src/schedules/scheduled-calls.ts'
import { TOKEN_WATCHERS_MAX } from '../../packages/router/src/tokens/token-watchers.ts'
import { NOTED_USES_MAX } from '../../packages/router/src/versions/use-recorder.ts'
import { VALUE_FILE_BYTES_MAX, WATCHED_FILE_BYTES_MAX } from '../../packages/server/src/config/file-limits.ts'
import { CONFIG_BYTES_MAX } from '../../packages/server/src/config/load-settings.ts'
import { WORKERS_MAX } from '../../packages/server/src/count-workers.ts'
import { NODES_DEFAULT, NODES_MAX } from '../../packages/server/src/launcher/options.ts'
import { OLD_SPACE_MB } from '../../packages/server/src/process/control-engine-flags.ts'
import { DATA_DIRECTORIES_PER_OWNER_MAX } from '../../packages/services/src/carried/data/data-problems.ts'
import { LOGINS_PER_OWNER_MAX, PASSWORD_BYTES_MAX } from '../../packages/services/src/images/registry-logins.ts'
import { HOST_PREFIX_CHARS_MAX, HOSTS_MAX } from '../../packages/services/src/keys/checks/host-entry.ts'
import { LINKS_MAX } from '../../packages/services/src/keys/checks/links.ts'
import {
  ENTRIES_MAX,
  ENV_VALUE_BYTES_MAX,
  KEY_CHARS_MAX,
  METADATA_VALUE_CHARS_MAX,
} from '../../packages/services/src/keys/checks/map-checks.ts'
import { CORS_RULES_MAX, WAKES_MAX } from '../../packages/services/src/keys/checks/metadata-checks.ts'
import { NO_WAKE_BODY_CHARS_MAX, NO_WAKE_RULES_MAX } from '../../packages/services/src/keys/checks/no-wake.ts'
import { CALL_TIMEOUT_SECS_MAX, SCHEDULE_ENTRIES_MAX } from '../../packages/services/src/keys/checks/schedule-entry.ts'
import { QUERY_VALUES_MAX } from '../../packages/services/src/reads/token-listing.ts'
import { TOKENS_PER_REQUEST_MAX } from '../../packages/services/src/request/discover-service.ts'
import { HEADER_JSON_LIMITS } from '../../packages/services/src/request/header-parameters.ts'
import { QUIET_LIMITS } from '../../packages/services/src/request/quiet-senders.ts'
import { HELD_TOKENS_MAX } from '../../packages/services/src/rollout/wakes.ts'
import { TAG_CHARS_MAX } from '../../packages/services/src/tokens/version-names.ts'
import { PATTERN_CHARS_MAX } from '../../packages/services/src/values/pattern-parser.ts'
import { TOKEN_NAME_CHARS_MAX } from '../../packages/services/src/values/token-names.ts'
import {
  REMEMBERED_TOKEN_SETS_MAX,
  TOKEN_SETS_PER_SERVICE_MAX,
} from '../../packages/services/src/versions/reference-history.ts'
import {
  ENDED_TAGS_MAX,
  TAG_EXPIRY_HOURS_MAX,
  TAGS_PER_TOKEN_MAX,
} from '../../packages/services/src/writes/tag-write.ts'
import { REASON_CHARS_MAX } from '../../packages/status/src/reports/rows.ts'
import { BUILD_SECTION } from './build-limits.ts'
import { DEPLOYMENT_LIMITS } from './deployment-limits.ts'
import {
  bytes,
  count,
  defaultOf,
  duration,
  FIXED,
  type LimitSection,
  linkTo,
  numberOf,
  REFUSED_START,
} from './limit-cells.ts'
import { RELEASE_SECTION } from './release-limits.ts'
import { SERVICE_SECTION } from './service-limits.ts'
import { TASK_SECTION } from './task-limits.ts'

const constraints = defaultOf('service-description-constraints') as Record<'cmd' | 'cpus' | 'mem', { max: number }>
const CONSTRAINTS = linkTo('service-description-constraints')

/** Every limit that users and operators may meet, in the order of docs/reference/limits.md. */
export const LIMITS: readonly LimitSection[] = [
  {
    title: 'Requests and responses',
    rows: [
      ['URL of a request', bytes(DEFAULT_LIMITS.targetBytesMax), '414', FIXED],
      ['head of a request: first line and header fields', bytes(DEFAULT_LIMITS.headBytesMax), '431', FIXED],
      [
        'header fields of a request',
        `${count(DEFAULT_LIMITS.headFieldsMax)}; cookies over HTTP/2 count as one`,
        '431',
        FIXED,
      ],
      ['head of a response', bytes(DEFAULT_LIMITS.headBytesMax), '502; `details.reason` names the limit', FIXED],
      ['header fields of a response', count(DEFAULT_LIMITS.responseFieldsMax), 'the same', FIXED],
      ['body of a request to a service, or of its response', 'none', '', ''],
      ['services that pass one request on', count(SERVICE_HOPS_MAX), '508', FIXED],
      ['pairs of services whose calls a router counts', count(CALL_PAIRS_MAX), 'the oldest pair is forgotten', FIXED],
      ['tokens in `x-waiter-token`', count(TOKENS_PER_REQUEST_MAX), '400', FIXED],
      ['JSON in an `x-waiter-` header', `${count(HEADER_JSON_LIMITS.charsMax)} characters`, '400', FIXED],
    ],
  },
  {
    title: 'Connections of clients',
    rows: [
      [
        'clients of a router process',
        `${CLIENTS_PART * 100} % of the files that it may open, at most ${count(DEFAULT_LIMITS.clientConnectionsMax)}`,
        'idle clients are disconnected; a service beyond [its share](sharing.md#sharing-a-router) gets 503',
        '`ulimit -n`',
      ],
      [
        'requests at once on an HTTP/2 connection',
        count(numberOf('server-options.http2-streams-max')),
        'further ones wait in the client, or get `REFUSED_STREAM`. The log says so',
        linkTo('server-options.http2-streams-max'),
      ],
      [
        'queued HTTP/1.1 body that is [read ahead](time-outs.md#clients-that-leave-the-queue)',
        bytes(DEFAULT_LIMITS.waitingBodyBytesMax),
        'Waiter notices that the client has left only when it forwards the request',
        FIXED,
      ],
      [
        'bodies of queued requests on an HTTP/2 connection',
        bytes(DEFAULT_HTTP2_LIMITS.receiveBufferBytesMax),
        `each queued request may send only ${bytes(DEFAULT_HTTP2_LIMITS.waitingWindowBytes)} until it has a slot`,
        FIXED,
      ],
      [
        'all queued requests of a router process',
        `${bytes(numberOf('server-options.queued-bodies-bytes-max'))}, shared`,
        '503; from half of it on, as in the two rows above',
        linkTo('server-options.queued-bodies-bytes-max'),
      ],
      [
        'TLS handshakes at once of a router process',
        count(numberOf('server-options.handshakes-max')),
        'the oldest unfinished one is dropped',
        linkTo('server-options.handshakes-max'),
      ],
      [
        'automatic certificates that a router process keeps loaded',
        count(CONTEXTS_MAX),
        'the oldest is unloaded, and loaded again when needed',
        FIXED,
      ],
      ['orders of certificates at once', `${ORDERS_AT_ONCE_MAX}, shared`, 'the others wait', FIXED],
      [
        'orders of certificates for one host name in an hour',
        count(ATTEMPTS_PER_HOUR_MAX),
        'the next one waits',
        FIXED,
      ],
      [
        'orders of certificates in three hours',
        count(ACCOUNT_ORDERS_MAX),
        'the next one waits; renewals go first',
        FIXED,
      ],
    ],
  },
  {
    title: 'Tokens',
    rows: [
      ['name', `${count(TOKEN_NAME_CHARS_MAX)} characters`, '400', FIXED],
      [
        'JSON document of a token',
        `${count(TOKEN_BODY_LIMITS.charsMax)} characters, ${count(TOKEN_BODY_LIMITS.itemsMax)} keys and items`,
        '400; 413 where it is much larger',
        FIXED,
      ],
      [
        'document with its history (`update-mode=admin`)',
        `${count(ADMIN_TOKEN_BODY_LIMITS.charsMax)} characters, ${count(ADMIN_TOKEN_BODY_LIMITS.itemsMax)} keys and items`,
        'the same',
        FIXED,
      ],
      [
        'former versions',
        `${count(numberOf('token-config.history-length'))}; may be 1 to ${HISTORY_LENGTH_MAX}`,
        'the oldest one is dropped',
        linkTo('token-config.history-length'),
      ],
      ['document and former versions together', bytes(VALUE_BYTES_MAX), 'the oldest versions are dropped', FIXED],
      [
        'tokens of one owner',
        count(numberOf('token-config.limit-per-owner')),
        '403 for a new one',
        linkTo('token-config.limit-per-owner'),
      ],
      [
        'bytes of all tokens of one owner, with former versions',
        bytes(numberOf('token-config.limit-bytes-per-owner')),
        '403 `WTR_OWNER_FULL` for a write that adds bytes',
        linkTo('token-config.limit-bytes-per-owner'),
      ],
      ['`hosts`', `${HOSTS_MAX} entries, each with a path of ${HOST_PREFIX_CHARS_MAX} characters`, '400', FIXED],
      ['`cmd`', `${count(constraints.cmd.max)} characters`, '400', CONSTRAINTS],
      ['`cpus`, `mem`', `${count(constraints.cpus.max)}, ${count(constraints.mem.max)} MiB`, '400', CONSTRAINTS],
      ['entries of `env`, `metadata`, `allowed-params`', `${ENTRIES_MAX} each`, '400', FIXED],
      ['name of such an entry', `${KEY_CHARS_MAX} characters`, '400', FIXED],
      ['value in `env`, or of a secret', `${ENV_VALUE_BYTES_MAX / 1024} KiB`, '400', FIXED],
      ['secrets of a token', `${SECRETS_PER_TOKEN_MAX}, ${SECRETS_BYTES_MAX / 1024} KiB when encrypted`, '400', FIXED],
      [
        'registry logins of a user',
        `${LOGINS_PER_OWNER_MAX}, each password ${PASSWORD_BYTES_MAX / 1024} KiB`,
        '400',
        FIXED,
      ],
      ['[tags](version-addresses.md#tags) of a token', `${TAGS_PER_TOKEN_MAX}`, '403', FIXED],
      ['name of a tag', `${TAG_CHARS_MAX} characters`, '400', FIXED],
      ['`expires-after-hours` of a tag', count(TAG_EXPIRY_HOURS_MAX), '400', FIXED],
      ['reserved names of ended tags', `${ENDED_TAGS_MAX} for each token`, 'the oldest become free', FIXED],
      [
        'stored callers of the versions of a token',
        `${USE_LIMITS.callers} for each of ${USE_LIMITS.uses} addresses, with ${USE_LIMITS.textChars} characters of user and agent`,
        'the oldest are forgotten, but not the last caller of a tag',
        FIXED,
      ],
      [
        'addresses of versions whose requests a router process notes at a time',
        `${count(NOTED_USES_MAX)}, shared`,
        'requests to further ones are not noted',
        FIXED,
      ],
      [
        'tokens with their versions in one `waiter status`',
        count(TOKENS_WITH_VERSIONS_MAX),
        'the others lack them',
        FIXED,
      ],
      [
        '[old assets](versions.md#open-pages) from one release',
        `${bytes(ASSET_LIMITS.codeBytesMax)}, and ${bytes(ASSET_LIMITS.pictureBytesMax)} of pictures; ${bytes(ASSET_LIMITS.fileBytesMax)} for each file`,
        'further scripts come from the old code; larger files get 404',
        FIXED,
      ],
      [
        'old assets in the memory of a router process',
        `${bytes(ASSET_LIMITS.contentBytesMax + ASSET_LIMITS.nameBytesMax)}, and none on disk; each of three releases that are being read holds its assets too`,
        'the least recently used are dropped, and all after an unused hour',
        FIXED,
      ],
      [
        'requests that wait for an old asset',
        `${count(ASSET_LIMITS.searchesMax)} for each router process, shared`,
        'further ones get 404',
        FIXED,
      ],
      ['value in `metadata`', `${METADATA_VALUE_CHARS_MAX} characters`, '400', FIXED],
      [
        '`no-wake`',
        `${NO_WAKE_RULES_MAX} rules, each with a body of ${count(NO_WAKE_BODY_CHARS_MAX)} characters`,
        '400',
        FIXED,
      ],
      [
        'waiting `no-wake` requests',
        `${NO_WAKE_WAITING_MAX} for each service and router process`,
        "further ones get their rule's fixed response",
        FIXED,
      ],
      ['`links`', `${LINKS_MAX} variables`, '400', FIXED],
      [
        '`wakes`',
        `${WAKES_MAX} names; ${HELD_TOKENS_MAX} tokens, including those that are woken indirectly`,
        '400 for more names; further tokens are not woken',
        FIXED,
      ],
      [
        '`schedule`',
        `${SCHEDULE_ENTRIES_MAX} entries, each with a time-out of up to ${count(CALL_TIMEOUT_SECS_MAX)} s`,
        '400',
        FIXED,
      ],
      [
        'running scheduled calls',
        `${count(RUNNING_CALLS_MAX)} for each router process, shared`,
        'the call waits',
        FIXED,
      ],
      ['`cors-rules`', `${CORS_RULES_MAX} rules, patterns of ${PATTERN_CHARS_MAX} characters`, '400', FIXED],
    ],
  },
  SERVICE_SECTION,
  RELEASE_SECTION,
  {
    title: 'The API',
    rows: [
      ['body, except tokens, releases and snapshots', bytes(BODY_BYTES_MAX), '413', FIXED],
      ['values in a query', `${VALUES_MAX}; of \`/tokens\` ${QUERY_VALUES_MAX}`, '400', FIXED],
      ['data directories of one owner', count(DATA_DIRECTORIES_PER_OWNER_MAX), 'a further token does not start', FIXED],
      ['events of a service in `/explain`', count(EVENTS_MAX), 'the oldest is dropped', FIXED],
      ['cold starts of a service in `/explain`', count(COLD_STARTS_MAX), 'the same', FIXED],
      [
        'clients of idle services that a router records for `/advice`',
        `${QUIET_LIMITS.senders} for each of ${count(QUIET_LIMITS.services)} services`,
        'the rarest is dropped; a further service is left out',
        FIXED,
      ],
      [
        'stopped services in `/explain`',
        count(STOPPED_HISTORIES_MAX),
        'the oldest loses its events and decisions',
        FIXED,
      ],
      [
        'stopped services in `/overview`',
        count(STOPPED_MAX),
        'the oldest shows as idle, with no time or failure',
        FIXED,
      ],
      [
        'refreshes of the statistics in `/overview`',
        `${FIGURE_ROWS_PER_SECOND} services a second`,
        'services take turns',
        FIXED,
      ],
      [
        'the same, for services with steady load, no queue and no new errors',
        `${CALM_ROWS_PER_SECOND} services a second`,
        'services take turns',
        FIXED,
      ],
      ['reason in `/overview`', `${REASON_CHARS_MAX} characters`, 'it is cut', FIXED],
      ['bearer token (`jwt`)', `${count(TOKEN_CHARS_MAX)} characters`, '401', FIXED],
      ['response of an identity provider', bytes(PROVIDER_BODY_BYTES_MAX), 'the login fails', FIXED],
      [
        'watchers of tokens at a router process',
        `${count(TOKEN_WATCHERS_MAX)}, shared`,
        '503 `WTR_TOO_MANY_WATCHERS`; ask another router',
        FIXED,
      ],
      ['watchers of instances at a router process', `${count(WATCHERS_MAX)}, shared`, 'the same', FIXED],
      ['viewers of the dashboard at a router process', `${count(VIEWERS_MAX)}, shared`, 'the same', FIXED],
      ['messages that wait for a watcher of tokens', count(STREAM_PENDING_MAX), 'it is disconnected', FIXED],
      [
        'log file in one answer',
        bytes(ANSWER_BYTES_MAX),
        '206 with the first part; ask for the rest with `range`',
        FIXED,
      ],
      ['instances in one report to `/metrics/external`', count(ROWS_MAX), '400', FIXED],
      [
        'characters in the report of one instance',
        count(KEPT_REPORT_CHARS_MAX),
        '`/state` shows only its figures',
        FIXED,
      ],
      ['body of `/status?include=request-info`', bytes(STATUS_BODY_BYTES_MAX), '413', FIXED],
      ['`source-tokens` of one service', count(TOKEN_SETS_PER_SERVICE_MAX), 'the oldest are forgotten', FIXED],
      ['`source-tokens` of all stopped services', count(REMEMBERED_TOKEN_SETS_MAX), 'the oldest are forgotten', FIXED],
      ['snapshot to restore', bytes(SNAPSHOT_BYTES_MAX), '413', FIXED],
      ['tokens in one `waiter apply`', count(TOKENS_MAX), 'nothing is changed', FIXED],
      [
        '`--timeout` of the `waiter` command',
        duration(TIMEOUT_S_MAX * 1000),
        'a longer one is cut to this value',
        FIXED,
      ],
      ['wait of `waiter` for an answer from a pipe', duration(PIPED_ANSWER_MS), 'exit code 1', FIXED],
      ['trace of `waiter simulate`', `${bytes(TRACE_BYTES_MAX)}, ${TRACE_DAYS_MAX} days`, 'it is refused', FIXED],
      ['requests in one `waiter simulate`', count(REQUESTS_MAX), 'it is refused', FIXED],
      ['answer that the `waiter` command reads', bytes(CLI_ANSWER_BYTES_MAX), 'the command fails', FIXED],
      ['file that the command reads, except a backup', bytes(FILE_BYTES_MAX), 'nothing is changed', FIXED],
    ],
  },
  {
    title: 'Running Waiter',
    rows: [
      ['nodes that one start makes', `${NODES_DEFAULT}; may be 1 to ${NODES_MAX}`, REFUSED_START, '`--nodes`'],
      [
        'router processes of a node',
        `\`auto\`; may be 1 to ${WORKERS_MAX}`,
        REFUSED_START,
        `\`--workers\`, ${linkTo('workers')}`,
      ],
      [
        'connections to a cluster port that have not authenticated yet',
        count(PENDING_LIMITS.max),
        'the oldest is closed',
        FIXED,
      ],
      [
        'JavaScript heap of a control process, which holds the definitions of all services',
        `${count(OLD_SPACE_MB)} MiB`,
        'it ends, and is started again',
        '`NODE_OPTIONS=--max-old-space-size=…`',
      ],
      ['configuration file', bytes(CONFIG_BYTES_MAX), REFUSED_START, FIXED],
      ['file that a variable `WAITER_…_FILE` names', bytes(VALUE_FILE_BYTES_MAX), REFUSED_START, FIXED],
      ['`access-file`, and each of the `key-files`', bytes(WATCHED_FILE_BYTES_MAX), REFUSED_START, FIXED],
      [
        'log file of Waiter',
        bytes(numberOf('log.file-bytes-max')),
        'it is rotated; one older file is kept',
        linkTo('log.file-bytes-max'),
      ],
      [
        'request log of a router process',
        `${numberOf('request-log.files-max')} files of ${bytes(numberOf('request-log.file-bytes-max'))}`,
        'the oldest file is deleted',
        `${linkTo('request-log.files-max')}, \`request-log.file-bytes-max\``,
      ],
    ],
  },
  BUILD_SECTION,
  TASK_SECTION,
  ...DEPLOYMENT_LIMITS,
]
