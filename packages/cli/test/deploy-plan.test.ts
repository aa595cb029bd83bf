import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { embedReleaseLine } from '@waiter/applications'
import { findTokenKeyProblems } from '@waiter/services'
import t from 'tap'
import { choosePlan } from '../../buildpack/src/choose/choose-plan.ts'
import type { Plan } from '../../buildpack/src/plan.ts'
import { composeProcfileCommand } from '../../buildpack/src/procfile.ts'
import { deriveTokenName } from '../../buildpack/src/token-name.ts'
import { openSource } from '../src/deploy/folder/open-source.ts'
import { readProject } from '../src/deploy/folder/read-project.ts'
import { createFolder, type Files, writeFiles } from './support/folders.ts'
import { mockApi } from './support/mock-api.ts'
import { planFiles } from './support/plans.ts'
import { type BodyInput, composeBody } from './support/tokens.ts'

const scripts = (scripts: object, more: object = {}): Files => ({ 'package.json': { scripts, ...more } })
const tool = (name: string): string => `npm install --prefix .waiter/tools --no-audit --no-fund ${name}`
const DEPENDS = { devDependencies: { a: '1' } }
const INSTALL = 'npm install --include=dev --no-audit --no-fund'

t.test('the start is chosen from the files of the folder', async t => {
  const vite = { build: 'tsc && vite build', dev: 'vite' }
  const angular = '{"projects": {"shop": {"builder": "@angular/build:application"}}}'
  const cases: readonly (readonly [Files, Plan['start']])[] = [
    [{ Procfile: '\uFEFF# web: no\r\nconsole: w\r\nweb:gunicorn app.wsgi \r\n' }, { cmd: 'gunicorn app.wsgi' }],
    [{ Procfile: Buffer.from('\uFEFFweb: serve\r\n', 'utf16le'), 'index.html': '' }, { cmd: 'serve' }],
    [
      { Procfile: 'web: tool', ...scripts({ start: 'x' }) },
      { cmd: 'export PATH="$PWD/node_modules/.bin:$PATH"; tool' },
    ],
    [{ Procfile: 'worker: w', ...scripts({ start: 'node ./bin/www' }) }, { cmd: 'node ./bin/www' }],
    [{ 'package.json': '\uFEFF{"scripts": {"start": "node a.js"}}\r\n', 'index.html': '' }, { cmd: 'node a.js' }],
    [scripts({ start: 'node a.js', prestart: 'x' }), { cmd: 'npm start' }],
    [scripts({ start: 'node a.js && tool' }), { cmd: 'npm start' }],
    [scripts({ start: 'PORT=5002 node a.js' }), { cmd: 'node a.js' }],
    [scripts({ start: 'cross-env DB_PORT=1 PORT=80 B=c nodemon a.js' }), { cmd: 'DB_PORT=1 B=c node a.js' }],
    [scripts({ start: 'DB_PORT=1 node a.js' }), { cmd: 'npm start' }],
    [scripts({ start: 'nodemon a.js' }), { cmd: 'node a.js' }],
    [{ ...scripts({ start: 'node --env-file=.env a.js' }), '.env': '' }, { cmd: 'node a.js' }],
    [{ ...scripts({}), 'server.js': '' }, { cmd: 'node server.js' }],
    [scripts({ start: 'next start', build: 'next build' }), { cmd: 'npm start' }],
    [scripts({ start: 'nest start', 'start:prod': 'x', build: 'nest build' }), { cmd: 'npm run start:prod' }],
    [scripts({ start: 'vite-node server.ts', build: 'vite build' }), { cmd: 'npm start' }],
    [scripts({ start: 'vite build && node a.js', build: 'vite build' }), { cmd: 'npm start' }],
    [{ ...scripts(vite), 'index.html': '' }, { static: 'dist' }],
    [{ ...scripts(vite), 'server.js': '' }, { static: 'dist' }],
    [scripts({ ...vite, start: 'vite --open' }), { static: 'dist' }],
    [scripts({ ...vite, start: 'vite preview' }), { static: 'dist' }],
    [scripts({ ...vite, start: 'npm run dev' }), { static: 'dist' }],
    [scripts({ start: 'react-scripts start', build: 'react-scripts build' }), { static: 'build' }],
    [
      { ...scripts({ start: 'ng serve', build: 'ng build' }), 'angular.json': angular },
      { static: 'dist/shop/browser' },
    ],
    [{ 'index.html': '', ...scripts({ test: 'x' }) }, { static: '.' }],
    [{ 'index.html': '', 'waiter-app.yaml': '# Nothing yet.\n' }, { static: '.' }],
    [{ 'site/index.html': '', 'waiter-app.yml': 'static: ./site/' }, { static: 'site' }],
    [{ Procfile: 'web: a', 'waiter-app.yaml': '\uFEFFcmd: b\r\n' }, { cmd: 'b' }],
  ]
  for (const [files, start] of cases) t.strictSame((await planFiles(t, files)).start, start, JSON.stringify(files))
})

t.test('the build is chosen from the scripts and the lock file', async t => {
  const server = scripts({ start: 'x' }, DEPENDS)
  const cases: readonly (readonly [Files, string | undefined])[] = [
    [scripts({ start: 'x' }, { dependencies: {} }), undefined],
    [scripts({ start: 'x', build: 'y' }), 'npm run build'],
    [scripts({ build: 'y' }, DEPENDS), `${INSTALL} && npm run build && rm -rf node_modules`],
    [scripts({ build: 'react-scripts build' }), 'CI=false npm run build && rm -rf node_modules'],
    [server, INSTALL],
    [
      { ...server, 'package-lock.json': '', 'yarn.lock': '' },
      `npm ci --include=dev --no-audit --no-fund || ${INSTALL}`,
    ],
    [{ ...server, 'package-lock.json': '', '.gitignore': 'package-lock.json' }, INSTALL],
    [{ ...server, 'yarn.lock': '# yarn lockfile v1' }, `${tool('yarn@1')} && yarn install --production=false`],
    [
      { ...server, 'yarn.lock': 'resolved "https://registry.yarnpkg.com/a.tgz"' },
      `${tool('yarn@1')} && sed -i "s#https://registry.yarnpkg.com#$(npm config get registry | sed 's,/$,,')#" yarn.lock && yarn install --production=false`,
    ],
    [
      { ...server, 'yarn.lock': '__metadata:\n  version: 8', '.yarnrc.yml': 'npmRegistryServer: x' },
      `${tool('@yarnpkg/cli-dist@4')} && export YARN_ENABLE_TELEMETRY=0 YARN_NODE_LINKER=node-modules && yarn install`,
    ],
    [
      scripts({ start: 'x' }, { ...DEPENDS, packageManager: 'yarn@1.22.0' }),
      `${tool('yarn@1')} && yarn install --production=false`,
    ],
    [{ ...server, 'pnpm-lock.yaml': "lockfileVersion: '6.0'" }, `${tool('pnpm@8')} && pnpm install --no-prod`],
    [
      scripts({ start: 'x' }, { ...DEPENDS, packageManager: 'pnpm@10.1.0+sha512.ab' }),
      `${tool('pnpm@10.1.0')} && pnpm install --no-prod`,
    ],
    [{ ...server, 'waiter-app.yaml': 'cmd: other' }, INSTALL],
    [{ ...server, 'waiter-app.yaml': 'build: make' }, 'make'],
    [{ ...server, 'waiter-app.yaml': 'build: false' }, undefined],
  ]
  for (const [files, build] of cases) t.equal((await planFiles(t, files)).build, build, JSON.stringify(files))
})

t.test('a folder that cannot be deployed gets an error that says what to write', async t => {
  const cases: readonly (readonly [Files, RegExp])[] = [
    [{ 'README.md': '' }, /in waiter-app.yaml, for example:\n {2}cmd: /],
    [{ 'go.mod': '' }, /build: go build -o server \.\n {2}cmd: \.\/server/],
    [{ 'public/index.html': '' }, /static: public/],
    [{ 'dist/index.html': '', '.gitignore': 'dist', 'waiter-app.yaml': 'static: dist' }, /!dist in \.waiterignore/],
    [{ 'package.json': '{\n"scripts": {},\n}' }, /^package\.json:\d: not valid JSON \(remove the comma/],
    [{ 'waiter-app.yaml': 'cmd: a\nmemm: 1' }, /^waiter-app\.yaml:2: memm: there is no such key; did you mean mem\?/],
    [
      { 'waiter-app.yaml': 'cmd: a\nschedule: [{cron: 0 25 * * *, call: /a}]' },
      /^waiter-app\.yaml: schedule\[0\]\.cron: .* hour/,
    ],
    [{ 'waiter-app.yaml': 'cmd: a\nstatic: b' }, /:2: static: write either static or cmd/],
    [{ 'waiter-app.yaml': 'static: a/../..' }, /static: name a directory inside the folder/],
    [
      { 'waiter-app.yaml': 'build: [a, b]\nbuild-mem: x\nrelease: a\ntoken: 1a\nbuild-secrets: [A=b]' },
      /:1: build.*:2: build-mem.*:3: release.*:4: token.*:5: build-secrets/s,
    ],
    [{ 'waiter-app.yaml': 'cmd: a\n---\ncmd: b' }, /:3: write one map/],
  ]
  for (const [files, message] of cases) await t.rejects(planFiles(t, files), { message }, JSON.stringify(files))
})

t.test('notes name the parts of a folder that will not work', async t => {
  const notesOf = async (files: Files): Promise<string> => (await planFiles(t, files)).notes.join('\n')
  const site = scripts({ build: 'vite build' }, { devDependencies: { vite: '7' } })
  t.match(await notesOf({ ...site, 'vite.config.js': "  base: 'https://cdn.test/'," }), /loads its files from https:/)
  t.equal(await notesOf({ ...site, 'vite.config.js': "  base: '/'," }), '')
  t.match(await notesOf({ Procfile: 'web: a\nconsole: b', 'requirements.txt': '' }), /not: console/)
})

t.test("a site is also served below Vite's base", async t => {
  const plan = await planFiles(t, { ...scripts({ build: 'vite build' }), 'vite.config.js': "  base: '/repo/'," })
  const body = composeBody({ token: 'shop', plan, fileKeys: {}, stored: {}, user: 'al', routerUrl: 'http://a' })
  t.match(body['cmd'], / dist \/repo$/)
})

t.test('servers of a Procfile that ignore $PORT get it as an argument', async t => {
  const argumentsOf = (web: string): string =>
    execFileSync('/bin/sh', ['-c', `echo ${composeProcfileCommand(web)}`], { env: { PORT: '7' } }).toString()
  t.equal(argumentsOf('python manage.py runserver --noreload'), 'python manage.py runserver --noreload 0.0.0.0:7\n')
  t.equal(argumentsOf('flask --app a run'), 'flask --app a run --host 0.0.0.0 --port 7\n')
  t.equal(argumentsOf('uvicorn a:app'), 'uvicorn a:app --host 0.0.0.0 --port 7\n')
  t.equal(argumentsOf('uvicorn a:app --port=$PORT'), 'uvicorn a:app --port=7\n')
  t.equal(argumentsOf('gunicorn -k uvicorn.workers.UvicornWorker a'), 'gunicorn -k uvicorn.workers.UvicornWorker a\n')
})

t.test('a release line in cmd runs before the server until it has succeeded once', async t => {
  const cwd = createFolder(t, {})
  const command = embedReleaseLine(`echo "it's" release; test -e ready # a comment`, 'echo web')
  const run = (): unknown[] => {
    const { status, stdout } = spawnSync('/bin/sh', ['-c', command], { cwd, encoding: 'utf8' })
    return [status, stdout]
  }
  t.strictSame(run(), [1, "it's release\n"])
  writeFiles(cwd, { ready: '' })
  t.strictSame(run(), [0, "it's release\nweb\n"])
  t.strictSame(run(), [0, 'web\n'])
})

t.test('the name of any folder gives a token name that is a host name', async t => {
  const names = {
    shop: 'shop',
    'My Café_2 (copy)': 'my-cafe-2-copy',
    'example.com': 'example.com',
    '.hidden.': 'hidden',
    '2048': 'app-2048',
    x: 'app-x',
    localhost: 'app-localhost',
    'shop-1.2.3': 'shop-1-2-3',
    ['a'.repeat(255)]: 'a'.repeat(59),
  }
  for (const [folder, token] of Object.entries(names)) t.equal(deriveTokenName(folder), token)
  t.match(deriveTokenName('网站'), /^app-[0-9a-f]{6}$/)
  t.not(deriveTokenName('网站'), deriveTokenName('商店'))
})

t.test('a static site answers only Waiter if it needs a login and routers serve it', async t => {
  const plan = await planFiles(t, { 'index.html': 'home' })
  const compose = (fileKeys: NonNullable<BodyInput['fileKeys']>, stored = {}) =>
    composeBody({ token: 'shop', plan, fileKeys, stored, user: 'al', routerUrl: 'http://localhost' })
  const first = compose({})
  t.match(first, { cmd: / --private /, 'health-check-authentication': 'standard' })
  for (const keys of [
    { authentication: 'disabled' },
    { 'health-check-authentication': 'disabled' },
    { 'routing-mode': 'headless' },
  ]) {
    const body = compose(keys, first)
    t.notMatch(body['cmd'], '--private', JSON.stringify(keys))
    t.not(body['health-check-authentication'], 'standard')
  }
})

t.test('the token to write', async t => {
  const plan = await planFiles(t, scripts({ start: 'node a.js' }))
  const compose = (input: Partial<BodyInput>) =>
    composeBody({ token: 'shop', plan, fileKeys: {}, stored: {}, user: 'al', routerUrl: 'http://localhost', ...input })
  const first = compose({})
  t.strictSame(first, {
    cmd: 'node a.js',
    'deploy-plan': 'Node',
    'concurrency-level': 80,
    cpus: 0.5,
    mem: 512,
    'termination-grace-period-secs': 30,
    env: { NODE_ENV: 'production' },
    'run-as-user': 'al',
  })

  const updated = {
    ...first,
    mem: 99,
    owner: 'bo',
    'run-as-user': 'bo',
    hosts: ['a.example'],
    env: { A: '1', NODE_ENV: 'x' },
  }
  const stored = { ...updated, cmd: 'old', version: '1', release: 'sha256:0', root: 'r', 'last-update-user': 'bo' }
  t.strictSame(compose({ stored }), updated, 'keys of waiter update are kept')

  const env = Object.fromEntries(Array.from({ length: 90 }, (_, index) => [`A_VERY_LONG_NAME.${index}`, 'x']))
  const fileKeys = { env, metadata: { team: 'a' }, 'min-instances': 1 }
  const withFile = compose({ stored, fileKeys })
  t.strictSame(withFile['env'], { ...updated.env, ...env })
  t.strictSame(findTokenKeyProblems(withFile), [])
  t.strictSame(compose({ stored: withFile, fileKeys }), withFile, 'the same folder gives the same token')
  t.strictSame(compose({ stored: withFile }), updated, 'keys that leave the file leave the token')
  t.equal(compose({ stored, fileKeys: { mem: 7 } })['mem'], 7, 'the file wins')

  t.equal(compose({ fileKeys: { 'data-directory': true } })['single-instance'], true)
  const site = compose({ plan: await planFiles(t, { 'index.html': '' }) })
  t.equal(site['health-check-url'], '/')
  t.equal(compose({ stored: site })['health-check-url'], undefined)

  const django = await planFiles(t, { Procfile: 'web: gunicorn a', 'manage.py': '' })
  const local = compose({ plan: django })
  t.equal(local['health-check-host'], 'shop.localhost')
  const hosts = ['*.example.com', 'example.com/api']
  t.equal(compose({ plan: django, stored: local, fileKeys: { hosts } })['health-check-host'], 'example.com')
})

t.test('--init writes a file that describes the same service, and --dry-run lists the files', async t => {
  const { runHere: run, directory } = await mockApi(t, (_, response) => response.writeHead(404).end())
  const folders = {
    'My App': scripts({ start: 'x' }, DEPENDS),
    site: { 'index.html': '' },
    web: { Procfile: `web: a "b" #c\nrelease: d` },
  }
  for (const [name, files] of Object.entries(folders)) {
    writeFiles(join(directory, name), files)
    const describe = async () => {
      const project = await readProject(directory, name)
      const plan = choosePlan(project, openSource(project))
      const input = { token: 'shop', plan, fileKeys: project.file.keys, stored: {}, user: 'al', routerUrl: 'http://a' }
      return [project.chosen.paths, plan.build, composeBody(input)]
    }
    const before = await describe()
    t.match(await run(['deploy', name, '--init']), { code: 0, stdout: `Wrote ${name}/waiter-app.yaml.\n` })
    t.strictSame(await describe(), before)
  }
  t.match(
    readFileSync(join(directory, 'My App/waiter-app.yaml'), 'utf8'),
    /^token: my-app\nbuild: npm .*\ncmd: npm start$/m,
  )
  t.notMatch(readFileSync(join(directory, 'web/waiter-app.yaml'), 'utf8'), /concurrency-level|auto-tune/)
  t.match(await run(['deploy', 'site', '--init']), { code: 1, stderr: /already a file site\/waiter-app.yaml/ })
  t.match(await run(['deploy', 'site', '-n']), { code: 0, stdout: /^index.html\n$/, stderr: /static: \./ })
  t.match(await run(['deploy', 'site', '--name', 'a b']), { code: 2, stderr: /--name: / })
  const missing = await run(['deploy', 'absent', '--json'])
  t.strictSame([missing.code, JSON.parse(missing.stdout).error.code], [2, 'WTR_USAGE'])
})

t.test('at a terminal, --name says how to keep the name, unless the folder has one', async t => {
  const cli = await mockApi(t, (_, response) => response.writeHead(404).end())
  writeFiles(cli.directory, { 'site/index.html': '' })
  const deploy = async (name: string, options = {}) =>
    (await cli.runHere(['deploy', 'site', '--dry-run', '--name', name], options)).stderr
  const terminal = { columns: 80 }
  t.match(await deploy('shop', terminal), /token is site\. .* write in site\/waiter-app\.yaml: token: shop$/m)
  t.notMatch(await deploy('shop'), /--name/, 'piped output has no reminder')
  t.notMatch(await deploy('site', terminal), /--name/)
  cli.file('site/waiter-app.yaml', 'token: shop')
  t.notMatch(await deploy('preview', terminal), /--name/)
})
