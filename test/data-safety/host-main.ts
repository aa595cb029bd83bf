// Runs the seeds of one group, and prints their results as JSON. `run-seeds.ts` starts it in new namespaces.
import assert from 'node:assert'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { openCommand } from './command.ts'
import { Host, install } from './host.ts'
import { Owner } from './owner.ts'
import { groupOf, planGroup, planSeed, type Strike } from './plan.ts'
import { Site } from './site.ts'

/** A command may rightly wait for room, so the disk is freed after this time at the latest. */
const FULL_MS_MAX = { 'full disk': 6_000, 'nearly full disk': 30_000 }

assert(process.pid === 1, 'Only run-seeds.ts may start this program.')
// The first process of a namespace has no default for signals. Its stdin closes when its parent has died.
process.on('SIGINT', () => process.exit(1)).setMaxListeners(0)
process.stdin.on('end', () => process.exit(1)).resume()

const [checkout, program, directory, ...seeds] = process.argv.slice(2) as [string, string, string, ...string[]]
const plan = planGroup(groupOf(Number(seeds[0])))
const command = install(directory, checkout, program)
const hosts = Array.from({ length: plan.hosts }, (_, index) => new Host(directory, command, plan, index))
const waiter = await openCommand(checkout, program, directory)
const owners = seeds.map(seed => new Owner(new Site(planSeed(Number(seed)), directory, waiter)))
const active = new Set(owners)

/** An error ends only the seed in which it occurs. */
async function forAll(act: (owner: Owner) => Promise<void> | void): Promise<void> {
  const attempt = async (owner: Owner): Promise<void> => {
    try {
      await act(owner)
    } catch (error) {
      owner.site.fault((error as Error).message)
      active.delete(owner)
    }
  }
  await Promise.all(Array.from(active, attempt))
}

async function administer(...words: string[]): Promise<void> {
  const { code, stderr } = await waiter(words)
  if (code !== 0) throw new Error(`waiter ${words.join(' ')} failed: ${stderr}`)
}

async function strike({ event, hosts: chosen, spareBytes }: Strike): Promise<void> {
  const struck = chosen.map(index => hosts[index]!)
  if (event === 'full disk' || event === 'nearly full disk') {
    for (const host of hosts) host.fillDisk(event === 'full disk' ? undefined : spareBytes)
    const steps = forAll(owner => owner.actOn(event))
    await Promise.race([steps, delay(FULL_MS_MAX[event])])
    if (event === 'full disk') await administer('disk', '--free')
    for (const host of hosts) host.freeDisk()
    await steps
  } else if (event === 'new host') {
    const snapshot = join(directory, 'host.snapshot')
    await administer('cluster', 'snapshot', snapshot)
    const backups = await Promise.all(hosts.map(host => host.giveUp()))
    for (const host of hosts) await host.start()
    for (const backup of backups) hosts[0]!.restore(backup)
    await administer('cluster', 'restore', snapshot)
  } else {
    if (event !== 'power loss') await Promise.all(struck.map(host => host.end(event === 'crash' ? 'crash' : 'stop')))
    if (event === 'power loss' || event === 'reboot') await Promise.all(struck.map(host => host.cutPower()))
    for (const host of struck) await host.start()
  }
}

try {
  for (const host of hosts) await host.start()
  await forAll(owner => owner.install())
  for (const [round, next] of [...plan.strikes, undefined].entries()) {
    await forAll(async owner => {
      if (round > 0) await owner.resumeAfter(plan.strikes[round - 1]!.event)
      for (const step of owner.site.plan.rounds[round]!) await owner.take(step)
      await (next === undefined ? owner.finish() : owner.prepareFor(next.event))
    })
    if (next !== undefined && active.size > 0) await strike(next)
  }
} catch (error) {
  for (const { site } of active) site.fault(`The host failed: ${(error as Error).message}`)
}
for (const host of hosts) await host.cutPower()
process.stdout.write(JSON.stringify(owners.map(({ site }) => site.result)), () => process.exit(0))
