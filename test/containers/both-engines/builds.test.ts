/** `waiter deploy` with an image and with a Dockerfile, on two hosts. The tests build on each other. */
import { hash } from 'node:crypto'
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../../packages/cli/test/support/folders.ts'
import { long } from '../../support/long-tests.ts'
import { addHost, engine, IMAGES, OPEN_REGISTRY, PRIVATE_REGISTRY, pushImage } from '../fixture.ts'

const keys = ['alice', 'bob'].map(user => ({ user, sha256: hash('sha256', `key-of-${user}`) }))
const configFor = (containers: object) => ({
  'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
  'scheduler-config': { containers: { 'allow-commands': false, ...containers }, hosts: { 'move-timeout-ms': 0 } },
})
const waiter = await startWaiter({
  args: ['--advertise', engine.address, '--name', 'a'],
  config: configFor({ socket: engine.socket }),
})
const cli = createCommandLine(waiter.url)
t.teardown(async () => {
  await waiter.stop()
  cli.remove()
})

async function run(user: string, line: string, stdin = '') {
  const env = { XDG_CONFIG_HOME: join(cli.directory, user) }
  await cli.runHere(['login'], { stdin: `key-of-${user}`, env })
  return await cli.runHere(line.split(' '), { stdin, env })
}

async function deploy(user: string, line: string) {
  const { code, stdout, stderr } = await run(user, `deploy ${line} --json --watch-secs 0`)
  return { code, stderr, ...JSON.parse(stdout) }
}

function build(user: string, token: string, lines: readonly string[], files: Files = {}) {
  const settings = { mem: 64, 'build-mem': 64, cpus: 0.01, env: { GREETING: 'hello', LINES: 'one "$a\ntwo' } }
  writeFiles(join(cli.directory, token), { Dockerfile: lines.join('\n'), 'waiter-app.yaml': settings, ...files })
  return deploy(user, token)
}

async function call(token: string, path = '/'): Promise<string> {
  const headers = { authorization: 'Bearer key-of-alice', 'x-waiter-token': token }
  return (await waiter.request({ path, headers })).text.trim()
}

async function listBuilt(host = engine): Promise<string[]> {
  const images: { Id: string; RepoTags?: string[] }[] = await host.api('GET', '/images/json')
  return images.flatMap(({ Id, RepoTags }) => (/waiter\.invalid\/\w+:\w{64}/.test(String(RepoTags)) ? [Id] : []))
}

const SHOP = [
  `FROM ${IMAGES.shell} AS build`,
  'ARG GREETING',
  'RUN echo "$GREETING $(readlink /proc/self/ns/net)" | tee /made',
  `FROM ${IMAGES.web}`,
  'COPY --from=build /made /made',
  'COPY . /app',
  'ENV FIXED_PORT=3000',
  'EXPOSE 3000',
]

t.test('an image gets its exposed port, and a second deployment picks up a moved tag', async t => {
  const image = `${OPEN_REGISTRY.name}/team/site:stable`
  const push = (version: string) =>
    pushImage(image, {
      from: IMAGES.web,
      config: { Env: ['FIXED_PORT=81', `VERSION=${version}`], ExposedPorts: { '81/tcp': {}, '53/udp': {} } },
    })
  const digest = await push('first')
  t.match(await deploy('alice', `--image ${image}`), {
    code: 0,
    token: 'site',
    image: `${image}@${digest}`,
    stderr: /pull/i,
  })
  t.equal(await call('site'), 'first')
  t.match(await deploy('alice', `--image ${image}`), { code: 0, result: 'unchanged' })
  await push('second')
  t.match(await deploy('alice', `--image ${image}`), { code: 0, result: 'updated' })
  await eventually(async () => (await call('site')) === 'second' || undefined, 'the moved tag to serve')
  t.match(await deploy('alice', `--image ${image}x`), {
    code: 1,
    stderr: /does not have the image.*site is unchanged/s,
  })
})

t.test('a Dockerfile is built once, in a network of its own, without the ignored files', async t => {
  const first = await build('alice', 'shop', SHOP, { text: 'one', private: 'key', '.dockerignore': 'private' })
  t.match(first, { code: 0, built: true, stderr: /\| hello net:/ }, first.stderr)
  t.equal(await call('shop', '/read?/app/text'), 'one')
  t.notMatch(await call('shop', '/read?/app/private'), 'key')
  t.not(await call('shop', '/read?/made'), `hello ${readlinkSync('/proc/self/ns/net')}`)
  t.match(await deploy('alice', 'shop'), { code: 0, built: false, result: 'unchanged' })
  t.match(await build('alice', 'shop', SHOP, { text: 'two' }), {
    code: 0,
    built: true,
    stderr: /tee \/made\s+\|[ >-]+Using cache/,
  })
})

t.test(
  "a Dockerfile in BuildKit's dialect builds with BuildKit's meaning",
  engine.kind === 'podman' ? long() : {},
  async t => {
    const text = `# syntax=example.invalid/frontend
FROM --platform=$BUILDPLATFORM ${IMAGES.shell} AS base
ARG TARGETOS TARGETARCH LINES
ARG MORE="$LINES!"
ARG QUOTED="it's \\$5 \\"a\\""
COPY <<-EOF /etc/passwd
\troot:x:0:0::/:/bin/sh
\tapp:x:1000:2000::/:/bin/sh
\tEOF
FROM base AS unused
RUN false
FROM base
USER app
WORKDIR /tmp
WORKDIR /app
VOLUME /app
COPY package*.json .
COPY .npmrc* ./
COPY --chmod=750 --chown=1000:0 tool /bin/tool
COPY --from=base --chmod=go=,u+x /etc/passwd .
COPY <<A <<"B" ./
"$TARGETOS" \\$1
A
$TARGETOS
B
RUN --mount=type=cache,target=/cache,uid=1000 --mount=source=tool,target=A --mount=type=secret,id=a cat A > /cache/seen
RUN --mount=source=. --mount=type=tmpfs,target=/app/tmp touch tmp/gone && echo * >> /cache/seen
RUN <<EOF
#!/usr/bin/perl
open my $file, '>', 'script'; print $file "perl as $<\\n";
EOF
RUN <<EOF
echo $TARGETOS $QUOTED * > /tmp/report
cat A B script /cache/seen >> /tmp/report
stat -c '%a %u' . /bin/tool passwd /tmp >> /tmp/report
EOF
RUN echo "$TARGETARCH $MORE" $(( 1 << 2 << NONE )) >> /tmp/report`
    const files = { tool: 'mounted\n', 'package.json': '{}', 'package-lock.json': '{}', '.dockerignore': '*.yaml' }
    const { code, stderr } = await build('alice', 'modern', [text], files)
    t.equal(code, 0, 'it is deployed', { stderr })
    t.strictSame((await call('modern', '/read?/tmp/report')).split('\n'), [
      `linux it's $5 "a" A B package-lock.json package.json passwd script`,
      '"linux" $1',
      '$TARGETOS',
      'perl as 1000',
      'mounted',
      'Dockerfile package-lock.json package.json tmp tool',
      '755 1000',
      '750 1000',
      '700 0',
      '1777 0',
      `${process.arch === 'x64' ? 'amd64' : process.arch} one "$a`,
      'two! 4',
    ])
    await run('alice', 'delete modern')
  },
)

t.test("a user cannot use another user's built image, cache or private base image", async t => {
  const [id] = await listBuilt()
  const { release } = await deploy('alice', 'shop')
  const { username, password } = PRIVATE_REGISTRY.login
  await run('alice', `registry login ${PRIVATE_REGISTRY.name} ${username}`, password)
  const failing = [`FROM ${IMAGES.shell}`, `COPY --from=${IMAGES.private} /server.pl /`, 'RUN exit 3']
  t.match(await build('alice', 'closed', failing), { code: 1, stderr: /(code:|status) 3.*closed is unchanged/s })
  t.match(await build('bob', 'his', failing), { code: 1, stderr: /needs a login/ })
  const mounting = [`FROM ${IMAGES.shell}`, `RUN --mount=from=${IMAGES.private},target=/other true`]
  t.match(await build('bob', 'his', mounting), { code: 1, stderr: /needs a login/ })
  t.match(await build('bob', 'his', [`FROM ${id}`]), { code: 1, stderr: /not the name of an image/ })
  const repeated = await build('bob', 'his', [...SHOP.slice(0, 3), 'RUN false'])
  t.match(repeated.stderr, /\| hello net:/, 'the same step runs again')
  const create = `create his --image waiter.invalid/built --cpus 0.01 --mem 64 --version 1`
  t.match(await run('bob', `${create} --release ${release}`), { code: 1, stderr: /have not uploaded/ })
  t.match(await run('bob', create), { code: 1, stderr: /needs a release/ })
  t.match(await run('alice', `update shop --image ${IMAGES.web}`), { code: 1, stderr: /built from a Dockerfile/ })
})

t.test("a step has no raw sockets on the bridge of other users' containers", async t => {
  const step = 'RUN grep CapBnd /proc/self/status; ip route; false'
  const { stderr } = await build('bob', 'his', [`FROM ${IMAGES.shell}`, step])
  const [, capabilities] = /CapBnd:\s*([0-9a-f]{16})/.exec(stderr) ?? []
  const [, gateway] = /default via ([\d.]+)/.exec(stderr) ?? []
  t.ok(gateway, 'it has a network', { stderr })
  const netRaw = 1n << 13n
  if (engine.kind === 'podman') t.equal(BigInt(`0x${capabilities}`) & netRaw, 0n)
  else {
    const networks: { Name: string }[] = await engine.api('GET', '/networks')
    t.match(
      networks.filter(({ Name }) => Name.startsWith('waiter-builds-')),
      [{ IPAM: { Config: [{ Gateway: gateway }] }, Options: { 'com.docker.network.bridge.enable_icc': 'false' } }],
    )
  }
})

t.test('a build cannot leave its limits', async t => {
  const from = `FROM ${IMAGES.shell}`
  t.match(await build('bob', 'his', [from, 'ADD http://registry.test:5000/v2/ /']), {
    code: 1,
    stderr: /^(?!.*Uploading).*Line 2 of the Dockerfile/s,
  })
  t.match(await build('bob', 'his', [from, `RUN perl -e '$x = "a" x (200 << 20)'`]), {
    code: 1,
    stderr: /limit of 64 MiB/,
  })
  const copied = await build('bob', 'his', [from, 'COPY http://registry.test:5000/v2/ /'])
  t.match(copied, { code: 1, stderr: /can't be a URL/ }, 'the engine itself refuses a URL in COPY')
  const triggers = `${OPEN_REGISTRY.name}/triggers:1`
  await pushImage(triggers, { from: IMAGES.shell, config: { OnBuild: ['RUN true'] }, format: 'docker' })
  t.match(await build('bob', 'his', [`FROM ${triggers}`]), { code: 1, stderr: /has ONBUILD instructions/ })
  const flood = await build('bob', 'his', [
    from,
    'RUN sleep 777 & perl -e \'print "a" x 4000, "\\n" for 1..5000\'; wait',
  ])
  t.match({ code: flood.code, end: flood.stderr.slice(-200) }, { code: 1, end: /printed more than 16 MiB/ })
  await eventually(async () => !isSleeping() || undefined, 'the processes of the stopped build to end')
  const command = { 'waiter-app.yaml': { cmd: 'true', build: 'true' } }
  t.match(await build('bob', 'his', [], command), { code: 1, stderr: /allow-commands/ })
})

t.test('another host gets the image, also for a rollback', long(), async t => {
  const other = await addHost('b')
  const secret = join(waiter.dataDirectory, 'cluster-secret')
  const b = await startWaiter({
    wrapper: other.wrapper,
    args: ['--advertise', other.address, '--name', 'b', '--join', waiter.nodes[0]!.grpc, '--secret-file', secret],
    config: configFor({ socket: other.socket }),
  })
  t.teardown(() => b.stop())
  t.match(await run('alice', 'rollback shop'), { code: 0 })
  t.match(await run('alice', 'update shop --min-instances 4 --wait-timeout 60'), { code: 0 })
  await eventually(
    async () => (await call('shop', '/read?/app/text')) === 'one' || undefined,
    'the first image to serve',
  )
  const isLoaded = async () => ((await other.containers()).length > 0 ? await listBuilt(other) : undefined)
  const [id] = await eventually(isLoaded, 'the second host to run a container')
  t.ok((await listBuilt()).includes(id!), 'both engines have the image under one id')
})

function isSleeping(): boolean {
  return readdirSync('/proc').some(pid => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'latin1') === 'sleep\x00777\x00'
    } catch {
      return false // The entry is no process, or the process has ended.
    }
  })
}
