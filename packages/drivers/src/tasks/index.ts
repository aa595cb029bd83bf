/** What tasks and builds have in common, whether they run on a host or in a pod. */
export {
  BUILD_OUTPUT_BYTES_MAX,
  buildFailed,
  buildInterrupted,
  describeBuildEnd,
  describeFlood,
  describeMemoryLimit,
  describeTimeout,
} from './build-errors.ts'
export { composeBuildCommand, listBuildInputs, listBuildVariables, openBuildSecrets } from './build-inputs.ts'
export {
  type KeeperCall,
  type KeeperPlan,
  type RunTask,
  TaskKeeper,
  type TaskKeeping,
  type TaskResult,
} from './keeper.ts'
export { OutputMask } from './output-mask.ts'
export { NPM_RULES_VARIABLE } from './package-managers.ts'
export { TaskLog } from './task-log.ts'
