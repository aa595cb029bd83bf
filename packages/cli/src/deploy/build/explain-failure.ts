import { WaiterError } from '@waiter/base'
import { APP_FILE, EXIT_NO_HASHES, INSTALL_SCRIPT, type Plan, WITHOUT_HASHES } from '@waiter/buildpack'
import { renderYaml } from '@waiter/documents'

/** The exit code of a shell that has not found a program. */
const EXIT_NOT_FOUND = 127

/** Adds to the error of a failed build what the plan knows about its remedy. Other errors stay as they are. */
export function explainFailedBuild(error: unknown, plan: Plan): unknown {
  if (!(error instanceof WaiterError && error.code === 'WTR_BUILD_FAILED')) return error
  const { runtimes = [] } = plan
  const isMissing = error.details['exit-code'] === EXIT_NOT_FOUND && runtimes.length > 0
  const need = isMissing ? ` This project needs ${runtimes.join(' and ')} there, or a Dockerfile.` : ''
  return new WaiterError([error.message + need, ...advise(error, plan)].join('\n'), { code: error.code, cause: error })
}

function advise({ details }: WaiterError, { build, buildAdvice = [] }: Plan): readonly string[] {
  if (details['exit-code'] !== EXIT_NO_HASHES || !build?.includes(INSTALL_SCRIPT)) return buildAdvice
  const line = renderYaml({ build: build.replace(INSTALL_SCRIPT, `${INSTALL_SCRIPT} ${WITHOUT_HASHES}`) })
  return [`To install the locked versions without checking their hashes, write in ${APP_FILE}:\n  ${line}`]
}
