import {
  BUILT_IMAGE,
  createServicesConfig,
  createSimpleEntitlements,
  type JsonObject,
  planBuild,
  planDockerfileBuild,
  planPull,
  readDockerfile,
  renderDockerfile,
} from '@waiter/services'
import t from 'tap'
import { findPlatformProblems } from '../src/description/own-hosts.ts'

/** Returns the lines for the engine. The id of an image is its name in angle brackets. */
function rewrite(text: string, env: Record<string, string> = {}): readonly string[] {
  const read = readDockerfile(text, env)
  if (!read.ok) return [`${read.error.line}: ${read.error.message}`]
  const ids = new Map(read.value.images.map(name => [name, `<${name}>`]))
  return renderDockerfile(read.value, { ids, mark: 'MARK', end: 'END' }).trimEnd().split('\n')
}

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
HEALTHCHECK --interval=5s CMD true`
  t.strictSame(rewrite(text, { NODE: '24' }), [
    '# escape=\\',
    'ARG NODE=22 FLAVOUR',
    `ARG BASE="node:\${NODE}-\${FLAVOUR:-slim}"`,
    'FROM <node:24-slim> AS waiter-stage-0',
    'MARK',
    'RUN npm ci   && npm run build',
    'LABEL a=b',
    'MARK',
    'FROM waiter-stage-0 AS waiter-stage-1',
    'MARK',
    'FROM scratch AS waiter-stage-2',
    'MARK',
    'COPY --from=waiter-stage-0 --chown=1:1 /app /app',
    'COPY --from=waiter-stage-1 ["a b", "/"]',
    'COPY --from=<tools:1> /x /x',
    'ADD ["app.tar","$HOME/"]',
    'HEALTHCHECK --interval=5s CMD true',
    'END',
  ])
  t.strictSame(rewrite('# escape=`\nFROM a\nRUN b `\nc\\').slice(3), ['RUN b c\\', 'END'])
  t.equal(rewrite('FROM later\nFROM a AS later')[1], 'FROM <later> AS waiter-stage-0', 'a later stage is no stage yet')
})

t.test('an instruction that the engine must not get is refused with its line', async t => {
  for (const [line, message] of [
    ['ADD https://example.com/a /', /plain paths/],
    ['ADD ["a", "http\\u003a//example.com/a", "/"]', /plain paths/],
    ['ADD $URL /', /plain paths/],
    ['ADD git@example.com:a/b.git /', /plain paths/],
    ['RUN --network=host true', /--network=host" is not supported/],
    ['RUN --mount=type=bind,from=other true', /--mount.* is not supported/],
    ['COPY --"from"=other / /', /is not supported/],
    ['COPY --chown=1\u00a0--FROM=other / /', /is not supported/],
    ['COPY \x85--from=other / /', /control character/],
    ['COPY --chown=other--from / /', /is not supported/],
    ['COPY --from=0 / /', /earlier stage/],
    ['COPY --from= / /', /earlier stage/],
    ['ONBUILD COPY --from=other / /', /ONBUILD/],
    ['RUN <<EOF', /Here-documents/],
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
  t.match(rewrite(Array.from({ length: 17 }, (_, at) => `FROM image${at}`).join('\n'))[0], /^17: .*at most 16 images/)
})

t.test("orders need the engine of Waiter's hosts", async t => {
  const platforms = {
    platforms: ['own', 'pods'],
    remotePlatforms: ['pods'],
    podPlatforms: ['pods'],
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
      memMb: 64,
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
