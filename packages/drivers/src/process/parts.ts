/** The parts of the process driver with which `hosting` runs commands as other users, and handles their files. */

export { openRelay, type RelayPlan } from '../links/host-relay.ts'
export { parseJson } from '../parse-json.ts'
export type { UserIdentity } from './accounts.ts'
export { assertRunnable } from './assert-runnable.ts'
export { dropRights, UNVEIL } from './become-user.ts'
export { Cgroup, moveToCgroup } from './cgroup.ts'
export { type CgroupPlace, findCgroupPlace, readCgroupFacts } from './cgroup-place.ts'
export { Cgroups, openSharedCgroups } from './cgroups.ts'
export { endTree } from './clean-up.ts'
export { removeProvided } from './cpu/service-cgroups.ts'
export { DiskGuard, DiskShortage } from './disk-guard.ts'
export { DOT_ADVICE, DotlessFolder, hasDot } from './dotless/dotless-folder.ts'
export { type PrivateMount, withMount } from './dotless/private-mount.ts'
export {
  describeFile,
  isOwnFile,
  type ListedFile,
  type ListOptions,
  listFiles,
  mayHaveFile,
  searchFiles,
} from './ended/list-files.ts'
export { measureTrees } from './ended/measure-trees.ts'
export { OUTPUT_FILES } from './ended/sandbox-content.ts'
export { hashFile, isDatabase, openDirectory, pathOf, type WalkedEntry, walkTree } from './ended/walk-tree.ts'
export type { InstanceObserver, KnownInstance, ObservedInstance } from './instance-observer.ts'
export { Lanes } from './lanes.ts'
export { findShell } from './machine-needs.ts'
export { Members } from './members.ts'
export { MemoryUse } from './memory-use.ts'
export { placeCommand } from './place-command.ts'
export { ProcessScheduler } from './process-scheduler.ts'
export { isAlive, readBootId, readStat } from './process-table.ts'
export type { ProcessTree } from './process-tree.ts'
export { removeTree, removeTreeNow, removeUsersDirectory } from './remove-tree.ts'
export type { FindIdentity } from './run-as-user.ts'
export { findBarrier } from './sandboxes.ts'
export { OUTPUT_NAMES } from './spawn/spawn-shell.ts'
export { type PendingStart, runStartSteps, type StartAdditions, type StartStep } from './start-steps.ts'
export { selectStarterEnvironment } from './starter-environment.ts'
export { makePassable, readChangeMs, START_FILE, STATE_FILE, type StoredInstance } from './state-files.ts'
