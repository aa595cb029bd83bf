// Runs only inside the test cluster; README.md has the method.
import { setTimeout as sleep } from 'node:timers/promises'
import { eventually, request } from '@waiter/testkit'
import { get, IMAGES, kubectl } from '../../test/cluster/fixture.ts'
import { listPods } from '../../test/cluster/installation.ts'
import { BACKEND } from '../../test/cluster/traffic.ts'
import type { Release } from '../../test/support/released.ts'
import { containersOf, pssMibOf } from '../knative/processes.ts'
import { hostOfObject, type Installation, installAll } from '../load/own-installation.ts'

const OBJECTS = 5
/** Each version of each object gets this many requests, one after the other. */
const REQUESTS = 500
const READINGS = { count: 4, apartSeconds: 30 }
const WAIT = { everyMs: 2_000, timeoutMs: 120_000 }
const SERVER = { image: IMAGES.shell, cmd: 'exec node -e "$BACKEND"', env: { BACKEND } }

interface Row {
  readonly release: string
  readonly idleSeconds: number
  readonly pods: number
  readonly pssMib: number
  readonly anonymousMib: number
}

/** Returns a row for each release at each reading, the latest last. */
export async function measureAfterUse(releases: readonly (Release | 'dev')[], values: object): Promise<Row[]> {
  await using stack = new AsyncDisposableStack()
  const installations = (await installAll(releases, values)).map(one => stack.use(one))
  console.error('Using the installations.')
  await Promise.all(installations.map(use))
  console.error('Leaving them idle.')
  const rows: Row[] = []
  for (let reading = 1; reading <= READINGS.count; reading++) {
    await sleep(READINGS.apartSeconds * 1_000)
    for (const [index, { namespace }] of installations.entries())
      rows.push({ release: releases[index]!, idleSeconds: reading * READINGS.apartSeconds, ...(await read(namespace)) })
  }
  return rows
}

async function read(namespace: string): Promise<Omit<Row, 'release' | 'idleSeconds'>> {
  const { items } = await get('pods', '-n', namespace, '--field-selector=status.phase=Running')
  const containers = containersOf(items)
  if (containers.some(({ restartCount }) => restartCount))
    throw new Error(`A container in ${namespace} has restarted, so its memory may not be that after use.`)
  const mibOf = (field: 'Pss' | 'Pss_Anon'): number => Math.round(pssMibOf(containers, field))
  return { pods: items.length, pssMib: mibOf('Pss'), anonymousMib: mibOf('Pss_Anon') }
}

async function use(installation: Installation): Promise<void> {
  await Promise.all(Array.from({ length: OBJECTS }, (_, index) => useObject(installation, `shop-${index}`)))
  const isEmpty = async () => (await listPods('-n', installation.team)).length === 0 || undefined
  await eventually(isEmpty, 'the pods of the objects to end', WAIT)
}

async function useObject({ team, routers, createObject }: Installation, name: string): Promise<void> {
  const sendRequests = async (): Promise<void> => {
    for (let sent = 0; sent < REQUESTS; sent++) {
      const [router, headers] = [routers[sent % routers.length]!, { host: hostOfObject(name) }]
      const { status, text } = await request({ ...router, headers, signal: AbortSignal.timeout(WAIT.timeoutMs) })
      if (status !== 200) throw new Error(`${name} answered ${status}: ${text}`)
    }
  }
  await using _object = await createObject(name, SERVER)
  await sendRequests()
  await kubectl(['patch', '-n', team, `wt/${name}`, '--type=merge', '--patch={"spec": {"version": "2"}}'])
  await kubectl(['wait', '-n', team, `wt/${name}`, '--for=condition=Ready', '--timeout=120s'])
  await sendRequests()
}
