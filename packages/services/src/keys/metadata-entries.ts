import { booleanValue, integerBetween, nameText, oneOf } from '../values/value-checks.ts'
import { checkDeployCommit } from './checks/deploy-commit.ts'
import { checkHosts } from './checks/host-entry.ts'
import {
  checkCorsRules,
  checkDeployFindings,
  checkDeployKeys,
  checkMaintenance,
  checkTagNames,
  checkVersionNames,
  checkWakes,
} from './checks/metadata-checks.ts'
import { checkNoWake } from './checks/no-wake.ts'
import { checkSchedule } from './checks/schedule-entry.ts'
import { checkTrafficSplit } from './checks/traffic-split.ts'
import type { KeyEntry } from './key-entry.ts'

/** The default of `stream-close-secs`. */
export const STREAM_CLOSE_SECS = 5

const checkUser = nameText(256)
const checkTimeout = integerBetween(0, 3_600_000)
/** A key in which `waiter deploy` notes something about the folder. */
const DEPLOY_NOTE = { mayBeIgnored: 'any', isTokenOnly: true, isNotForObjects: true } as const

/** The keys that users set besides the service parameters. A change of one makes no new version. */
export const METADATA_ENTRIES = {
  'always-on': {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    check: booleanValue,
    about: '`true`: the service [starts without a request](keeping-instances.md#always-on), and keeps running.',
    aboutInObjects:
      'The service starts without a request, and never stops. Default: true if min-instances is at least 1.',
  },
  'auto-keep': {
    since: '0.5.0',
    isTokenOnly: true,
    isNotForObjects: true,
    check: booleanValue,
    about: 'Waiter [keeps the data](kept-paths.md#automatic-keeping) that the application writes.',
  },
  'build-tools': {
    since: '0.5.0',
    isTokenOnly: true,
    isNotForObjects: true,
    check: booleanValue,
    about: "Builds in pods get [compilers, Git and the project's Python](releases-on-platforms.md#build-tools).",
  },
  'cors-rules': {
    since: '0.1.0',
    check: checkCorsRules,
    listLaterParts: rules =>
      Array.isArray(rules) && rules.some(rule => rule?.credentials !== undefined)
        ? [{ name: 'credentials in cors-rules', since: '0.7.0' }]
        : [],
    about: 'Which [origins](permissions.md#pages-in-browsers) may call which paths with which methods.',
  },
  'deploy-commit': {
    since: '0.4.0',
    ...DEPLOY_NOTE,
    check: checkDeployCommit,
    about: 'The Git commit of the folder that [`waiter deploy`](deploy.md#who-deployed-what) has uploaded.',
  },
  'deploy-findings': {
    since: '0.7.0',
    ...DEPLOY_NOTE,
    check: checkDeployFindings,
    about:
      'What [makes the code unsafe](frameworks.md#what-stops-a-deployment) for others, with the variables that mend it.',
  },
  'deploy-hints': {
    since: '0.7.0',
    ...DEPLOY_NOTE,
    check: nameText(256),
    about: 'Hashes of the [hints](deploy.md#the-result) that `waiter deploy` has printed.',
  },
  'deploy-keys': {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    isNotForObjects: true,
    check: checkDeployKeys,
    about: 'The keys that [`waiter deploy`](deploy.md#the-file-waiter-appyaml) took from the folder.',
  },
  'deploy-plan': {
    since: '0.4.0',
    ...DEPLOY_NOTE,
    check: nameText(64),
    about: 'What `waiter deploy` has [recognised](detection.md) in the folder.',
  },
  editor: {
    since: '0.1.0',
    isOwnerOnly: true,
    isNotForObjects: true,
    check: checkUser,
    about: 'Another user who may change the token, [except for some keys](#who-may-set-a-key).',
  },
  'end-old-assets': {
    since: '0.7.0',
    mayBeIgnored: 'any',
    isTokenOnly: true,
    check: checkVersionNames,
    about: 'The versions whose [scripts and styles](versions.md#open-pages) open pages no longer get, or `all`.',
  },
  'fallback-period-secs': {
    since: '0.1.0',
    check: integerBetween(0, 86_400),
    default: 300,
    about: 'For so long after a change, the previous version may answer while the new one starts. 0: never.',
  },
  'forward-authorization': {
    since: '0.2.0',
    check: booleanValue,
    about:
      "`false`: the service gets Waiter's [credentials](requests.md#what-a-service-finds-in-a-request) instead of the client's. The default is usually `true`.",
  },
  hosts: {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    isOwnerOnly: true,
    check: checkHosts,
    about: 'Further [host names](../guides/host-names.md) of the service. Each may have a path prefix.',
  },
  'https-redirect': {
    since: '0.1.0',
    check: booleanValue,
    about:
      'Whether requests without TLS are [redirected](certificates.md#plain-http) to HTTPS. By default, visitors of a name with a certificate are.',
  },
  maintenance: {
    since: '0.1.0',
    check: checkMaintenance,
    about: '`{"message": "…"}`: all requests get 503 with this message.',
  },
  'migrate-under-tags': {
    since: '0.7.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    check: checkTagNames,
    about:
      'The [tags](version-addresses.md#migrations) whose code copes with the data that later release steps migrate.',
  },
  'no-wake': {
    since: '0.3.0',
    mayBeIgnored: 'off',
    check: checkNoWake,
    about:
      'Rules for [requests that neither start the service nor keep it running](keeping-instances.md#requests-that-do-not-wake-a-service).',
  },
  owner: {
    since: '0.1.0',
    isOwnerOnly: true,
    isNotForObjects: true,
    check: checkUser,
    about: 'The user to whom the token belongs. By default it is the first writer.',
  },
  'own-paths': {
    since: '0.2.0',
    check: booleanValue,
    about:
      '`true`: the application also serves [paths that Waiter otherwise answers](requests.md#paths-that-waiter-answers-itself), such as `/token`.',
  },
  'queue-timeout-ms': {
    since: '0.1.0',
    check: checkTimeout,
    default: 300_000,
    about: 'How long a request may [wait](time-outs.md) for an instance.',
  },
  schedule: {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    check: checkSchedule,
    about: 'The [times](schedules.md) at which instances are kept, or a path is called.',
  },
  'service-mapping': {
    since: '0.1.0',
    isNotForObjects: true,
    check: oneOf(['default', 'exclusive', 'legacy']),
    default: 'legacy',
    about: '`exclusive`: the token does not share its service with tokens of the same description.',
  },
  'socket-timeout-ms': {
    since: '0.1.0',
    check: checkTimeout,
    default: 900_000,
    about: 'How long an instance may [stay silent](time-outs.md) before it responds.',
  },
  'stale-timeout-mins': {
    since: '0.1.0',
    check: integerBetween(0, 240),
    default: 15,
    about: 'How long a superseded version is kept after the fallback period.',
  },
  'starting-page': {
    since: '0.6.0',
    mayBeIgnored: 'off',
    check: booleanValue,
    about:
      '`true`: a browser that has waited 2 s for a start [gets a page](requests.md#the-starting-page) that says so.',
  },
  'stream-close-secs': {
    since: '0.3.0',
    mayBeIgnored: 'any',
    check: integerBetween(0, 3_600),
    about: `How long streams stay open on an instance that [must end before the next one starts](single-instance.md). Default: ${STREAM_CLOSE_SECS}.`,
  },
  'streaming-timeout-ms': {
    since: '0.1.0',
    check: checkTimeout,
    default: 60_000,
    about: 'How long the transfer of a body may [stall](time-outs.md).',
  },
  'traffic-split': {
    since: '0.1.0',
    check: checkTrafficSplit,
    about:
      'The [share of requests](versions.md#send-only-some-requests-to-a-new-version) that the newest version gets. The previous version gets the rest.',
  },
  'version-host': {
    since: '0.7.0',
    isTokenOnly: true,
    check: oneOf(['address', 'token']),
    about:
      'The [host name](version-addresses.md#the-name-that-the-application-sees) that a tag or a trial sees. By default, Waiter finds out what it accepts.',
  },
  wakes: {
    since: '0.4.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    isOwnerOnly: true,
    check: checkWakes,
    about:
      'Other tokens that [start with this one](keeping-instances.md#services-that-wake-together), and stay while it is in use.',
    aboutInObjects: 'Other objects of this namespace that start with this one, and stay while it is in use.',
  },
  'withdraw-bad-versions': {
    since: '0.1.0',
    check: booleanValue,
    default: true,
    about: '`false`: a [bad version](versions.md#bad-versions) is not withdrawn, and keeps its requests.',
  },
} satisfies Record<string, KeyEntry>
