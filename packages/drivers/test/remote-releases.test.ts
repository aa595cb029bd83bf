import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { ReleaseRecord } from '@waiter/releases'
import { type PodBuildOrder, RELEASE_IMAGE, type ServiceDescription, SLIM_PYTHON_IMAGE } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { buildCopiesNode, chooseBuildImage } from '../src/kubernetes/spec/choose-image.ts'
import { COPY_NODE_SCRIPT } from '../src/kubernetes/spec/download-script.ts'
import { USE_COPIED_NODE } from '../src/kubernetes/spec/release-fields.ts'
import { createReplicaSetSpec, type ReplicaSetSpecOptions } from '../src/kubernetes/spec/replica-set-spec.ts'
import { readPodTrouble } from '../src/kubernetes/state/trouble.ts'
import { assertLaunchable } from '../src/mesos/tasks/task-info.ts'

const release = `sha256:${'0a'.repeat(32)}`
const signature = '5b'.repeat(32)
const record: ReleaseRecord = { bytes: 1, entries: 1, unpackedBytes: 1, owners: ['alice'], renewedMs: 0, signature }
const releases = { url: 'http://waiter.waiter.svc', platform: 'pods', image: 'node', findRecord: () => record }
const define = (changes: ServiceDescription) =>
  createExampleDefinition('s', 'true', { release, mem: 64, 'run-as-user': 'alice', ...changes })

function render(changes: ServiceDescription = {}, options: Partial<ReplicaSetSpecOptions> = {}) {
  const all = {
    clusterName: 'waiter',
    servicePrefix: '',
    namespace: 'default',
    access: [{ users: ['*'], namespaces: ['team'] }],
    defaultImage: undefined,
    requiresNonRoot: false,
    environmentFor: () => ({}),
    releases,
    ...options,
  }
  return JSON.parse(JSON.stringify(createReplicaSetSpec(define(changes), all)))
}

t.test('the download runs first, is restricted, and is the only part of a pod that has the signature', async t => {
  const template = { spec: { initContainers: [{ name: 'own', image: 'tool' }], securityContext: { runAsUser: 0 } } }
  const set = render({ image: 'distroless', 'pod-template': template })
  const { initContainers, containers, volumes } = set.spec.template.spec
  t.has(initContainers, [{ name: 'waiter-release', image: 'node' }, { name: 'own' }])
  t.strictSame(initContainers[0].securityContext, {
    runAsNonRoot: true,
    runAsUser: 65_532,
    runAsGroup: 65_532,
    allowPrivilegeEscalation: false,
    readOnlyRootFilesystem: true,
    capabilities: { drop: ['ALL'] },
  })
  t.strictSame(initContainers[0].resources, { requests: containers[0].resources.requests, limits: { memory: '128Mi' } })
  t.notMatch(initContainers[0].command.join(), /\$[$(]/, 'Kubernetes would expand these in the script')
  t.has(containers, [{ image: 'distroless', workingDir: '/waiter/release' }])
  t.strictSame(containers[0].volumeMounts, initContainers[0].volumeMounts)
  t.strictSame(volumes, [{ name: 'waiter-release', emptyDir: {} }])
  t.equal(JSON.stringify(set).split(signature).length, 2)
})

t.test('a release without an image runs in the default image, or else in that of the download', async t => {
  t.equal(render({}, { defaultImage: 'base' }).spec.template.spec.containers[0].image, 'base')
  t.equal(render().spec.template.spec.containers[0].image, 'node')
})

t.test('a release runs in the image that has built it, or in that of its language', async t => {
  const imageOf = (cmd: string, podImage?: string): string => {
    const build = podImage && { source: release, directoryName: 'd', architecture: 'kubernetes', podImage }
    const own = { ...releases, languageImages: { python: 'python:{python}' }, findRecord: () => ({ ...record, build }) }
    return render({ cmd }, { releases: own }).spec.template.spec.containers[0].image
  }
  t.strictSame(
    [
      imageOf('python3 app.py'),
      imageOf('$(python3.12 -V && echo python3.12 || echo python3) -m venv .venv'),
      imageOf('php -S :80'),
      imageOf('gunicorn app', 'earlier'),
      imageOf('node a.js', 'python'),
    ],
    ['python:3.13', 'python:3.12', 'node', 'earlier', 'node'],
  )
})

t.test('build-tools replaces only the slim default images', async t => {
  const imageOf = (command: string, tools?: object, python: string = SLIM_PYTHON_IMAGE, changes = {}): string =>
    chooseBuildImage({ definition: define(changes), source: release, command, tools } as PodBuildOrder, {
      defaultImage: undefined,
      releases: { ...releases, image: RELEASE_IMAGE, languageImages: { python } },
    })
  t.equal(imageOf('python3.11 -m venv .venv'), 'python:3.13-slim-trixie')
  t.equal(imageOf('npm ci && pip install .', { python: '3.11' }), 'python:3.11-trixie')
  t.equal(imageOf('pip install .', { python: '3.7' }), 'python:3.13-trixie')
  t.equal(imageOf('pip install .', { python: '3.11' }, 'own:{python}'), 'own:3.11')
  t.equal(imageOf('pip install .', {}, 'own', { image: SLIM_PYTHON_IMAGE }), SLIM_PYTHON_IMAGE)
  t.equal(imageOf('npm ci'), RELEASE_IMAGE)
  t.match(imageOf('npm ci', {}), /^node:[\d.]+-trixie$/)
})

t.test("a pod gets a copy of Node only if its command calls Node in another language's image", async t => {
  const findCopy = (changes: ServiceDescription): boolean[] => {
    const { spec } = render(changes, { releases: { ...releases, languageImages: { python: 'python' } } }).spec.template
    return [spec.initContainers[0], spec.containers[0]].map(({ command }) => command.join().includes('node/bin'))
  }
  const cmd = 'npm run css && gunicorn app'
  t.strictSame(findCopy({ cmd }), [true, true])
  for (const other of [{ cmd, image: 'own' }, { cmd: 'gunicorn app' }, { cmd: 'npm start' }])
    t.strictSame(findCopy(other), [false, false])
})

t.test('a build in a named image gets a copy of Node only with build-tools', async t => {
  const command = 'command -v npm || apk add npm; npm ci && pip install .'
  const image = 'python:3.13-alpine'
  const copies = (changes: ServiceDescription, tools?: object, defaultImage?: string): boolean =>
    buildCopiesNode({ definition: define(changes), command, tools } as PodBuildOrder, { defaultImage, releases })
  t.strictSame([copies({ image }), copies({}, undefined, image)], [false, false])
  t.strictSame([copies({ image }, {}), copies({})], [true, true])
})

t.test('the copy of Node has its own libatomic, and is in the PATH only if it runs', async t => {
  const cwd = t.testdir()
  const copy = join(cwd, 'node')
  const use = (command: string): string => {
    const script = USE_COPIED_NODE.replaceAll('/waiter/node', copy) + command
    return execFileSync('/bin/sh', ['-ec', script], { env: { PATH: '/absent' }, encoding: 'utf8' })
  }
  t.equal(use('printf %s "$PATH$LD_LIBRARY_PATH"'), '/absent')
  execFileSync(process.execPath, ['-e', COPY_NODE_SCRIPT], { cwd, stdio: 'ignore' })
  t.match(use(`node -p "fs.readFileSync('/proc/self/maps', 'utf8')"`), `${copy}/lib/libatomic.so.1`)
})

t.test('a release that cannot or may not run is refused with the reason', async t => {
  const build = { source: release, directoryName: 'd', architecture: 'x64' }
  const cases = [
    [{ url: undefined }, /not available on the platform pods.*release-url/],
    [{ findRecord: () => undefined }, /does not have the release 0a0a/],
    [{ findRecord: () => ({ ...record, build }) }, /cannot use a build|built on another kind of platform/],
  ] as const
  for (const [change, reason] of cases) {
    const options = { releases: { ...releases, ...change }, environmentFor: () => ({}) }
    t.throws(() => render({}, options), reason)
    t.throws(() => assertLaunchable(define({}), { ...options, containerizer: 'mesos' }), reason)
  }
  t.equal(render({ namespace: 'team' }).metadata.namespace, 'team')
  t.throws(() => render({ namespace: 'team', 'run-as-user': 'bob' }), /runs only as the user who owns it/)
  const settings = { releases, containerizer: 'mesos', environmentFor: () => ({}) } as const
  t.throws(() => assertLaunchable(define({ image: 'web', cmd: '' }), settings), /Set cmd/)
})

t.test('a failed download stays an error until a later one succeeds', async t => {
  const failed = { terminated: { exitCode: 1, message: 'Cannot download\n' } }
  const read = (status: object) => readPodTrouble({ initContainerStatuses: [{ name: 'waiter-release', ...status }] })
  const code = 'release-download-failed'
  for (const state of [failed, { running: {} }, { waiting: { reason: 'CrashLoopBackOff' } }])
    t.strictSame(read({ state, lastState: failed }), { code, message: 'Cannot download' })
  t.strictSame(read({ state: { waiting: { reason: 'ErrImagePull' } } }), {
    code,
    reason: 'ErrImagePull',
    message: 'ErrImagePull',
  })
  t.equal(read({ state: { running: {} } }), null)
  t.equal(read({ state: { terminated: { exitCode: 0 } }, lastState: failed }), null)
})
