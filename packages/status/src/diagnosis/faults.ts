import { type Obstacle, suggestGraceSecs } from '@waiter/services'
import type { Fault } from './facts.ts'
import { changing, commandOn, type Finding, logsCommand, type Patient } from './trouble.ts'

const SHRINK = 'Lower cpus or mem, raise concurrency-level to need fewer instances, or stop other services.'
const ENLARGE = "An administrator can add machines, or raise the platform's quota."

/** The remedies for faults that come without advice. */
const USUAL_REMEDIES: Readonly<Record<string, string>> = {
  crash:
    'The application ended while it was serving. Read what it wrote last, and correct it. Waiter replaces the instance.',
  'health-check': 'Read what the application wrote, and check what its health page depends on.',
  'launch-failed': 'Read what the instance wrote, and the logs of its platform.',
  unschedulable: 'No machine suits the service. Change the token or the machines, as the message says.',
  unsupported: 'Change the token, or the configuration of Waiter, as the message says.',
  'start-refused': "Correct what the message names. Waiter's own log may say more.",
  quota: `${SHRINK} An administrator can raise the user's entry in scaling.quotas.`,
  'cluster-full': `${SHRINK} An administrator can raise scaling.capacity, if the machines have room.`,
  'platform-full': `${SHRINK} ${ENLARGE}`,
  'engine-unreachable':
    'An administrator must start Docker or Podman on that host, or correct the path of its socket. Waiter reconnects by itself.',
  'platform-unreachable':
    "An administrator must bring the platform's API back, or correct its address or credentials in scheduler-config. Waiter reconnects by itself.",
  'image-pull-failed': 'Check the name and tag in image, and the login.',
}

/** These causes say only that no instance starts. If the platform lacks resources as well, that is the reason. */
const VAGUE_CAUSES: ReadonlySet<string> = new Set(['start-refused', 'unschedulable', 'standby-gives-way'])

/** These causes say only that there is no room for further instances. */
const ROOM_CAUSES: ReadonlySet<string> = new Set([
  'quota',
  'quota-exceeded',
  'cluster-full',
  'platform-full',
  'hosts-full',
  'no-ports',
])

export function isLackOfRoom({ kind }: Fault): boolean {
  return ROOM_CAUSES.has(kind)
}

/**
 * Turns an obstacle into a fault. The fault includes its remedy, because a router of an earlier release may not know
 * the cause.
 *
 * @param lacks the resources that the platform has run out of, such as `cpus`
 */
export function faultOfObstacle({ cause, message, advice }: Obstacle, lacks?: readonly string[]): Fault {
  if (lacks !== undefined && VAGUE_CAUSES.has(cause))
    return { kind: 'platform-full', text: message, advice: adviseOnLack(lacks) }
  return { kind: cause, text: message, advice: advice || USUAL_REMEDIES[cause] }
}

/** Turns a fault of instances or of their platform into a finding. */
export function explainFault(fault: Fault, patient: Patient): Finding {
  const { kind: cause, text: reason, advice } = fault
  const remedy = advice || USUAL_REMEDIES[cause] || null
  const { settings } = patient.facts
  if (remedy === null) return { cause, reason, remedy, command: null }
  switch (cause) {
    case 'memory':
      return { cause, reason, ...changing(patient, 'mem', Math.ceil(settings.mem * 2), remedy) }
    case 'grace-period-secs':
      return { cause, reason, ...changing(patient, cause, suggestGraceSecs(settings[cause]), remedy) }
    case 'health-check-url':
      return { cause, reason, ...changing(patient, cause, 'PATH', remedy) }
    case 'data-unavailable':
      // The list of directories does not help with a choice among copies.
      return { cause, reason, remedy, command: remedy.includes('waiter data keep') ? null : 'waiter data list' }
    default:
      return { cause, reason, remedy, command: commandFor(cause, patient) }
  }
}

/** Each resource but `instances` has a parameter of the same name. */
function adviseOnLack(lacks: readonly string[]): string {
  const parameters = lacks.filter(name => name !== 'instances')
  const first = parameters.length === 0 ? 'Raise' : `Lower ${parameters.join(' and ')}, raise`
  return `${first} concurrency-level to need fewer instances, or stop other services. ${ENLARGE}`
}

function commandFor(cause: string, patient: Patient): string | null {
  const token = patient.context?.token
  switch (cause) {
    case 'command-exits':
    case 'crash':
    case 'health-check':
      return logsCommand(patient)
    case 'single-instance-lock':
      return 'waiter cluster members'
    case 'secrets-unavailable':
      return token === undefined ? null : commandOn('secrets list', token)
    case 'platform-unreachable':
    case 'engine-unreachable':
      return 'waiter cluster platforms'
    case 'quota':
    case 'cluster-full':
    case 'platform-full':
      return 'waiter status --all'
    case 'unschedulable':
    case 'image-pull-failed':
      return token === undefined ? null : commandOn('show', token)
    case 'start-refused':
      return 'waiter cluster logs --level warn'
    default:
      return null
  }
}
