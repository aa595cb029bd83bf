export { COMMIT_ID, type GitCommit, SUBJECT_CHARS_MAX, shortCommitId } from './deploy-commit.ts'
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
} from './deployment-queue.ts'
