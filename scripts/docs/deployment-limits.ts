import { VALUE_BYTES_MAX } from '@waiter/store/port'
import { PIN_RECORDS_MAX, PIN_UNUSED_MS_MAX } from '../../packages/drivers/src/images/pins.ts'
import { CALL_MS_MAX } from '../../packages/drivers/src/kubernetes/api/api-client.ts'
import { OBJECTS_MAX, OBJECTS_PER_NAMESPACE_MAX } from '../../packages/drivers/src/kubernetes/objects/object-cache.ts'
import { SELECTED_NAMESPACES_MAX } from '../../packages/drivers/src/kubernetes/objects/object-namespaces.ts'
import {
  LAST_OUTPUT_BYTES_MAX,
  LAST_OUTPUT_TOTAL_MAX,
} from '../../packages/drivers/src/kubernetes/output/last-output.ts'
import { LOG_BYTES_MAX } from '../../packages/drivers/src/kubernetes/output/read-container-log.ts'
import { STATUS_OUTPUT_BYTES_MAX } from '../../packages/drivers/src/kubernetes/output/render-output.ts'
import { DEFINITION_BYTES_MAX as REPLICA_SET_BYTES_MAX } from '../../packages/drivers/src/kubernetes/spec/replica-set-spec.ts'
import { UNREACHABLE_SECS } from '../../packages/drivers/src/marathon/app-spec.ts'
import { ANSWER_BYTES_MAX as MARATHON_BYTES_MAX } from '../../packages/drivers/src/marathon/marathon-api.ts'
import { ANSWER_MS_MAX } from '../../packages/drivers/src/mesos/api/http-client.ts'
import { LAUNCHES_PER_ROUND_MAX } from '../../packages/drivers/src/mesos/offers/place-tasks.ts'
import { ENTRIES_MAX as SANDBOX_ENTRIES_MAX } from '../../packages/drivers/src/mesos/sandbox-files.ts'
import { LAUNCH_BYTES_MAX } from '../../packages/drivers/src/mesos/tasks/launch-size.ts'
import { LAUNCH_MINS_MAX } from '../../packages/drivers/src/mesos/tasks/task-tracker.ts'
import { AGE_MS_MAX as CHECKPOINT_MS_MAX } from '../../packages/schedulers/src/composite/checkpoint.ts'
import { FAILED_PLACES_MAX } from '../../packages/schedulers/src/failed-places.ts'
import { ENTRIES_MAX as ACCESS_ENTRIES_MAX } from '../../packages/server/src/config/kubernetes-access-schema.ts'
import { SENTINELS_MAX } from '../../packages/server/src/config/kv-schema.ts'
import { NODE_WAIT_SECS, QUOTA_WAIT_SECS } from '../../packages/server/src/config/platforms.ts'
import { ORDER_MS_MAX } from '../../packages/server/src/reload/launcher-process.ts'
import { PATH_BYTES_MAX } from '../../packages/server/src/reload/reload-socket.ts'
import { ANSWER_BYTES_MAX as CHALLENGE_BYTES_MAX } from '../../packages/server/src/tls/acme-challenges.ts'
import { LONG_TIMEOUT_MS, TIMEOUT_MS } from '../../packages/store/src/redis/redis-store.ts'
import { CHANGES_BYTES_MAX } from '../../packages/store/src/redis/scripts.ts'
import { bytes, count, duration, FIXED, type LimitSection, linkTo, numberOf, REFUSED_START } from './limit-cells.ts'

const CAPACITY_WAIT = 'scheduler-config.kubernetes.capacity-wait-secs'
const FAILOVER_TIMEOUT = 'scheduler-config.mesos.failover-timeout-secs'
const IGNORED_OBJECTS = 'further ones get no token, and stay `NotSeen`'
const UNSUPPORTED = 'it does not start (`WTR_UNSUPPORTED_SERVICE`)'

/** The limits of the parts that only some installations use. */
export const DEPLOYMENT_LIMITS: readonly LimitSection[] = [
  {
    title: 'Reloads and certificates',
    rows: [
      [
        'one step of a reload, such as the start of the new processes',
        duration(ORDER_MS_MAX),
        'the launcher that hangs is killed',
        FIXED,
      ],
      [
        'time for requests in flight at old routers to finish in a reload',
        duration(numberOf('shutdown-grace-ms')),
        'their connections are closed',
        linkTo('shutdown-grace-ms'),
      ],
      [
        'path of the socket `DATA-DIR/run/reload`',
        bytes(PATH_BYTES_MAX),
        'Waiter runs, but cannot reload; use a shorter `--data-dir`',
        FIXED,
      ],
      [
        'file with the answer to an ACME challenge',
        bytes(CHALLENGE_BYTES_MAX),
        'it is ignored, and the request is routed as usual',
        FIXED,
      ],
    ],
  },
  {
    title: 'Kubernetes, Mesos and Marathon',
    rows: [
      [
        'age of the [checkpoint](platforms.md#a-new-leader-during-an-outage) that a new leader finds',
        duration(CHECKPOINT_MS_MAX),
        'instances get no requests until their platform answers',
        FIXED,
      ],
      ['Kubernetes: definition of a service, as JSON', bytes(REPLICA_SET_BYTES_MAX), UNSUPPORTED, FIXED],
      ['Kubernetes: wait for a node', duration(NODE_WAIT_SECS * 1_000), 'requests fail at once', linkTo(CAPACITY_WAIT)],
      ['Kubernetes: wait for quota', duration(QUOTA_WAIT_SECS * 1_000), 'requests fail at once', linkTo(CAPACITY_WAIT)],
      ['Kubernetes: WaiterToken objects in one namespace', count(OBJECTS_PER_NAMESPACE_MAX), IGNORED_OBJECTS, FIXED],
      ['Kubernetes: WaiterToken objects in all namespaces', count(OBJECTS_MAX), IGNORED_OBJECTS, FIXED],
      ['Kubernetes: namespaces chosen by a label', count(SELECTED_NAMESPACES_MAX), 'further ones are ignored', FIXED],
      [
        'Kubernetes, containers: services with [pinned digests](images.md#tags-and-digests)',
        count(PIN_RECORDS_MAX),
        'those of the longest unused are forgotten; their next instances use the tag again',
        FIXED,
      ],
      [
        'Kubernetes, containers: time that digests outlast their service',
        `${count(PIN_UNUSED_MS_MAX / 86_400_000)} days`,
        'its next instance uses the tag again',
        FIXED,
      ],
      ['Kubernetes: one call to the API', duration(CALL_MS_MAX), 'the call fails', FIXED],
      ['Kubernetes: log file of a container', bytes(LOG_BYTES_MAX), 'only the first part is read', FIXED],
      [
        'Kubernetes: output in the status of an object',
        bytes(STATUS_OUTPUT_BYTES_MAX),
        'older lines are dropped',
        FIXED,
      ],
      ['Kubernetes: last output of an ended pod', bytes(LAST_OUTPUT_BYTES_MAX), 'older lines are dropped', FIXED],
      [
        'Kubernetes: ended instances whose output is kept',
        count(LAST_OUTPUT_TOTAL_MAX),
        'the oldest is dropped',
        FIXED,
      ],
      ['Kubernetes: access rules, and entries of each list in a rule', count(ACCESS_ENTRIES_MAX), REFUSED_START, FIXED],
      [
        'Mesos: launch of a task, if the agent waits that long',
        duration(LAUNCH_MINS_MAX * 60_000),
        'the instance fails',
        FIXED,
      ],
      [
        'Mesos, Marathon: image pull and downloads of a task',
        '1 min by default',
        'the agent fails the task',
        '`--executor_registration_timeout` of the agents',
      ],
      [
        'Mesos, own hosts: records of which service has failed on which agent or host',
        count(FAILED_PLACES_MAX),
        'the oldest is forgotten',
        FIXED,
      ],
      [
        'Mesos: launches in one round of offers',
        count(LAUNCHES_PER_ROUND_MAX),
        'the rest wait for the next offers',
        FIXED,
      ],
      [
        'Mesos: downtime of Waiter',
        duration(numberOf(FAILOVER_TIMEOUT) * 1_000),
        'Mesos kills the tasks',
        linkTo(FAILOVER_TIMEOUT),
      ],
      [
        'Mesos, Marathon: wait for the head of a response, and for its body',
        `${duration(ANSWER_MS_MAX)} each`,
        'the attempt fails',
        FIXED,
      ],
      ['Mesos, Marathon: entries of a sandbox directory', count(SANDBOX_ENTRIES_MAX), 'the rest are not listed', FIXED],
      ['Mesos, Marathon: `cmd` and twice the variables, as JSON', bytes(LAUNCH_BYTES_MAX), UNSUPPORTED, FIXED],
      [
        'Marathon: deployments that run at once',
        '100 by default',
        'starts and stops wait',
        "Marathon's `--max_running_deployments`",
      ],
      ['Marathon: one response, such as the list of apps', bytes(MARATHON_BYTES_MAX), 'the call fails', FIXED],
      ['Marathon: task on an unreachable agent', duration(UNREACHABLE_SECS * 1_000), 'Marathon replaces it', FIXED],
    ],
  },
  {
    title: 'Redis',
    rows: [
      ['wait for Redis at the start', duration(LONG_TIMEOUT_MS), REFUSED_START, FIXED],
      [
        'wait for Redis in a call',
        `${duration(TIMEOUT_MS)}; ${duration(LONG_TIMEOUT_MS)} for a write above ${bytes(VALUE_BYTES_MAX)}`,
        '503; a write may still take effect',
        FIXED,
      ],
      ['changes that a control process has not read', bytes(CHANGES_BYTES_MAX), 'it loads all tokens again', FIXED],
      ['Sentinels', count(SENTINELS_MAX), REFUSED_START, FIXED],
    ],
  },
]
