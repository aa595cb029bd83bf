// Says what more instances have been seen to do for a service.
import { countOf } from '@waiter/base'
import { type CapacityFinding, limitOfCapacity } from './capacity-finding.ts'
import { areNotable, changing, type Finding, logsCommand, type Patient, sentences } from './trouble.ts'

/** Rates that differ by less than this share count as the same. */
const SAME_SHARE = 0.05

const REMEDIES = {
  bottleneck:
    'More instances or slots do not help. Make requests cheaper, or speed up what the instances share, such as a database or the cores of a machine.',
  stalled: 'Find out in the logs what the application waits for. Instances start again when answers arrive in time.',
} as const

/** Names the limit of a service that more instances would not help. */
export function explainCapacity(patient: Patient): Finding | undefined {
  const { capacity = {} } = patient.facts
  const cause = limitOfCapacity(capacity)
  if (cause === undefined) return undefined
  const { growth, ceiling } = capacity
  const reason =
    cause === 'stalled'
      ? 'No further instance starts, because the instances answer nothing, or work for clients that have left.'
      : sentences(growth?.hasHelped === false && describeGrowth(growth), ceiling && describeCeiling(ceiling))
  return withAutoTune(patient, { cause, reason, remedy: REMEDIES[cause], command: logsCommand(patient) })
}

export function describeGrowth(growth: NonNullable<CapacityFinding['growth']>): string {
  const lead = `Instances grew from ${growth.from} to ${growth.to}`
  const [before, after] = [renderRate(growth.answersBefore), renderRate(growth.answersAfter)]
  if (growth.hasHelped) return `${lead}, and answers rose from ${before} to ${after} a second.`
  const change = growth.answersAfter - growth.answersBefore
  if (before === after || Math.abs(change) < SAME_SHARE * growth.answersBefore)
    return `${lead}, but answers stayed at ${after} a second.`
  return `${lead}, but answers ${change < 0 ? 'fell' : 'rose only'} from ${before} to ${after} a second.`
}

function describeCeiling({ slots, slotsBefore, answers }: NonNullable<CapacityFinding['ceiling']>): string {
  return `The service gets at most ${countOf(slots, 'request')} at once, because ${slotsBefore} gave no more than ${renderRate(answers)} answers a second.`
}

function renderRate(perSecond: number): number {
  return perSecond < 10 ? Number(perSecond.toPrecision(2)) : Math.round(perSecond)
}

/** Adds `auto-tune` to the remedy for a queue whose clients give up. It becomes the command, since it is safe to try. */
export function withAutoTune(patient: Patient, finding: Finding): Finding {
  const { autoTune, failures } = patient.facts
  const { 'left-queue': left = 0, 'client-queue-timeout': hasty = 0 } = failures
  if (autoTune !== 'possible' || !areNotable(left + hasty, (patient.recent?.requests ?? 0) + left)) return finding
  const remedy = sentences(finding.remedy, 'To serve first the clients that are still there, set auto-tune.')
  return { ...finding, ...changing(patient, 'auto-tune', 'true', remedy) }
}
