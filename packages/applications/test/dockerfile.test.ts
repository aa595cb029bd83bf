import {
  checkDockerfile,
  planBuild,
  planDockerfileBuild,
  planPull,
  readDockerfile,
  renderDockerfile,
} from '@waiter/applications'
import { BUILT_IMAGE, createServicesConfig, createSimpleEntitlements, type JsonObject } from '@waiter/services'
import t from 'tap'
import { findPlatformProblems } from '../../services/src/platforms/check-platform.ts'

const PATHS = ['package.json', 'package-lock.json', 'app.jar', 'src/a.js', 'link']

/** Returns the lines for the engine. The id of an image is its name in angle brackets, and its user is in its name. */
function rewrite(text: string, env: Record<string, string> = {}, engine: 'docker' | 'podman' = 'podman'): string[] {
  const read = readDockerfile(text, env, 'amd64')
  if (!read.ok) return [`${read.error.line}: ${read.error.message}`]
  const users: Record<string, string> = { 'as-app': 'app', 'as-odd': 'a\nRUN b' }
  const images = new Map(
    read.value.images.map(name => [name, { id: `<${name}>`, user: users[name], env: ['BIN=/bin'] }]),
  )
  const rendered = renderDockerfile(read.value, { engine, images, paths: PATHS, mark: 'MARK', end: 'END' })
  return rendered.ok ? rendered.value.text.trimEnd().split('\n') : [`${rendered.error.line}: ${rendered.error.message}`]
}

/** Returns what instructions after `FROM a` become. */
const stepsOf = (text: string, env: Record<string, string> = {}) => rewrite(`FROM a\n${text}`, env).slice(3, -1)

t.test('images become ids, and stages get names of their own', async t => {
  const text = `\uFEFF# syntax=docker/dockerfile:1\r
ARG NODE=22 FLAVOUR
ARG BASE="node:\${NODE}-\${FLAVOUR:-slim}"
from --platform=$BUILDPLATFORM $BASE as Build
RUN npm ci \\\r
  # a comment

  && npm run build
LABEL a=b
FROM build
FROM scratch
COPY --link --from=BUILD --chown=1:1 /app /app
COPY --from=1 ["a b", "/"]
COPY --from=tools:1 /x /x
ADD app.tar $HOME/
HEALTHCHECK --interval=5s --start-interval=1s CMD true`
  t.strictSame(rewrite(text, { NODE: '24' }), [
    '# escape=\\',
    'FROM <node:24-slim> AS waiter-stage-0',
    'MARK',
    'RUN npm ci   && npm run build',
    'LABEL a=b',
    'MARK',
    'FROM waiter-stage-0 AS waiter-stage-1',
    'MARK',
    'FROM scratch AS waiter-stage-2',
    'MARK',
    'COPY --from=waiter-stage-0 --chown=1:1 ["/app","/app"]',
    'COPY --from=waiter-stage-1 ["a b","/"]',
    'COPY --from=<tools:1> ["/x","/x"]',
    'ADD ["app.tar","$HOME/"]',
    'HEALTHCHECK --interval=5s CMD true',
    'END',
  ])
  t.strictSame(rewrite('# escape=`\nFROM a\nRUN b `\nc\\').slice(3), ['RUN b c\\', 'END'])
  t.equal(
    rewrite('FROM later\nFROM a AS later\nCOPY --from=0 / /')[1],
    'FROM <later> AS waiter-stage-0',
    'a later stage is no stage yet',
  )
})

t.test('an instruction that the engine must not get is refused with its line', async t => {
  for (const [line, message] of [
    ['ADD https://example.com/a /', /plain paths/],
    ['ADD ["a", "http\\u003a//example.com/a", "/"]', /plain paths/],
    [`ADD \${URL:-http://example.com/a} /`, /plain paths/],
    ['ADD git@example.com:a/b.git /', /plain paths/],
    ['RUN --network=host true', /--network=host" is not supported/],
    ['RUN --security=insecure true', /--security=insecure" is not supported/],
    ['RUN --mount=type=cache,target=/a --network=host true', /is not supported/],
    ['RUN --mount=type=cache true', /needs a target/],
    ['RUN --mount=type=secret,id=npm,required true', /gets no secrets/],
    ['RUN --mount=type=volume,target=/a true', /not a type of mount/],
    ['RUN --mount=target=/a/.. true', /cannot be \//],
    ['COPY --chmod=rwx a /', /not a mode/],
    [`COPY ${'<<A '.repeat(65)} /`, /at most 64 here-documents/],
    ['RUN --mount=from=later,target=/a b\nFROM b AS later\nCOPY --from=0 / /', /earlier stage/],
    ['COPY --"from"=other / /', /is not supported/],
    ['COPY --chown=1\u00a0--FROM=other / /', /is not supported/],
    ['COPY \x85--from=other / /', /control character/],
    ['COPY --chown=other--from / /', /is not supported/],
    ['COPY --from=0 / /', /earlier stage/],
    ['COPY --from= / /', /earlier stage/],
    ['ONBUILD COPY --from=other / /', /ONBUILD/],
    ['RUN <<EOF', /no line that ends it/],
    ['RUN echo \\\\', /ends with \\/],
    ['FROM --platform=linux/arm64 a', /Remove --platform/],
    ['FROM $UNSET', /needs an ARG/],
    ['FROM a AS b c', /FROM IMAGE AS NAME/],
    ['npm ci', /"NPM" is not an instruction/],
    [`RUN ${'a'.repeat(20_000)}`, /at most 20000/],
  ] as const)
    t.match(rewrite(`FROM a\n\n${line}`)[0], new RegExp(`^3: .*${message.source}`), line.slice(0, 60))
  t.match(rewrite('RUN a')[0], /^1: Only ARG/)
  t.match(rewrite('# nothing')[0], /no FROM/)
  t.match(
    rewrite(['FROM a', ...Array.from({ length: 16 }, (_, at) => `COPY --from=i${at} / /`)].join('\n'))[0],
    /^17: .*at most 16 images/,
  )
})

t.test('no value becomes an instruction, and none grows without a limit', async t => {
  const env = { A: 'x\nFROM other' }
  t.strictSame(stepsOf('ARG A', env), ['ARG A'])
  t.match(rewrite('FROM a\nARG A\nARG B=$A', { A: '\0' })[0], /^3: .*control character/)
  t.match(rewrite('FROM as-odd\nRUN --mount=type=cache,target=/a b')[0], /^2: .*not the name of a user/)
  t.match(rewrite(`FROM a\nARG A=aa\n${'ARG A=$A$A\n'.repeat(60)}`)[0], /too long/)
  t.match(rewrite('FROM a\n'.repeat(257))[0], /^257: .*256 stages/)
})

t.test('all values of a Dockerfile count against one limit, before a line is made of them', async t => {
  const long = (keyword: string) => `${keyword} a=xxxx\n${`${keyword} a=$a$a\n`.repeat(13)}`
  const words = (word: string) => Array.from({ length: 200 }, (_, at) => word.replaceAll('N', String(at))).join(' ')
  // No step would give the engine a long line, so only the count of values can refuse it at its own line.
  for (const step of [
    `VOLUME ${words('N$a')}`,
    `ENV ${words('bN=$a')}`,
    `COPY ${words(`\${b#$a}`)} /`,
    `ENV b=\${a//*y}`,
  ])
    t.match(rewrite(`FROM a\n${long('ENV')}${step}`)[0], /^16: .*too long/, step.slice(0, 20))
  t.match(rewrite(`${long('ARG')}ARG ${words('bN=$a')}\nFROM a`)[0], /^15: .*too long/)
  t.match(rewrite(`FROM a\n${long('ENV')}COPY $a /`)[1], /^FROM/, 'one long value is accepted')
  const heirs = Array.from({ length: 255 }, (_, at) => `FROM s${at} AS s${at + 1}`).join('\n')
  t.match(rewrite(`FROM a AS s0\nENV ${words('aN= bN=')}\n${heirs}`)[0], /too long/, 'inherited variables count')
})

t.test('what 0.3.0 has accepted is still accepted', async t => {
  for (const text of [
    `FROM a\nUSER 1000:\${NB_GID}\nWORKDIR /a\nRUN b`,
    `FROM a\nUSER \${NB_USER}-b\nWORKDIR /a\nRUN b`,
    'FROM a\nUSER host$\nWORKDIR /a',
    'ARG BUILDPLATFORM=linux/riscv64\nFROM --platform=$BUILDPLATFORM a',
    `FROM a\nENV A=${'/bin:'.repeat(99)}\nENV A=\${A#/bin:}`,
  ])
    t.ok(checkDockerfile(text, {}).ok, text.slice(0, 60))
  t.ok(checkDockerfile('FROM a\nUSER 1000:$NB_GID\nRUN --mount=type=cache,target=/a b', {}).ok)
  t.equal(
    rewrite('FROM a\nCOPY --from=composer /a /a\nFROM b AS composer\nCOPY --from=0 / /')[3],
    'COPY --from=<composer> ["/a","/a"]',
  )
  const read = checkDockerfile('ARG K\nARG G=$K!\nFROM scratch\nARG K G\nARG L=$K', { K: 'x\nFROM other' })
  const rendered = read.ok && renderDockerfile(read.value, { engine: 'docker', images: new Map(), mark: '', end: '' })
  t.match(rendered, {
    value: {
      text: '\nARG K\nARG WAITER_VALUE_0\nARG G="$WAITER_VALUE_0"\nARG WAITER_VALUE_1\nARG L="$WAITER_VALUE_1"\n',
      args: { K: 'x\nFROM other', WAITER_VALUE_0: 'x\nFROM other!', WAITER_VALUE_1: 'x\nFROM other' },
    },
  })
})

t.test('variables have the values that BuildKit gives them', async t => {
  for (const [word, value] of [
    ['$TARGETARCH', ''],
    ['"$BIN/a b"', '/bin/a b'],
    [`'$V'\\$V`, '\\$V\\$V'],
    ['@{NONE:-@{V}}@{V:+!}@{EMPTY-x}', 'v1.2.3!'],
    ['@{V#v} ', '1.2.3'],
    ['@{V%.*}@{V%%.*}@{V##*.}', 'v1.2v13'],
    ['@{V/./-}@{V//./}', 'v1-2.3v123'],
    ['@{V%.*.*}@{V#??}@{V#[v]}', 'v1.2.3v1.2.3'],
    ['@{V/1*./-}@{V//.?/a/b}', 'v-3v1a/ba/b'],
  ] as const)
    t.equal(stepsOf(`ENV V v1.2.3\nARG EMPTY= A=${word.replaceAll('@', '$')}`).at(-1), `ARG A="${value}"`, word)
  const stages = 'FROM a AS on-amd64\nARG TARGETARCH\nFROM b AS on-arm64\nADD http://example.com /\nFROM on-$TARGETARCH'
  t.strictSame(
    rewrite(stages).filter(line => /^(?:FROM|ARG)/.test(line)),
    [
      'FROM <a> AS waiter-stage-0',
      'ARG TARGETARCH="amd64"',
      'FROM waiter-stage-0 AS waiter-stage-2',
      'ARG TARGETARCH="amd64"',
    ],
    'a stage inherits arguments, and one that is not needed is skipped',
  )
  t.equal(rewrite('FROM --platform=linux/amd64/v2 a')[1], 'FROM <a> AS waiter-stage-0')
  t.ok(checkDockerfile('FROM --platform=linux/arm64 a', {}).ok, 'only the host knows its architecture')
  t.strictSame(stepsOf('ARG A=0 # <<B'), ['ARG A="0"'])
  t.match(checkDockerfile('FROM a:$TAG', {}), { error: { needsValue: true } })
})

t.test('the engine gets no mount and no here-document', async t => {
  const shell = (script: string) => [`RUN ${JSON.stringify(['/bin/sh', '-c', script]).replaceAll('<', '\\u003c')}`]
  t.strictSame(stepsOf('RUN <<-EOF\n\t# one\n\n\tFROM $b \\\n\tEOF'), shell('# one\n\nFROM $b \\\n'))
  t.strictSame(stepsOf('RUN a <<A && b << "B"\n1\nA\n2\nB'), shell('a <<A && b << "B"\n1\nA\n2\nB'))
  t.strictSame(stepsOf('RUN echo " <<A" $((1<<2))'), shell('echo " <<A" $((1<<2))'))
  for (const command of ['echo $(( 1 << n ))', '(( a = ((b) + 1) <<c ))', 'echo $(( 1<<n ))'])
    t.strictSame(stepsOf(`RUN ${command}`), shell(command), 'a shift is no here-document')
  t.strictSame(stepsOf('RUN a "((" $(( 1 << n )) <<A\n1\nA'), shell('a "((" $(( 1 << n )) <<A\n1\nA'))
  t.equal(stepsOf('SHELL ["bash", "-ec"]\nRUN <<A\nb\nA')[1], 'RUN ["bash","-ec","b\\n"]')
  t.strictSame(stepsOf('RUN --mount=type=secret,id=a --mount=type=ssh b'), ['RUN b'])
  const mounted = rewrite('FROM as-app\nRUN --mount=from=tools,src=/x,dst=$BIN/x b').slice(3, -1)
  t.strictSame(
    mounted.map(line => line.replace(/^RUN \[.*/, 'SCRIPT')),
    [
      'USER 0:0',
      'SCRIPT',
      'COPY --from=<tools> ["/x","/bin/x"]',
      'USER app',
      'RUN b',
      'USER 0:0',
      'SCRIPT',
      'USER app',
    ],
  )
})

t.test('COPY treats patterns and modes as BuildKit does', async t => {
  for (const [line, ...written] of [
    ['COPY package*.json /app', 'COPY ["package*.json","/app/"]'],
    ['COPY *.jar /a.jar', 'COPY ["*.jar","/a.jar"]'],
    ['COPY ./.npmrc* a .', 'COPY ["a","./"]'],
    ['COPY .npmrc* *.js other/* ./'],
    ['COPY sr* link/* ./', 'COPY ["sr*","link/*","./"]'],
    ['COPY --chmod=755 a /a', 'COPY --chmod=755 ["a","/a"]'],
  ] as const)
    t.strictSame(stepsOf(line), written, line)
  t.match(rewrite('FROM scratch\nCOPY --chmod=755 a /a', {}, 'docker')[0], /^2: .*Podman 4/)
  const lines = rewrite('FROM as-app\nWORKDIR /a\nCOPY --chmod=755 a /a\nCOPY <<A /b\nA', {}, 'docker')
  const afterFrom = lines.filter((_, at) => lines[at - 1]?.startsWith('FROM'))
  t.strictSame(afterFrom, ['MARK', 'MARK', 'MARK', 'MARK'], "helper stages are in the user's own cache, too")
})

t.test("orders need the engine of Waiter's hosts", async t => {
  const platforms = {
    platforms: ['own', 'pods'],
    platformKinds: { pods: 'kubernetes' } as const,
    defaultPlatform: 'own',
  }
  const config = createServicesConfig({ ...platforms, containers: { allowsCommands: false }, imagePlatform: 'own' })
  const context = {
    existing: undefined,
    requester: 'al',
    countLiveTokens: () => 0,
    entitlements: createSimpleEntitlements(),
    config,
  }
  const without = { ...context, config: createServicesConfig() }
  const request = (more: JsonObject = {}) => ({
    token: 'shop',
    source: 's',
    command: 'make',
    image: 'shop:1',
    dockerfile: 'FROM a\nARG A',
    description: { mem: 64, env: { A: '1', B: '2' }, ...more },
  })
  t.strictSame(planDockerfileBuild(request(), context), {
    ok: true,
    value: {
      token: 'shop',
      owner: 'al',
      user: 'al',
      source: 's',
      dockerfile: 'FROM a\nARG A',
      env: { A: '1' },
      memMb: 2_048,
    },
  })
  t.match(planDockerfileBuild(request(), without), { error: { message: /this cluster has none.* --containers/ } })
  t.match(planDockerfileBuild(request({ scheduler: 'pods' }), context), { error: { message: /Set scheduler to own/ } })
  t.match(planDockerfileBuild(request({ 'run-as-user': 'bo' }), context), { error: { status: 403 } })
  t.match(planBuild(request({ image: 'node' }), context), { error: { message: /with an image cannot use a build/ } })
  t.match(planBuild(request(), context), { error: { message: /allow-commands is false/ } })
  t.match(planPull(request(), context), { value: { user: 'al', image: 'shop:1' } })
  t.match(planPull(request({ 'run-as-user': 'bo' }), context), { error: { status: 403 } })
  t.match(planPull(request({ scheduler: 'pods' }), context), { value: { kind: 'unchecked', pods: true } })
  t.match(planPull(request(), without), { error: { message: /--containers/ } })
  t.match(findPlatformProblems({ image: BUILT_IMAGE, scheduler: 'pods' }, config)[0], /Set scheduler to own/)
})
