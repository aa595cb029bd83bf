import { createPrng, silentLogger } from '@waiter/base'
import type { ServiceDescription } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import t from 'tap'
import { readEngineError } from '../../src/containers/api/engine-error.ts'
import { guardEngineDisk } from '../../src/containers/images/engine-disk.ts'
import { ContainerAddresses } from '../../src/containers/run/container-addresses.ts'
import { type ExitFacts, explainContainerExit } from '../../src/containers/run/container-exit.ts'
import { type ContainerSpecInput, createContainerSpec } from '../../src/containers/run/container-spec.ts'
import { judgeEngine, listEngineWarnings } from '../../src/containers/run/engine-facts.ts'
import { LOG_START, LogCursor, splitFrames } from '../../src/containers/run/log-frames.ts'
import { listAddresses, toAddress } from '../../src/containers/run/own-network.ts'
import { SeparateNetworks } from '../../src/containers/run/separate-networks.ts'
import { assertRunnable } from '../../src/process/assert-runnable.ts'
import { PortPool } from '../../src/process/port-pool.ts'

const LIMITS = 'Max processes  100  unlimited  processes\nMax open files  1024  4096  files\n'
const ABLE = { MemoryLimit: true, SwapLimit: true, CPUShares: true, PidsLimit: true }
const ROOT = judgeEngine(ABLE, LIMITS)
const rootless = (CgroupVersion: string) =>
  judgeEngine({ ...ABLE, CgroupVersion, CgroupDriver: 'systemd', SecurityOptions: ['name=rootless'] }, LIMITS)
const DATA = { kind: 'data', path: '/d/shop', uid: 1000, gid: 100 } as const

// biome-ignore lint/suspicious/noExplicitAny: a wrong guess about the shape fails the test.
function specOf(description: ServiceDescription, more: Partial<ContainerSpecInput> = {}): any {
  const { cmd = '', ...rest } = description
  return createContainerSpec({
    definition: createExampleDefinition('s', cmd, { image: 'shop', cpus: 0.25, mem: 100, ...rest }),
    instanceId: 's.1',
    ownerId: 'me',
    image: 'sha256:1',
    environment: {},
    directories: [],
    network: { kind: 'direct', name: 'waiter-me', address: '172.18.0.10' },
    facts: ROOT,
    pidsMax: 50,
    ...more,
  })
}

t.test('no parameter of a token gives a container privileges or paths of the host', async t => {
  const spec = specOf({
    cmd: '--privileged -v /:/host',
    env: { WAITER_DATA: '/etc' },
    metadata: { Privileged: 'true' },
    'run-as-user': 'root',
  })
  t.strictSame(spec.HostConfig, {
    Init: true,
    RestartPolicy: { Name: 'no' },
    SecurityOpt: ['no-new-privileges'],
    CapDrop: ['NET_RAW'],
    LogConfig: { Type: 'json-file', Config: { 'max-size': '16m', 'max-file': '2' } },
    Mounts: [],
    Memory: 100 * 2 ** 20,
    MemorySwap: 100 * 2 ** 20,
    CpuShares: 256,
    PidsLimit: 50,
    Ulimits: [
      { Name: 'nofile', Soft: 4096, Hard: 4096 },
      { Name: 'nproc', Soft: 4_194_304, Hard: 4_194_304 },
    ],
    NetworkMode: 'waiter-me',
  })
  t.strictSame([spec.Entrypoint, spec.Cmd, spec.User], [['/bin/sh', '-c'], ['--privileged -v /:/host'], undefined])
})

t.test("without cmd, the image's own command runs, and gets variables as they are", async t => {
  const { Entrypoint, Cmd, Env } = specOf({}, { environment: { 'a.b': '$(c)' } })
  t.strictSame([Entrypoint, Cmd, Env], [undefined, undefined, ['a.b=$(c)']])
})

t.test('each port from env.PORT on is published at one address', async t => {
  const network = { kind: 'published', address: '10.0.0.1', ports: [10_005, 10_009] } as const
  t.strictSame(specOf({ env: { PORT: '80' }, ports: 2 }, { network }).HostConfig.PortBindings, {
    '80/tcp': [{ HostIp: '10.0.0.1', HostPort: '10005' }],
    '81/tcp': [{ HostIp: '10.0.0.1', HostPort: '10009' }],
  })
})

t.test('a container with a directory of the host runs as its owner, and cannot write a release', async t => {
  t.equal(specOf({}, { directories: [DATA] }).User, '1000:100')
  t.equal(specOf({}, { directories: [DATA], facts: rootless('2') }).User, '0:0')
  const { WorkingDir, HostConfig } = specOf({}, { directories: [{ ...DATA, kind: 'release' }] })
  t.equal(WorkingDir, '/waiter/release')
  t.strictSame(HostConfig.Mounts, [{ Type: 'bind', Source: '/d/shop', Target: '/waiter/release', ReadOnly: true }])
})

t.test('an engine gets only the limits that it can enforce, and the operator is warned', async t => {
  const limitsOf = (facts: typeof ROOT) =>
    ['Memory', 'CpuShares', 'PidsLimit'].filter(key => key in specOf({}, { facts }).HostConfig)
  t.strictSame([limitsOf(rootless('1')), limitsOf(rootless('2'))], [[], ['Memory', 'PidsLimit']])
  t.match(listEngineWarnings(rootless('1'), true).join('\n'), /^the container engine cannot enforce mem.*cgroup v2.*$/)
  t.match(listEngineWarnings(ROOT, true).join('\n'), /^services without an image can open .*allow-commands.*$/)
  t.strictSame([listEngineWarnings(rootless('2'), true), listEngineWarnings(ROOT, false)], [[], []])
})

t.test('the engines of other systems are told apart', async t => {
  const modest = { ...ABLE, SwapLimit: false, CPUShares: false, CgroupVersion: '2' }
  const configOf = (facts: typeof ROOT) => specOf({}, { facts, directories: [DATA] }).HostConfig
  t.has(configOf(judgeEngine(modest, LIMITS, { isPodman: true })), { MemorySwap: 100 * 2 ** 20, CpuShares: 256 })
  t.equal(configOf(judgeEngine(modest, LIMITS)).MemorySwap, undefined, 'Docker is believed')
  const { Binds, Mounts } = configOf(judgeEngine({ SecurityOptions: ['name=selinux'] }, LIMITS))
  t.strictSame([Binds, Mounts], [['/d/shop:/waiter/data:rw,z'], undefined])
  t.ok(judgeEngine({ OperatingSystem: 'Docker Desktop' }, LIMITS).isInVirtualMachine)
  const confined = { ...ABLE, SecurityOptions: ['name=apparmor'], DefaultRuntime: 'crun' }
  const warn = (hasCrunProfile: boolean) =>
    listEngineWarnings(judgeEngine(confined, LIMITS, { isPodman: true, hasCrunProfile }), false)
  t.match(warn(true), [/AppArmor.*runc/])
  t.strictSame(warn(false), [])
})

t.test("containerd's disk is guarded if it has the images", async t => {
  const measure = async (path: string) => ({ bsize: 4096, blocks: 1e7, bavail: path === '/large' ? 1e7 : 0 })
  const check = (DriverStatus: string[][]) =>
    guardEngineDisk({ DockerRootDir: '/large', DriverStatus }, measure).requireRoom({ unpackedBytes: 0, entries: 0 })
  await t.resolves(check([['Backing Filesystem', 'extfs']]))
  await t.rejects(check([['driver-type', 'io.containerd.snapshotter.v1']]), /free/)
})

t.test('each end of a container has its own reason', async t => {
  const exited = (ExitCode: number, OOMKilled = false) => ({ Status: 'exited', ExitCode, OOMKilled, Pid: 0 })
  const noShell = '[FATAL tini (7)] exec /bin/sh failed: No such file or directory'
  const rows: [Partial<ExitFacts>, RegExp][] = [
    [{ state: exited(3) }, /^3$/],
    [{ state: exited(137) }, /^137$/],
    [{ state: exited(1), hasKernelKilled: true }, /^1$/],
    [{ state: exited(137, true) }, /^failed: Exceeded allocated memory/],
    [{ state: exited(137), hasKernelKilled: true }, /^failed: Exceeded allocated memory/],
    [{ state: exited(137), wasCutOff: true }, /^killed: Ended while the container engine was unreachable/],
    [{ state: exited(127), stderrTail: noShell, hasCmd: true }, /^failed: The image has no \/bin\/sh/],
    [{ state: exited(1), stderrTail: 'failed to exec pid1: No such file or directory' }, /^failed: .* ENTRYPOINT/],
    [{}, /^failed: The container was removed/],
    [{ hasRun: false }, /^killed: .* while starting it/],
    [{ hasRun: false, state: { ...exited(0), Status: 'created' } }, /^killed: .* while starting it/],
  ]
  const plain = { state: undefined, hasRun: true, wasCutOff: false, hasKernelKilled: false, hasCmd: false }
  for (const [facts, expected] of rows) {
    const { code, ending } = explainContainerExit({ ...plain, stderrTail: '', ...facts })
    t.match(ending === undefined ? String(code) : `${ending.state}: ${ending.message}`, expected)
  }
})

function frame(stream: 1 | 2, second: number, text: string): Buffer {
  const payload = Buffer.from(`1970-01-01T00:00:0${second}.000000123Z ${text}`)
  return Buffer.concat([Buffer.from([stream, 0, 0, 0, 0, 0, 0, payload.length]), payload])
}

t.test('output is copied once, wherever a connection breaks', async t => {
  const whole = Buffer.concat([
    frame(1, 1, 'a'),
    frame(1, 3, 'b c'),
    frame(2, 2, 'd'),
    frame(1, 3, 'e'),
    frame(2, 4, 'f'),
  ])
  const results = new Set<string>()
  for (let cut = 0; cut <= whole.length; cut++) {
    const first = new LogCursor(LOG_START)
    const before = splitFrames(whole.subarray(0, cut)).frames.filter(one => first.take(one))
    const next = new LogCursor(first.position)
    const again = splitFrames(whole).frames.filter(({ second }) => second >= next.since)
    const all = [...before, ...again.filter(one => next.take(one))]
    results.add(all.map(({ stream, bytes }) => `${stream} ${bytes}`).join())
  }
  t.strictSame([...results], ['stdout a,stdout b c,stderr d,stdout e,stderr f'])
  t.throws(() => splitFrames(Buffer.from('plain text, not frames')), /has \d+ bytes/)
})

t.test('addresses come from the present subnet, without its gateway, and rest after use', async t => {
  const range = listAddresses('10.89.0.0/29')
  const pool = new PortPool({ range, quarantineMs: 9, prng: createPrng(1), nowMs: () => 0, isFree: async () => true })
  const [first = 0, ...others] = await pool.reserve(4)
  pool.release([first])
  const all = [first, ...others, ...(await pool.reserve(1))]
  t.strictSame(all.map(toAddress).sort(), ['10.89.0.2', '10.89.0.3', '10.89.0.4', '10.89.0.5', '10.89.0.6'])
  pool.moveTo(listAddresses('192.168.0.0/30'))
  t.strictSame((await pool.reserve(1)).map(toAddress), ['192.168.0.2'])
  await t.rejects(pool.reserve(1), { code: 'WTR_NO_FREE_PORT' })
})

t.test('with separate owners, a container gets no address if the engine cannot separate it', async t => {
  const reserve = (release: string, isDirect: boolean) => {
    const json = async ({ method }: { method: string }) => {
      throw readEngineError(method, method === 'GET' ? 404 : 500, 'no subnet is free')
    }
    const client = { json, version: async () => ({ kind: 'podman', release }) }
    const engine = { ownerId: 'me', client, separateNetworks: new SeparateNetworks(client as never, 'me') }
    const [context, options] = [{ log: silentLogger }, { prng: createPrng(1) }]
    const { signal } = new AbortController()
    const addresses = new ContainerAddresses(engine as never, context as never, options as never, signal)
    return addresses.reserve(createExampleDefinition('s', '', { image: 'shop' }), isDirect)
  }
  for (const isDirect of [true, false]) {
    await t.rejects(reserve('4.10.0', isDirect), /no subnet is free/)
    await t.rejects(reserve('4.1.1', isDirect), /needs Podman 4\.2/)
  }
})

t.test('a host refuses what it is not configured for, and says what to set', async t => {
  const image = createExampleDefinition('s', '', { image: 'shop' })
  const command = createExampleDefinition('s', 'true')
  const onlyImages = { openContainers: () => t.fail('not opened') as never, allowsCommands: false }
  t.throws(() => assertRunnable(image, { openContainers: null, allowsCommands: true }), /--containers/)
  t.throws(() => assertRunnable(command, onlyImages), { code: 'WTR_UNFIT_HOST', message: /allow-commands/ })
  t.doesNotThrow(() => assertRunnable(image, onlyImages))
})
