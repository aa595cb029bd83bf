import { existsSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { STOP_GRACE_MS_MIN } from '@waiter/schedulers'
import { Cgroup } from './cgroup.ts'
import { removeWhenEmpty } from './cgroups.ts'
import type { Instance, InstanceContext } from './instance.ts'
import { type ProcessTree, processKey } from './process-tree.ts'
import { ProcessWorkload } from './process-workload.ts'
import type { StoredInstance } from './state-files.ts'
import { stopTree } from './stop-tree.ts'

/** The timeout for stopping orphans, including SIGKILL. After it, startup continues anyway. */
const ORPHANS_MS_MAX = 5000
const CGROUPS_PER_TURN = 1000

/**
 * Kills the orphans of an earlier Waiter and removes their cgroups. Orphans are leftover processes of ended instances,
 * and any other process whose environment or cgroup marks it as ours but that no adopted instance owns.
 */
export async function endOrphans(
  context: InstanceContext,
  adopted: readonly Instance[],
  others: readonly StoredInstance[],
): Promise<void> {
  const cgroups = await findCgroups(context, adopted, others)
  const snapshot = await context.members.scan()
  // The instances of a scheduler that has taken over meanwhile would look like orphans.
  if (context.isClosed()) return
  const kept = adopted.flatMap(({ workload }) => (workload instanceof ProcessWorkload ? [workload.tree] : []))
  const lost = others.filter(stored => !stored.hasEnded && stored.bootId === context.bootId).map(describeTree(context))
  const members = context.members.sort(snapshot, [...kept, ...lost])
  const owned = new Set(kept.flatMap(tree => (members.get(tree) ?? []).map(processKey)))
  const accounted = new Set(kept.map(({ sandbox }) => sandbox))
  const trees = new Map<string, ProcessTree>()
  for (const tree of lost) if ((members.get(tree) ?? []).length > 0) trees.set(tree.sandbox, tree)
  for (const entry of snapshot.values()) {
    const { sandbox } = entry
    if (sandbox === null || context.files.sandboxes.of(sandbox) === null) continue
    if (accounted.has(sandbox) || trees.has(sandbox) || owned.has(processKey(entry))) continue
    if (!entry.isZombie && entry.pid !== process.pid) trees.set(sandbox, describeStrays(sandbox))
  }
  for (const cgroup of cgroups) {
    if (cgroup.listPids().length > 0) trees.set(cgroup.path, { ...describeStrays(cgroup.path), cgroup })
  }
  if (trees.size > 0) await endTrees(context, [...trees.values()])
  await Promise.all(cgroups.map(cgroup => removeWhenEmpty(cgroup, context.log)))
}

/** Ends the processes of a launch that did not become an instance, and removes its cgroup. */
export async function endLaunch(context: InstanceContext, tree: ProcessTree): Promise<void> {
  if ((await context.members.of(tree)).length > 0) await endTrees(context, [tree])
  if (tree.cgroup != null) await removeWhenEmpty(tree.cgroup, context.log)
}

function describeTree(context: InstanceContext): (stored: StoredInstance) => ProcessTree {
  return ({ pid, startTicks, record }) => {
    const sandbox = context.files.sandboxes.find(record.serviceId, record.instanceId)
    return { pid, startTicks, sandbox, known: new Set() }
  }
}

/**
 * Builds a process tree for leftover processes that have no state file. Their pid and start time are unknown, so they
 * are identified only by the instance's working directory.
 */
function describeStrays(sandbox: string): ProcessTree {
  return { pid: null, startTicks: null, sandbox, known: new Set() }
}

/** Finds the cgroups that belong to no adopted instance, wherever this or an earlier Waiter created them. */
async function findCgroups(
  context: InstanceContext,
  adopted: readonly Instance[],
  others: readonly StoredInstance[],
): Promise<readonly Cgroup[]> {
  const paths = new Set(context.cgroups?.list())
  for (const [count, { cgroup }] of others.entries()) {
    if (count > 0 && count % CGROUPS_PER_TURN === 0) await nextTurn()
    if (cgroup !== undefined && existsSync(cgroup)) paths.add(cgroup)
  }
  for (const { workload } of adopted) paths.delete(workload.stored.cgroup ?? '')
  return [...paths].flatMap(path => Cgroup.find(path) ?? [])
}

async function endTrees(context: InstanceContext, trees: readonly ProcessTree[]): Promise<void> {
  const { members, clock, log } = context
  const places = trees.map(({ sandbox }) => sandbox)
  log.warn({ places }, 'killing orphaned processes that belong to no running instance')
  const giveUpAtMs = performance.now() + ORPHANS_MS_MAX
  const deps = { findMembers: members.of, clock, log, isClosed: () => performance.now() > giveUpAtMs }
  const results = await Promise.all(trees.map(tree => stopTree(tree, STOP_GRACE_MS_MIN, deps)))
  if (results.includes(false)) log.error({}, 'some orphaned processes survived SIGKILL')
}
