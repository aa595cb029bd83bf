import { FileKeeper } from './files/file-keeper.ts'
import type { ApplicationParts, CoreParts, LeaderApplications } from './leader/applications-port.ts'
import { TokenSchedules } from './schedules/token-schedules.ts'
import { SecretsKeeper } from './secrets/secrets-keeper.ts'
import type { LeaderState } from './state/leader-state.ts'
import { ReleaseSteps } from './steps/release-steps.ts'
import { LeaderTasks } from './tasks/leader-tasks.ts'

/** What `waiter deploy` adds to the leader: schedules, secrets, kept files, release steps and tasks. */
export const LEADER_APPLICATIONS: LeaderApplications = {
  openSchedules: (state, tokens) => new TokenSchedules(state, tokens),
  openParts,
}

function openParts(state: LeaderState, { versions, locks, shares }: CoreParts): ApplicationParts {
  const secrets = new SecretsKeeper(state)
  const tasks: LeaderTasks = new LeaderTasks(state, locks, shares, versions, (token, run) => steps.adopt(token, run))
  const steps = new ReleaseSteps(state, versions, secrets, (request, run) => tasks.start(request, run))
  const files = new FileKeeper(state, versions)
  return {
    gates: [files, steps],
    migrations: steps,
    tasks,
    loaded: Promise.all([steps.ready, tasks.loaded]),
    run: known =>
      Promise.all([
        steps.run(Promise.all([known, secrets.ready]), tasks.surveyed),
        secrets.run(),
        tasks.run(),
        files.run(known),
      ]),
    tokenChanged: token => {
      files.tokenChanged(token)
      steps.tokenChanged(token)
    },
    review: service => {
      files.review(service)
      secrets.review(service)
      steps.review(service)
    },
    forget: service => files.forget(service),
  }
}
