import { booleanValue, integerBetween, oneOf } from '../values/value-checks.ts'
import { checkHost, checkPortIndex, checkProtoOrNull, checkUrlPath } from './checks/parameter-checks.ts'
import { NO_EFFECT, OVERRIDABLE, type ParameterEntry, TEXT } from './key-entry.ts'

export const HEALTH_CHECK_ENTRIES = {
  'health-check-authentication': {
    since: '0.1.0',
    ...TEXT,
    check: oneOf(['disabled', 'standard']),
    default: 'disabled',
    about: "`standard`: health checks carry Waiter's [credentials](instances.md#what-an-instance-finds).",
  },
  'health-check-interval-secs': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(5, 600),
    default: 10,
    about: 'Time between health checks. It is 60 while nobody uses the service, unless it is set.',
  },
  'health-check-max-consecutive-failures': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(1, 36),
    default: 5,
    about: 'An instance is stopped after so many failed checks in a row. With `grace-period-secs` 0 it never is.',
  },
  'health-check-port-index': {
    since: '0.1.0',
    check: checkPortIndex,
    default: 0,
    about: 'Which port health checks ask: 0 is `$PORT`, 1 is `$PORT1`.',
  },
  'health-check-proto': {
    since: '0.1.0',
    ...TEXT,
    check: checkProtoOrNull,
    default: null,
    about: 'What health checks speak. null: the same as `backend-proto`.',
  },
  'health-check-url': {
    since: '0.1.0',
    ...TEXT,
    check: checkUrlPath,
    default: '/status',
    about: 'The path that tells whether an instance is healthy.',
  },
  'health-check-host': {
    since: '0.2.0',
    ...TEXT,
    check: checkHost,
    about: 'The `Host` of health checks. Without it they ask for `localhost` with the port.',
  },
  'health-check-grpc': {
    since: '0.6.0',
    ...OVERRIDABLE,
    check: booleanValue,
    about: '`false`: checks over HTTP/2 do not ask the health service of gRPC.',
  },
} satisfies Record<string, ParameterEntry>

export const LIVENESS_CHECK_ENTRIES = {
  'liveness-check-authentication': { ...liveness('authentication'), ...TEXT, check: oneOf(['disabled', 'standard']) },
  'liveness-check-interval-secs': { ...liveness('interval-secs'), ...OVERRIDABLE, check: integerBetween(5, 600) },
  'liveness-check-max-consecutive-failures': {
    ...liveness('max-consecutive-failures'),
    ...OVERRIDABLE,
    check: integerBetween(1, 36),
  },
  'liveness-check-port-index': { ...liveness('port-index'), check: checkPortIndex },
  'liveness-check-proto': { ...liveness('proto'), ...TEXT, check: checkProtoOrNull },
  'liveness-check-url': { ...liveness('url'), ...TEXT, check: checkUrlPath },
} satisfies Record<string, ParameterEntry>

/** Declares a liveness parameter. These have no effect, because health checks alone decide which instances stop. */
function liveness(rest: string): Pick<ParameterEntry, 'about' | 'hasNoEffect' | 'since'> {
  return { since: '0.1.0', ...NO_EFFECT, about: `Health checks do its work: see \`health-check-${rest}\`.` }
}
