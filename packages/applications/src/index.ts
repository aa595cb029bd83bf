/** The rules for what `waiter deploy` adds: builds, data, deployments, release steps, secrets and tasks. */

export { findBuiltProblem, findDeployProblem, runsOnHosts } from './builds/deploy-problem.ts'
export { DOCKERFILE_CHARS_MAX, type Dockerfile, readDockerfile } from './builds/dockerfile/read.ts'
export { checkDockerfile, describeDockerfileProblem, renderDockerfile } from './builds/dockerfile/render.ts'
export type { BaseImage } from './builds/dockerfile/scope.ts'
export {
  type BuildContext,
  planBuild,
  planDockerfileBuild,
  planLimits,
  planPull,
  REBUILT_AT,
  readRebuiltAt,
} from './builds/plan-build.ts'
export {
  aimChoice,
  type ChoiceOutcome,
  type Copy,
  chooseCopy,
  explainMissedChoice,
  isAnsweredBy,
  isSurelyMissed,
} from './data/choose-copy.ts'
export { decideDataClaim, noteGrant, usesDataOf } from './data/decide-data-claim.ts'
export { isDerived } from './data/file-worth.ts'
export {
  asFormer,
  type DataMove,
  forgetEarlierFiles,
  isLeftBehind,
  isOfEarlierToken,
  nameFormer,
  planDataRestore,
  planTakeOver,
  readFormerName,
  startsAfresh,
} from './data/former-directories.ts'
export { findMention, isPicture, judgeStore, type Mention, mayBeMentioned } from './data/judge-store.ts'
export { findOwnerAt } from './data/owner-at.ts'
export { keepsByItself, listAmendedEtags, planAmendment } from './data/plan-amendment.ts'
export {
  type BlockedPath,
  type FoundPath,
  type KeepObstacle,
  needsSingleInstance,
  planAutoKeep,
} from './data/plan-auto-keep.ts'
export {
  ALL_COPIES,
  type AsideNote,
  addPlaces,
  describeFilesOf,
  describeTemporaryFiles,
  listKeptStores,
  listStartPaths,
  mayHoldServedData,
  NEWEST_COPY,
  NO_COPY,
  noteTaken,
  recentPlacesOf,
  renderKeepCommand,
  replaceAsideNotes,
  type SeenPlace,
  type TakenCopy,
  type TemporaryFilesRecord,
  type Tenant,
  temporaryFilesKeyOf,
} from './data/temporary-files.ts'
export {
  addUnkeptPaths,
  type DirectoryWithPast,
  listUnkept,
  noteUnkeptPaths,
  warnOfUnkeptPaths,
} from './data/unkept-paths.ts'
export {
  isAmongUploads,
  isCode,
  isGeneratedAsset,
  isInstalledCode,
  listLastingVolumes,
  placeBesideCode,
  placeInImage,
  suggestKeptPaths,
  widenToPlaces,
} from './data/written-files.ts'
export {
  beginDeployment,
  type DeploymentCall,
  type DeploymentQueue,
  endDeployment,
  listAhead,
  OPEN_DEPLOYMENTS_MAX,
  type QueueRefusal,
  RENEW_MS,
  renewDeployment,
  withoutForgotten,
  writeDeployment,
  writeRollback,
} from './deployments/deployment-queue.ts'
export {
  decideStep,
  explainStep,
  putStepFirst,
  type StepDecision,
  type StepObstacle,
} from './release-step/decide-step.ts'
export {
  embedReleaseLine,
  listStepKeys,
  mayHaveRunUnrecorded,
  RELEASE_LINE_MARK,
  type ReleaseStep,
  releaseStepOf,
} from './release-step/release-step.ts'
export {
  bindToDirectories,
  dismissSuccesses,
  identifyDirectory,
  viewFromDirectory,
} from './release-step/step-directory.ts'
export {
  addStepRun,
  adoptStepRun,
  changeStepRun,
  findStepFiles,
  findStepRun,
  findStepSuccess,
  findUnfinishedRun,
  recoverStepRuns,
  repeatStep,
  restoreStepRecord,
  retryStep,
  STEP_RUNS_MAX,
  type StepRecord,
} from './release-step/step-record.ts'
export {
  changeSecrets,
  isReservedSecretName,
  SECRETS_PER_TOKEN_MAX,
  type SecretsChange,
  type SecretsChanged,
} from './secrets/change-secrets.ts'
export { describeUnreadable, openSecrets, renewSecrets } from './secrets/sealed-secrets.ts'
export { addSecretsId, secretsIdOf } from './secrets/token-with-secrets.ts'
export {
  APPROVAL_FILE,
  demandProof,
  isObjectTask,
  nameObjectTask,
  nameProofPod,
  PROOF_LABEL,
  TASK_KEY,
  TASK_KEY_HEADER,
} from './tasks/object-run.ts'
export { planRun, type RunPlan, refuseRun, warnOfRun } from './tasks/plan-run.ts'
export { isTaskOver, reportTaskState, TASK_ENDS, TASK_ID, TASK_MS_MAX, TASK_WAIT_MS_MAX } from './tasks/task-rules.ts'
