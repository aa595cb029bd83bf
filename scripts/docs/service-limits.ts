import { createServicesConfig } from '@waiter/services'
import { ASYNC_SLOT_MS_MAX, SESSION_QUESTIONS_MAX, SESSIONS_MAX, SESSIONS_TOTAL_MAX } from '@waiter/slots'
import { LINES_MAX, SOURCES_MAX } from '../../packages/api/src/apps/service-logs.ts'
import { PULLS_MAX, PULLS_PER_OWNER_MAX } from '../../packages/drivers/src/containers/images/image-puller.ts'
import { SEGMENTS_MAX } from '../../packages/drivers/src/process/output/output-archive.ts'
import { BACKLOG_BYTES_MAX } from '../../packages/drivers/src/process/output/output-tail.ts'
import { LOG_COPIES_KEPT } from '../../packages/drivers/src/process/rotate-output.ts'
import { DEMAND_LIMITS } from '../../packages/leader/src/history/demand-series.ts'
import { HISTORY_LIMITS } from '../../packages/leader/src/history/file-plan.ts'
import { HISTORY_QUESTIONS_MAX } from '../../packages/leader/src/history/question-queue.ts'
import { COUNTED_SERVICES_MAX } from '../../packages/leader/src/leader/instance-counters.ts'
import { HISTORIES_MAX } from '../../packages/leader/src/scaling/scaling-history.ts'
import { SLEEP_LOGS_MAX } from '../../packages/leader/src/scaling/sleep-log.ts'
import { DECISIONS_MAX } from '../../packages/leader/src/services/decision-log.ts'
import { LOCATION_CHARS_MAX } from '../../packages/router/src/async/async-location.ts'
import { HELD_MAX } from '../../packages/router/src/async/async-requests.ts'
import { PLATFORM_INSTANCES_MAX } from '../../packages/schedulers/src/composite/platform-output.ts'
import { CHUNK_BYTES_MAX } from '../../packages/schedulers/src/output/split-lines.ts'
import { BATCHING } from '../../packages/server/src/telemetry/otlp.ts'
import { FORWARDED_LINES_PER_SECOND_MAX } from '../../packages/server/src/telemetry/output-forwarder.ts'
import { HISTORY_TOKENS_MAX } from '../../packages/status/src/reports/history-axis.ts'
import { DISK_ROWS } from './disk-limits.ts'
import { bytes, count, defaultOf, duration, FIXED, type LimitSection, linkTo, numberOf } from './limit-cells.ts'
import { QUEUE_ROWS } from './queue-limits.ts'

const { defaults } = createServicesConfig()
const [firstPort, lastPort] = defaultOf('scheduler-config.process.port-range') as [number, number]

export const SERVICE_SECTION: LimitSection = {
  title: 'Running services',
  rows: [
    [
      'instances of a service',
      count(defaults['max-instances']),
      'requests wait for a free slot',
      '`max-instances` of the token',
    ],
    [
      'CPUs and memory of all instances',
      'none',
      'services get [fair shares](../operations/capacity.md)',
      '`scaling.capacity`, `scaling.quotas`',
    ],
    ['recorded scaling decisions of a service', count(DECISIONS_MAX), 'the oldest is dropped', FIXED],
    [
      'services for which Waiter stores what the scaling policy has learned',
      count(HISTORIES_MAX),
      'the least recently used service has to learn again',
      FIXED,
    ],
    [
      '[statistics](../operations/statistics.md) on each host',
      `${HISTORY_LIMITS.days} days, ${HISTORY_LIMITS.bytes / 2 ** 20} MiB, ${count(HISTORY_LIMITS.files)} files`,
      'the oldest is dropped',
      FIXED,
    ],
    ['tokens whose statistics one call of `/history` adds up', count(HISTORY_TOKENS_MAX), '400', FIXED],
    ['queued queries of the statistics', `${HISTORY_QUESTIONS_MAX}, shared`, '503', FIXED],
    [
      'traffic in one response of `/token-demand`',
      `${DEMAND_LIMITS.hours} hours, ${count(DEMAND_LIMITS.intervals)} intervals`,
      'intervals become longer',
      FIXED,
    ],
    ...QUEUE_ROWS,
    [
      'ports for instances of a host',
      `${firstPort} to ${lastPort}`,
      'nothing more starts; requests wait, then 503 with this reason',
      linkTo('scheduler-config.process.port-range'),
    ],
    [
      'total `cpus` and `mem` of instances that start at once',
      `${count(numberOf('scaling.quanta-constraints.cpus'))} CPUs, ${count(numberOf('scaling.quanta-constraints.mem'))} MiB`,
      'the next ones start later',
      linkTo('scaling.quanta-constraints'),
    ],
    [
      'starting instances that use the CPU at once on one host',
      'its free cores, at least 1, shared',
      'the next ones [start later](sharing.md#the-cores-of-a-host)',
      FIXED,
    ],
    ...DISK_ROWS,
    ['pulls of images on a host', `${PULLS_MAX}, shared; ${PULLS_PER_OWNER_MAX} per owner`, 'the others wait', FIXED],
    ['memory of an instance', '`mem`', 'it is killed', '`mem` of the token'],
    [
      'processes and threads of a user on a host',
      'none',
      'no further one starts',
      linkTo('scheduler-config.process.user-pids-max'),
    ],
    [
      'stdout of an instance, and its stderr',
      bytes(numberOf('scheduler-config.process.log-bytes-max')),
      `it is rotated to \`stdout.1\`; ${LOG_COPIES_KEPT} such files are kept`,
      linkTo('scheduler-config.process.log-bytes-max'),
    ],
    [
      '[logs](../operations/logs.md#retention) on a host',
      `${bytes(numberOf('instance-logs.host-bytes-max'))}, ${count(SEGMENTS_MAX)} files, shared`,
      'the oldest are deleted',
      linkTo('instance-logs.host-bytes-max'),
    ],
    ['a line of a log', bytes(CHUNK_BYTES_MAX), 'it is split', FIXED],
    [
      'stdout or stderr that Waiter has yet to copy into the log',
      bytes(BACKLOG_BYTES_MAX),
      'the oldest is skipped; the log says how much',
      FIXED,
    ],
    ['last lines of `waiter logs -n`', count(LINES_MAX), 'use `--since`', FIXED],
    [
      "hosts whose position a cursor in a service's log tracks",
      count(SOURCES_MAX),
      'the lines of further hosts are repeated',
      FIXED,
    ],
    ['pods or tasks in one log', count(PLATFORM_INSTANCES_MAX), 'the newest are shown', FIXED],
    [
      'log lines that a host forwards in a second',
      `${count(FORWARDED_LINES_PER_SECOND_MAX)}, shared`,
      'dropped, with a warning',
      FIXED,
    ],
    ['spans or log lines that wait for the OpenTelemetry collector', count(BATCHING.maxQueueSize), 'dropped', FIXED],
    [
      'services whose idle periods are remembered, to choose those on standby',
      count(SLEEP_LOGS_MAX),
      'the oldest that is not on standby is forgotten',
      FIXED,
    ],
    [
      'services with metrics of starts',
      count(COUNTED_SERVICES_MAX),
      'the service that stopped first leaves `/metrics`; its counters later restart at zero',
      FIXED,
    ],
    [
      'age of a WebSocket',
      duration(numberOf('websocket-config.max-age-ms')),
      'closed with code 1001',
      linkTo('websocket-config.max-age-ms'),
    ],
    [
      'sessions of a service with `affinity: header:NAME`',
      count(SESSIONS_MAX),
      'the least recently used is forgotten',
      FIXED,
    ],
    [
      'such sessions of all services, in each process',
      count(SESSIONS_TOTAL_MAX),
      'the services with the most sessions forget some',
      FIXED,
    ],
    [
      'pending look-ups of sessions, for each service and router process',
      count(SESSION_QUESTIONS_MAX),
      '503, or a new cookie',
      FIXED,
    ],
    [
      'asynchronous requests of a router process',
      `${count(HELD_MAX)}, shared`,
      'further ones are served, but hold no slot; the log says so',
      FIXED,
    ],
    [
      '`location` of an asynchronous request',
      `${count(LOCATION_CHARS_MAX)} characters`,
      'the response is passed on as an ordinary one',
      FIXED,
    ],
    [
      'time that an asynchronous request holds its slot',
      duration(ASYNC_SLOT_MS_MAX),
      'the slot is freed for other requests',
      FIXED,
    ],
  ],
}
