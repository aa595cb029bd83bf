/** The settings with which Waiter registers as a Mesos framework. */
export interface FrameworkSettings {
  readonly name: string
  readonly roles: readonly string[]
  readonly principal?: string | undefined
  /** How long Mesos keeps the tasks while no leader is subscribed. */
  readonly failoverTimeoutSecs: number
}

/**
 * The failover timeout of a newly registered framework. It is short, so that Mesos soon removes the empty framework if
 * Waiter crashes before it has stored the framework id.
 */
const UNSTORED_FAILOVER_SECS = 60

const CAPABILITIES = ['MULTI_ROLE', 'PARTITION_AWARE', 'TASK_KILLING_STATE', 'GPU_RESOURCES']

/**
 * Builds the SUBSCRIBE call, which tells the master to send no offers until Waiter asks for them. Without
 * `frameworkId`, the call registers a new framework.
 */
export function createSubscribeCall(settings: FrameworkSettings, frameworkId: string | undefined): object {
  const { name, roles, principal, failoverTimeoutSecs } = settings
  const id = frameworkId === undefined ? undefined : { value: frameworkId }
  const framework_info = {
    id,
    name,
    roles,
    principal,
    // The framework's default user is only a placeholder, because each task names its own user.
    user: 'nobody',
    // Tasks survive a restart of their agent.
    checkpoint: true,
    failover_timeout: id === undefined ? UNSTORED_FAILOVER_SECS : failoverTimeoutSecs,
    capabilities: CAPABILITIES.map(type => ({ type })),
  }
  // The master requires the framework id both in the call and in `framework_info`.
  return { type: 'SUBSCRIBE', framework_id: id, subscribe: { framework_info, suppressed_roles: roles } }
}
