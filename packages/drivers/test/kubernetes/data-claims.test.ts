import { randomUUID } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { decideDataClaim } from '@waiter/applications'
import type { VolumeRecords } from '@waiter/schedulers'
import {
  type DataRecord,
  dataKeyOf,
  nameVolumeClaim,
  type ServiceDefinition,
  type ServiceDescription,
  type TokenRecord,
} from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { ApiError } from '../../src/kubernetes/api/api-error.ts'
import type { KubernetesOptions } from '../../src/kubernetes/open-kubernetes.ts'
import { explainSingleWait } from '../../src/kubernetes/state/single-wait.ts'
import { toStartError } from '../../src/kubernetes/state/trouble.ts'
import { DataClaims, type DataClaimsOptions } from '../../src/kubernetes/write/data-claims.ts'
import { createTaskOptions } from '../support/pod-tasks.ts'
import { createWorld, PODS, web, webOf } from './world.ts'

const claimsIn = (namespace: string): string => `/api/v1/namespaces/${namespace}/persistentvolumeclaims`
const CLAIMS = claimsIn('default')
const SHOP = { token: 'shop', owner: 'alice' }
const NAME = nameVolumeClaim(SHOP)

function shop(version: string, changes: ServiceDescription = {}, { token, owner } = SHOP): ServiceDefinition {
  const env = { WAITER_CONFIG_TOKEN: token, WAITER_PRIVATE_OWNER: owner, DB: '$WAITER_DATA/db' }
  const keys = { 'data-directory': true, 'single-instance': true, 'max-instances': 1 }
  return webOf(owner, { version, env, ...keys, ...changes })
}

/** The records of a store in which every claim's token is live. */
function createRecords(): VolumeRecords {
  const stored = new Map<string, DataRecord>()
  const listeners = new Set<() => void>()
  const records: VolumeRecords = {
    fence: { term: 1 },
    all: () => [...stored.values()],
    find: identity => stored.get(dataKeyOf(identity)),
    read: async identity => stored.get(dataKeyOf(identity)),
    onChange: listener => listeners.add(listener) && (() => listeners.delete(listener)),
    update: async (identity, change) => {
      const next = change(stored.get(dataKeyOf(identity)))
      if (next === undefined) stored.delete(dataKeyOf(identity))
      else stored.set(dataKeyOf(identity), next)
      for (const listener of listeners) listener()
      return next
    },
    claim: async (claim, chooseHost) => {
      const token = { owner: claim.owner, 'data-directory': true } as TokenRecord
      const record = records.find(claim)
      const decision = decideDataClaim({ claim, record, token, countDirectories: () => 0, chooseHost })
      if (decision.kind !== 'plan') return decision.kind === 'refused' ? decision.problem : undefined
      await records.update(claim, () => ({
        ...claim,
        state: 'planned',
        host: decision.host,
        name: 'n',
        'created-at': 0,
      }))
      return undefined
    },
  }
  return records
}

async function begin(t: Test, options: Partial<KubernetesOptions> = {}) {
  const world = await createWorld(t)
  const lead = async (changes: Partial<KubernetesOptions> = {}) => {
    const records = createRecords()
    const data = { records, size: '2Gi', storageClass: 'fast' }
    return { records, ...(await world.lead({ data, times: { upkeepMs: 20 }, ...options, ...changes })) }
  }
  const uids = async (path = CLAIMS): Promise<string[]> =>
    (await world.admin.call('GET', path)).body.items.map((claim: { metadata: { uid: string } }) => claim.metadata.uid)
  return { ...world, ...(await lead()), lead, uids }
}

t.test('all versions get one claim, and another owner of the name gets another', async t => {
  const { cluster, admin, start, scheduler, fence, uids } = await begin(t)
  await start(shop('1', { keep: ['/var/lib/'] }), 1)
  const { metadata, spec } = (await admin.call('GET', `${CLAIMS}/${NAME}`)).body
  const resources = { requests: { storage: '2Gi' } }
  t.strictSame(spec, { accessModes: ['ReadWriteOncePod'], storageClassName: 'fast', resources })
  t.equal(metadata.ownerReferences, undefined, 'Kubernetes never collects it')
  const [pod] = cluster.pods()
  t.strictSame(pod?.spec.containers[0]?.volumeMounts, [
    { name: 'waiter-data', mountPath: '/waiter/data', subPath: 'files' },
    { name: 'waiter-data', mountPath: '/var/lib', subPath: 'paths/%var%lib' },
  ])
  const env = Object.fromEntries(pod?.spec.containers[0]?.env?.map(({ name, value }) => [name, value]) ?? [])
  t.has(env, { WAITER_DATA: '/waiter/data', DB: '/waiter/data/db' })

  await scheduler.delete(shop('1', { keep: ['/var/lib/'] }).id, fence)
  await start(shop('2'), 1)
  t.strictSame(await uids(), [metadata.uid])
  await start(shop('1', {}, { ...SHOP, owner: 'bob' }), 1)
  t.equal((await uids()).length, 2)
})

t.test('no other user, namespace, Waiter or pod template gets the claim', async t => {
  const access = [{ users: ['*'], namespaces: ['default', 'team'], 'volume-claims': ['*'] }]
  const { cluster, scheduler, fence, lead, uids } = await begin(t, { access })
  cluster.createNamespace('team')
  await scheduler.create(shop('1'), 0, fence)
  const asEve = shop('2', { 'run-as-user': 'eve' })
  const otherUser = { code: 'WTR_DATA_UNAVAILABLE', message: /belongs to the run-as-user alice, not to eve/ }
  await t.rejects(scheduler.create(asEve, 1, fence), otherUser)
  await t.rejects(scheduler.create(shop('3', { namespace: 'team' }), 1, fence), { message: /--node kubernetes\/team/ })
  t.strictSame(await uids(claimsIn('team')), [])
  const volumes = [{ name: 'stolen', persistentVolumeClaim: { claimName: NAME } }]
  const thief = web('thief', { 'pod-template': { spec: { volumes } } })
  await t.rejects(scheduler.create(thief, 1, fence), { message: /holds the data of a token/ })

  const reinstalled = await lead()
  await t.rejects(reinstalled.scheduler.create(asEve, 1, reinstalled.fence), otherUser, 'after the loss of the store')
  await reinstalled.scheduler.create(shop('4'), 0, reinstalled.fence)
  t.equal((await uids()).length, 1, 'its own user gets it back')
  const other = await lead({ clusterName: 'other' })
  await t.rejects(other.scheduler.create(shop('5'), 1, other.fence), { message: /another cluster-config.name/ })
})

t.test('a lost claim is not replaced by an empty one until the directory is removed', async t => {
  const { admin, start, scheduler, view, fence, records, uids } = await begin(t)
  const { id } = shop('1')
  await scheduler.create(shop('1'), 0, fence)
  await admin.call('DELETE', `${CLAIMS}/${NAME}`)
  await t.rejects(start(shop('2'), 1), { message: /is missing.*Restore the claim/ })
  await scheduler.scale(id, 1, fence)
  const error = await view.until('an error', () => view.services.get(id)?.startError ?? undefined)
  t.match(error, { code: 'data-unavailable', message: /is missing/ })
  t.strictSame(await uids(), [])

  await records.update(SHOP, record => record && { ...record, state: 'removing' })
  await view.untilHealthy(id, 1)
  t.equal(records.find({ ...SHOP, user: 'alice' })?.state, 'created')
})

t.test('the removal of a directory in use stops its pod, and the next one gets a new claim', async t => {
  const { start, view, records, uids } = await begin(t)
  const [first] = await start(shop('1'), 1)
  const [before] = await uids()
  await records.update(SHOP, record => record && { ...record, state: 'removing' })
  await view.untilEnded(shop('1').id, first?.instanceId ?? '')
  await view.untilHealthy(shop('1').id, 1)
  t.strictSame(
    (await uids()).map(uid => uid === before),
    [false],
  )
})

t.test('a removal from a snapshot spares a later claim, and a new removal deletes it', async t => {
  const { scheduler, fence, records, uids } = await begin(t)
  await records.update(SHOP, () => ({
    ...SHOP,
    user: 'alice',
    state: 'planned',
    host: 'kubernetes/default',
    name: 'n',
    'created-at': 5_000,
  }))
  await scheduler.create(shop('1'), 0, fence)
  const restored = { ...records.all()[0]!, state: 'removing', 'created-at': 1_000 } as const
  for (const [time, claims] of [
    [{}, 1],
    [{ 'removed-at': 2_000 }, 1],
    [{ 'removed-at': 6_000 }, 0],
  ] as const) {
    await records.update(SHOP, () => ({ ...restored, ...time }))
    await eventually(() => records.all().every(({ state }) => state !== 'removing') || undefined, 'the removal')
    t.equal((await uids()).length, claims)
  }
})

t.test('a refused removal keeps its record and says why, and ends when the rights are back', async t => {
  const { cluster, lead, uids } = await begin(t)
  let refused = ''
  const kubeconfig = `${cluster.kubeconfigPath}-limited`
  const token = cluster.addUser('waiter', ({ verb, name }) => verb !== refused || name !== NAME)
  writeFileSync(kubeconfig, cluster.kubeconfig(token))
  const { scheduler, fence, records } = await lead({ kubeconfig, times: { upkeepMs: 20, claimRetryMs: 20 } })
  await scheduler.create(shop('1'), 0, fence)
  const untilForgettable = (wanted: boolean) =>
    eventually(() => records.all()[0]?.refusal?.isForgettable === wanted || undefined, 'the refusal')
  refused = 'get'
  await records.update(SHOP, record => record && { ...record, state: 'removing' })
  await untilForgettable(true)
  await t.rejects(scheduler.create(shop('2'), 1, fence), {
    code: 'WTR_DATA_UNAVAILABLE',
    message: /cannot be removed.*403/,
  })
  refused = 'delete'
  await untilForgettable(false)
  refused = ''
  await eventually(() => records.all().length === 0 || undefined, 'the removal')
  t.strictSame(await uids(), [])
})

t.test('the claim of an object has no record, so its team starts afresh by deleting it', async t => {
  const object = { token: 'shop.team', owner: 'namespace team' }
  const definition = shop('1', { namespace: 'team' }, object)
  const { cluster, admin, scheduler, view, fence, records, uids } = await begin(t, { objectNamespaces: ['team'] })
  cluster.createNamespace('team')
  await scheduler.create(definition, 0, fence)
  const path = `${claimsIn('team')}/${nameVolumeClaim(object)}`
  t.equal((await admin.call('GET', path)).body.metadata.labels['waiter/object'], 'shop')
  await admin.call('DELETE', path)
  await scheduler.scale(definition.id, 1, fence)
  await view.untilHealthy(definition.id, 1)
  t.strictSame([(await uids(claimsIn('team'))).length, records.all()], [1, []])
})

t.test('only the release step creates the claim of an object that has one', async t => {
  const object = { token: 'shop.team', owner: 'namespace team' }
  const definition = shop('1', { namespace: 'team', 'release-cmd': 'migrate' }, object)
  const { cluster, scheduler, view, fence, uids } = await begin(t, {
    ...createTaskOptions('web'),
    objectNamespaces: ['team'],
  })
  cluster.createNamespace('team')
  await scheduler.create(definition, 1, fence)
  await view.until('the report', () => view.services.get(definition.id)?.startTrouble?.cause === 'release-step')
  const [command, step] = [
    { id: randomUUID(), place: '' },
    { id: randomUUID(), place: '' },
  ]
  const order = { definition, command: 'migrate', timeMsMax: 1_000 }
  await scheduler.tasks!.start(command, { ...order, client: { user: 'alice' } })
  t.match(await scheduler.tasks!.read(command, { from: 0, waitMs: 0 }), { state: { message: /only its release step/ } })
  t.strictSame(await uids(claimsIn('team')), [])
  await scheduler.tasks!.start(step, order)
  t.equal((await uids(claimsIn('team'))).length, 1)
})

t.test("an object's claim counts as missing from the start of its deletion, but not after a 403", async t => {
  const ofObject = shop('1', { namespace: 'team' }, { token: 'shop.team', owner: 'namespace team' })
  const parts = {
    data: { records: createRecords() },
    policy: { get: () => ({}) },
    signal: new AbortController().signal,
  }
  const isMissing = (get: () => Promise<object>, definition = ofObject) =>
    new DataClaims({ ...parts, api: { get } } as unknown as DataClaimsOptions).isMissing(definition)
  const refuse = (httpStatus: number, reason: string) => () =>
    Promise.reject(new ApiError(reason, { httpStatus, reason }))
  t.equal(await isMissing(async () => ({ metadata: {} })), false)
  t.equal(await isMissing(async () => ({ metadata: { deletionTimestamp: '2026-01-01T00:00:00Z' } })), true)
  t.equal(await isMissing(refuse(404, 'NotFound')), true)
  t.equal(await isMissing(refuse(404, 'NotFound'), shop('1')), false, 'the claim of a token has a record')
  await t.rejects(isMissing(refuse(403, 'Forbidden')), { httpStatus: 403 })
})

t.test('a leader without a store adopts the claims of its tokens, and deletes none', async t => {
  const { admin, scheduler, fence, lead, uids } = await begin(t)
  const createAsRelease040 = (
    token: string,
    owner: string,
    cluster = 'waiter',
    name = nameVolumeClaim({ token, owner }),
  ) => {
    const annotations = { 'waiter/token': token, 'waiter/owner': owner, 'waiter/run-as-user': owner }
    return admin.call('POST', CLAIMS, {
      metadata: { name, labels: { 'waiter/cluster': cluster }, annotations },
      spec: {},
    })
  }
  await createAsRelease040('old', 'bob')
  await createAsRelease040('foreign', 'bob', 'other')
  await createAsRelease040('copied', 'bob', 'waiter', 'copy')
  await createAsRelease040('object.default', 'namespace default')
  await scheduler.create(shop('1'), 0, fence)
  const next = await lead()
  t.has(await eventually(() => next.records.read(SHOP), 'the adoption'), {
    host: 'kubernetes/default',
    'created-at': 0,
  })
  t.strictSame(
    next.records.all().map(({ token, state }) => `${token} ${state}`),
    ['old planned', 'shop planned'],
  )
  await next.scheduler.create(shop('2'), 0, next.fence)
  t.has(await next.records.read(SHOP), { state: 'created', 'created-at': 0 })
  t.equal((await uids()).length, 5)
  await next.records.update({ token: 'old', owner: 'bob' }, record => record && { ...record, state: 'removing' })
  await eventually(() => next.records.all().length === 1 || undefined, 'the removal')
  t.equal((await uids()).length, 4)
})

t.test('a removal in a closed namespace ends if that is known to be gone, or the token starts elsewhere', async t => {
  const { cluster, lead } = await begin(t)
  const kubeconfig = `${cluster.kubeconfigPath}-limited`
  writeFileSync(
    kubeconfig,
    cluster.kubeconfig(cluster.addUser('waiter', ({ namespace }) => !namespace?.startsWith('x-'))),
  )
  cluster.createNamespace('x-closed')
  const times = { upkeepMs: 20, claimRetryMs: 20 }
  const { scheduler, fence, records } = await lead({ kubeconfig, times, namespaceSelector: 'a=b' })
  const removing = { ...SHOP, user: 'alice', state: 'removing', name: 'n', 'created-at': 0 } as const
  await records.update(SHOP, () => ({ ...removing, host: 'kubernetes/x-gone' }))
  await eventually(() => records.all().length === 0 || undefined, 'the removal')
  await records.update(SHOP, () => ({ ...removing, host: 'kubernetes/x-closed' }))
  await eventually(() => records.all()[0]?.refusal?.isForgettable || undefined, 'the refusal')
  await scheduler.create(shop('1'), 0, fence)
  t.has(await records.read(SHOP), { state: 'created', host: 'kubernetes/default' })
})

t.test('a single instance waits for another pod without an error, and excludes it on every node', async t => {
  const { cluster, admin, start, scheduler, view, fence } = await begin(t)
  const own = { labelSelector: { matchLabels: { app: 'db' } }, topologyKey: 'kubernetes.io/hostname' }
  const affinity = { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [own] } }
  const first = shop('1', { 'pod-template': { spec: { affinity } } })
  await start(first, 1)
  const matchLabels = { 'waiter/cluster': 'waiter', 'waiter/single-instance': 'shop' }
  const [{ metadata, spec }] = (await admin.call('GET', PODS)).body.items
  t.has(metadata.labels, matchLabels)
  t.strictSame(spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution, [
    own,
    { labelSelector: { matchLabels }, topologyKey: 'kubernetes.io/os' },
  ])
  const { id } = shop('2')
  await scheduler.create(shop('2'), 1, fence)
  await view.until('the wait', () => view.services.get(id)?.startTrouble?.cause === 'single-instance')
  t.equal(view.services.get(id)?.startError, null)
  const message = `The pod ${metadata.name} of an earlier instance must end first.`
  t.strictSame(view.services.get(id)?.startTrouble, { cause: 'single-instance', message })
  await scheduler.delete(first.id, fence)
  await view.untilHealthy(id, 1)
  await eventually(() => cluster.pods().length === 1 || undefined, 'one pod')
})

t.test('a claim without a volume becomes an error after a minute', async t => {
  const message = 'Unschedulable: 0/2 nodes are available: pod has unbound immediate PersistentVolumeClaims.'
  const trouble = { code: 'unschedulable', reason: 'Unschedulable', message } as const
  const input = {
    definition: shop('1'),
    namespace: 'team',
    trouble,
    claimProblem: undefined,
    findOtherPod: () => undefined,
  }
  t.equal(explainSingleWait({ ...input, waitedMs: 59_999 })?.startError, null)
  t.match(explainSingleWait({ ...input, waitedMs: 60_000 })?.startError?.advice, `-n team describe pvc ${NAME}`)
  t.equal(explainSingleWait({ ...input, definition: web('plain'), waitedMs: 0 }), undefined)
  const definition = shop('1', { 'pod-template': { spec: { affinity: { podAntiAffinity: {} } } } })
  const excluded = { ...trouble, message: "2 node(s) didn't match pod anti-affinity rules" }
  t.equal(explainSingleWait({ ...input, trouble: excluded, waitedMs: 0 })?.startError, null)
  t.equal(explainSingleWait({ ...input, definition, trouble: excluded, waitedMs: 0 }), undefined, 'an own rule')
  const findOtherPod = () => ({ name: 'old', kind: 'instance', isNodeLost: true }) as const
  t.match(
    explainSingleWait({ ...input, findOtherPod, trouble: excluded, waitedMs: 0 })?.startTrouble.advice,
    '--force old',
  )
})

t.test('an update that lacks its volume, quota or GPU names the key that stops first', async t => {
  for (const [code, message] of [
    ['unschedulable', 'PersistentVolumeClaim with ReadWriteOncePod access mode already in-use by another pod'],
    ['unschedulable', '1 Insufficient nvidia.com/gpu'],
    ['quota-exceeded', 'exceeded quota: team, requested: pods=1'],
  ] as const)
    t.match(toStartError({ code, message })?.advice, /set single-instance: true/)
})
