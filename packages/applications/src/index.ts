/** The rules for what `waiter deploy` adds: builds, data, deployments, release steps, secrets and tasks. */
export { type Dockerfile, DOCKERFILE_CHARS_MAX, readDockerfile } from './builds/dockerfile/read.ts'
export { checkDockerfile, describeDockerfileProblem, renderDockerfile } from './builds/dockerfile/render.ts'
export type { BaseImage } from './builds/dockerfile/scope.ts'
export { type BuildContext, planBuild, planDockerfileBuild, planPull } from './builds/plan-build.ts'
export { chooseCopy, type Copy } from './data/choose-copy.ts'
export { decideDataClaim, usesDataOf } from './data/decide-data-claim.ts'
export {
  isGeneratedAsset,
  listLastingVolumes,
  placeBesideCode,
  placeInImage,
} from './data/written-files.ts'
export {
  beginDeployment,
  codeOf,
  type DeploymentCall,
  type DeploymentQueue,
  endDeployment,
  explainOvertaken,
  findForeignWrite,
  listAhead,
  OPEN_DEPLOYMENTS_MAX,
  type QueueRefusal,
  RENEW_MS,
  renewDeployment,
  withoutForgotten,
  writeDeployment,
  writeRollback,
} from './deployments/deployment-queue.ts'
export { decideStep, explainStep, type StepDecision, type StepObstacle } from './release-step/decide-step.ts'
export {
  changeSecrets,
  isReservedSecretName,
  SECRETS_PER_TOKEN_MAX,
  type SecretsChange,
  type SecretsChanged,
} from './secrets/change-secrets.ts'
export { planRun, refuseRun, type RunPlan } from './tasks/plan-run.ts'
