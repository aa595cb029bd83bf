/**
 * `npm run bench -- hosts`: three hosts (network namespaces; needs root and iproute2) become one cluster. Leading hosts are cut off and
 * healed, killed, hang, lose power and move. How long can tokens not be written, and how soon is a host connected that is back? With
 * `--traffic`, hosts fall silent under traffic instead. The last line is JSON.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { eventually } from '../../packages/testkit/src/index.ts'
import { Cluster } from './cluster.ts'
import { createHosts } from './namespaces.ts'
import { measureTraffic } from './traffic.ts'

const HOSTS = [0, 1, 2]
const RUN_MS_MAX = 480_000
/**
 * Longer than any limit on silence: a client that connects now finds a kernel that answers, and a process that does
 * not.
 */
const HANG_MS = 20_000
/** Linux tries to connect at ever longer intervals: at the end of this time, the last attempt was long ago. */
const OFF_MS = 30_000

const { values: options } = parseArgs({ options: { traffic: { type: 'boolean' }, json: { type: 'boolean' } } })
const directory = mkdtempSync(join(tmpdir(), 'waiter-bench-hosts-'))
const hosts = createHosts(HOSTS.length)
const cluster = new Cluster(hosts, directory)
const deadline = setTimeout(() => process.exit(1), RUN_MS_MAX)
process.on('exit', () => {
  cluster.killAll()
  hosts.remove()
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 })
})

const joinedMs = await join3()
const figures = options.traffic ? await silenceHosts() : await failLeaders()
await cluster.stop()
clearTimeout(deadline)
console.log(JSON.stringify({ hosts: HOSTS.length, joinedMs, ...figures }))

async function failLeaders(): Promise<object> {
  const cut = await cutOff()
  const writableAfterKillMs = await killLeader()
  const sameAddress = await losePower(false)
  const otherAddress = await losePower(true)
  return { ...cut, writableAfterKillMs, reconnectedMs: { sameAddress, otherAddress } }
}

/** A follower's host and the leader's drop all packets in turn, and then hang. The exit code is 1 if a late request fails. */
async function silenceHosts(): Promise<object> {
  const figures: Record<string, unknown> = {}
  for (const name of ['cut-follower', 'cut-leader', 'hung-follower', 'hung-leader']) {
    await untilLeads(0)
    const host = name.endsWith('leader') ? 0 : 1
    const isCut = name.startsWith('cut')
    const traffic = await measureTraffic(cluster, {
      name,
      address: hosts.address(host),
      others: HOSTS.filter(other => other !== host),
      begin: () => (isCut ? hosts.dropPackets(host) : hosts.signalAll(host, 'SIGSTOP')),
      end: () => (isCut ? hosts.passPackets() : hosts.signalAll(host, 'SIGCONT')),
    })
    console.error(name, JSON.stringify(traffic))
    if (traffic.late.failed > 0) process.exitCode = 1
    figures[name] = traffic
  }
  return figures
}

async function join3(): Promise<number[]> {
  await cluster.start(0)
  const joinedMs: number[] = []
  for (const host of [1, 2]) joinedMs.push(await timed(() => cluster.start(host, 0)))
  await cluster.untilVoters(0, HOSTS.length)
  await cluster.write(0, 'first')
  return joinedMs
}

/** The leader's host is cut off from the others, and healed. */
async function cutOff(): Promise<Record<string, unknown>> {
  const leader = await cluster.leader(0)
  const witness = otherThan(leader)
  hosts.cut(leader)
  const writableAfterCutMs = await timed(() => cluster.untilWritten(witness, 'while-cut'))
  const refused = await cluster.writeOnce(leader, 'refused')
  const read = await cluster.read(leader, '/token?token=first')
  hosts.heal(leader)
  const caughtUpAfterHealMs = await timed(() => cluster.untilKnown(leader, 'while-cut'))
  await cluster.write(leader, 'after-heal')
  const writeCode = JSON.parse(refused.text)['waiter-error']?.details?.code
  return {
    writableAfterCutMs,
    caughtUpAfterHealMs,
    cutOff: { write: refused.status, writeCode, read: read.status },
  }
}

/** The leader's host dies, and comes back. */
async function killLeader(): Promise<number> {
  const leader = await cluster.leader(0)
  const witness = otherThan(leader)
  await cluster.kill(leader)
  const writableMs = await timed(() => cluster.untilWritten(witness, 'while-dead'))
  await cluster.start(leader)
  await cluster.untilKnown(leader, 'while-dead')
  await cluster.untilVoters(witness, HOSTS.length)
  return writableMs
}

/** The leader's host hangs, loses power, and comes back. @returns the time from its first answer until the others work with it */
async function losePower(moves: boolean): Promise<number> {
  const leader = await cluster.leader(0)
  cluster.signal(leader, 'SIGSTOP')
  await pause(HANG_MS)
  hosts.pullOut(leader)
  await cluster.kill(leader)
  await pause(OFF_MS)
  hosts.plugIn(leader, moves)
  await cluster.start(leader)
  const reconnectedMs = await timed(() => untilLeads(leader))
  for (const host of HOSTS) await cluster.write(host, `${moves ? 'moved' : 'returned'}-${host}`)
  return reconnectedMs
}

/** Until a host leads, and is connected with all routers and schedulers of the others. */
async function untilLeads(host: number): Promise<void> {
  await eventually(async () => {
    const { leader, members, routers, hosts: known } = JSON.parse((await cluster.read(host, '/cluster/members')).text)
    const { node } = members.find((member: { node: string }) => member.node.startsWith(`h${host}-`))
    if (leader !== node) {
      await cluster.read(host, `/cluster/transfer-leader?node=${node}`, 'POST')
      return undefined
    }
    const isUp = (other: { contact: string }): boolean => other.contact === 'up'
    return (routers.length === HOSTS.length && known.filter(isUp).length === HOSTS.length) || undefined
  }, `host ${host} to lead all others`)
}

function otherThan(host: number): number {
  return HOSTS.find(other => other !== host) ?? 0
}

async function timed(work: () => Promise<void>): Promise<number> {
  const beganMs = performance.now()
  await work()
  return Math.round(performance.now() - beganMs)
}
