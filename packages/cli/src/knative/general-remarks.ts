import type { ConvertOptions } from './convert-service.ts'

/** The differences between Knative and Waiter that concern every Service, whatever its fields. */
const REMARKS = [
  'pods get USER and LOGNAME, but not K_SERVICE, K_CONFIGURATION or K_REVISION, and an API token only with `service-account`',
  "containers run without NET_RAW and privilege escalation, with the runtime's default seccomp profile",
  "a pod does not get Knative's time-out to stop. In a node drain its requests have `eviction-wait-secs` (default: 30), and after SIGTERM it has up to 3 s (30 s with --objects) unless you set `termination-grace-period-secs`",
  '`socket-timeout-ms` (default: 900 s) limits only the wait for a response. A response breaks off after a silence of `streaming-timeout-ms` (default: 60 s)',
  'one HTTP health check, by default of /status, decides readiness and liveness. A `health-check-url` must answer 2xx, and an instance that keeps failing is replaced',
  'a new service starts no pod before its first request, unless it is always on. Without max-scale it has at most `max-instances` (default: 500)',
]

const LOGINS = 'Knative has no logins, but here callers get 401 without one. To keep the services open, add --public'
const TUNING =
  "they scale by Knative's rules. To let Waiter find how many requests a pod can take, and hold back the rest in an overload, add --auto-tune"
const NAMESPACE =
  "pods run in Waiter's default namespace, where short DNS names mean other Services, unless you add `namespace`"

export function listGeneralRemarks(options: ConvertOptions): readonly string[] {
  return [
    ...(options.public ? [] : [LOGINS]),
    ...REMARKS,
    ...(options.objects ? [] : [NAMESPACE]),
    ...(options.autoTune ? [] : [TUNING]),
  ]
}
