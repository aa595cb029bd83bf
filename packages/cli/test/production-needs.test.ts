import { execFileSync } from 'node:child_process'
import type { JsonObject } from '@waiter/documents'
import t from 'tap'
import type { Circumstances } from '../../buildpack/src/production/meet-needs.ts'
import { readProject } from '../src/deploy/folder/read-project.ts'
import { adviseNewToken, adviseOnData } from '../src/deploy/read/advice.ts'
import { createFolder, type Files } from './support/folders.ts'
import { DJANGO, deploy, EXISTING, flask, HOSTS, node, run } from './support/needs.ts'
import { planFiles, planFolder } from './support/plans.ts'

t.test('a port that is written into the code of a Node server is moved, unless that could break it', async t => {
  const rows: readonly (readonly [code: string, isMoved: boolean, page?: string])[] = [
    ['app.listen(3000)', true],
    [`const port = 3000;\r\napp.listen(port, () => console.log(\`http://localhost:\${port}\`))`, true],
    ['const port = 3000 // mine\nfastify.listen({ port })', true],
    ['fastify.listen({ port: 3000, host })', true],
    ['app.listen(process.env.PORT || 3000)', false],
    ['const port = process.env.PORT || 3000\napp.listen(port)', false],
    ['const port = 3000 + offset\napp.listen(port)', false],
    ['app.listen(0)', false],
    ['Hapi.server({ port: 3000 })\nmetrics.listen(9090)', false],
    ["app.listen(3000)\nfetch('http://localhost:3000/a').then(r => console.log(r))", false],
    ["app.listen(3000)\nhttp.get({ host: 'localhost', port: 3000 })", false],
    ['serve(app)\nmetrics.listen(9090)', false],
    ['bot.start(process.env.PORT)\nmetrics.listen(9090)', false],
    ['new WebSocketServer({ port: 8080 })\napp.listen(3000)', false],
    ["require('socket.io')(8080)\napp.listen(3000)", false],
    ['app.listen(process.env.PORT); metrics.listen(9090)', false],
    ["app.listen(3000)\nfetch('http://localhost:3000/api')", false],
    [`const port = 3000\napp.listen(port)\nfetch(\`http://127.0.0.1:\${port}/api\`)`, false],
    ['app.listen(3000)', false, '<form action="http://localhost:3000/">'],
  ]
  for (const [code, isMoved, page = ''] of rows) {
    const { body } = await deploy(t, { ...node('express', code), 'public/index.html': page })
    t.equal(String(body['cmd']).includes('move-port'), isMoved, code)
  }
  for (const [start, isMoved] of [
    ['node migrate.js && nodemon server.js', true],
    ['next start', false],
    ['API=http://localhost:3000 node server.js', false],
    ['node server.js & next start', false],
    ['node server.js && next start', false],
  ] as const) {
    const { body } = await deploy(t, { 'package.json': { scripts: { start } }, 'server.js': 'app.listen(3000)' })
    t.equal(String(body['cmd']).includes('move-port'), isMoved, start)
  }
  const files = node('express', 'app.listen(3000)')
  t.notMatch((await deploy(t, files, { 'fixed-port': 4000 })).body['cmd'], /move-port/)
  t.notMatch((await deploy(t, files, { env: { API: 'http://localhost:3000/api' } })).body['cmd'], /move-port/)
  const { cmd } = (await deploy(t, files)).body
  const { plan } = await deploy(t, { ...files, 'waiter-app.yaml': { cmd } })
  t.match([plan.start, plan.files], [{ cmd }, { '.waiter/move-port.cjs': /3000/ }], 'a copied command gets the script')
})

t.test('a missing directory for uploads is created, unless the application prepares it', async t => {
  const multer = "diskStorage({ destination: (req, file, cb) => cb(null, 'public/uploads/') })"
  const rows: readonly (readonly [Files, boolean, JsonObject?])[] = [
    [node('multer', multer), true],
    [{ ...node('multer', multer), 'public/uploads/.gitkeep': '' }, false],
    [node('multer', `${multer}\nfs.mkdirSync('public/uploads')`), false],
    [{ ...node('multer', multer), 'start.sh': 'ln -s /srv/files public/uploads' }, false],
    [node('multer', multer), false, { 'release-cmd': 'ln -sfn "$WAITER_DATA" public/uploads' }],
    [flask("app.config['UPLOAD_FOLDER'] = 'public/uploads'"), true],
  ]
  for (const [files, isCreated, keys] of rows) {
    const { body } = await deploy(t, files, keys)
    t.equal(String(body['cmd']).includes('mkdir -p public/uploads; '), isCreated, JSON.stringify([files, keys]))
  }
})

t.test('servers get their variables for production, unless the user has set them', async t => {
  const names = 'example.com,shop.localhost,shop'
  const rows: readonly (readonly [Files, string, string])[] = [
    [DJANGO, 'FORWARDED_ALLOW_IPS', '*'],
    [{ ...flask(), Procfile: 'web: gunicorn app:app' }, 'FORWARDED_ALLOW_IPS', '*'],
    [DJANGO, 'DJANGO_EXTRA_HOSTS', `${names},.example.org`],
    [node('@angular/ssr'), 'NG_ALLOWED_HOSTS', `${names},*.example.org,localhost`],
    [node('@angular/ssr'), 'NG_TRUST_PROXY_HEADERS', 'x-forwarded-for,x-forwarded-host,x-forwarded-proto'],
    [node('@astrojs/node'), 'HOST', '0.0.0.0'],
    [{ 'requirements.txt': 'dash', 'app.py': 'app = Dash()\napp.run()' }, 'HOST', '0.0.0.0'],
    [{ ...node('@sveltejs/adapter-node'), Procfile: 'web: node build' }, 'PROTOCOL_HEADER', ''],
    [node('next-auth'), 'AUTH_TRUST_HOST', 'true'],
    [node('next-auth', 'import "next-auth/providers/resend"'), 'AUTH_TRUST_HOST', ''],
  ]
  for (const [files, name, value] of rows) {
    const { cmd } = (await deploy(t, files, HOSTS)).body
    t.strictSame([run(cmd, name), run(cmd, name, { [name]: 'own' })], [value, 'own'], name)
  }
  const { cmd } = (await deploy(t, DJANGO)).body
  t.equal(run(cmd, 'FORWARDED_ALLOW_IPS', { HOST: '127.0.0.1' }), '', 'a server on loopback trusts nobody else')
})

t.test('an existing token gets the command and the keys of a new one', async t => {
  const files = { ...DJANGO, 'requirements.txt': 'django\nchannels[daphne]\npython-socketio' }
  const fresh = await deploy(t, files)
  t.match(fresh.body, { 'max-instances': 1, 'keep-warm-secs': 300, cmd: /daphne -b/ })
  for (const stored of [EXISTING, { cmd: 'serve' }, fresh.body]) {
    const { body, plan } = await deploy(t, files, {}, { stored })
    t.strictSame([body, plan.files], [fresh.body, fresh.plan.files], JSON.stringify(stored))
  }
  const local = await deploy(t, files, {}, { stored: fresh.body, routerUrl: 'http://127.0.0.1:9091' })
  t.strictSame(local.body, fresh.body)
})

t.test('Auth.js trusts no host if any file may mail a link', async t => {
  const many = Object.fromEntries(Array.from({ length: 500 }, (_, index) => [`${index}.js`, '']))
  const rows: readonly (readonly [Files, boolean])[] = [
    [{ 'auth.tsx': "providers: [{ id: 'mail', type: 'email' }]" }, false],
    [{ ...many, 'app/.server/auth.jsx': `${'\n'.repeat(200_000)}sendVerificationRequest` }, false],
    [{ 'auth.ts': "providers: [Credentials({ credentials: { email: { label: 'a', type: 'email' } } })]" }, true],
  ]
  for (const [files, trusts] of rows) {
    const { body, said } = await deploy(t, { ...node('next-auth'), ...files })
    t.strictSame([String(body['cmd']).includes('AUTH_TRUST_HOST'), said.includes('AUTH_URL')], [trusts, !trusts])
  }
})

t.test('the added defaults are named, unless the user overrides them', async t => {
  t.match((await deploy(t, DJANGO)).said, /cmd also gets: .*DJANGO_EXTRA_HOSTS; FORWARDED_ALLOW_IPS=\*/)
  t.strictSame((await deploy(t, flask(), { env: { FORWARDED_ALLOW_IPS: '10.0.0.1' } })).said, '')
})

t.test('Gunicorn stays if Daphne would serve no pages', async t => {
  for (const files of [
    { 'requirements.txt': 'django\nchannels==2.4.0\ndaphne' },
    { 'shop/asgi.py': 'application = ProtocolTypeRouter({"http": AsgiHandler()})' },
    { 'shop/asgi.py': 'get_asgi_application()\napplication = ProtocolTypeRouter({"websocket": chat})' },
  ]) {
    const project = { ...DJANGO, 'requirements.txt': 'django\nchannels[daphne]', ...files }
    t.match((await deploy(t, project, {}, { skipChecks: ['websockets'] })).body['cmd'], /gunicorn/)
    const said = await deploy(t, project).then(
      ({ said }) => said,
      error => error.message,
    )
    t.match(said, /get_asgi_application/)
  }
})

t.test('what no default can mend gets its lines, until they are written', async t => {
  const secure = 'session({ cookie: { secure: settings.isSecure } })'
  const own = { ...DJANGO, Procfile: 'web: gunicorn shop.wsgi' }
  const rows: readonly (readonly [Files, string, JsonObject | string])[] = [
    [
      { ...node('@sveltejs/adapter-node'), Procfile: 'web: node build' },
      'PROTOCOL_HEADER: x',
      { env: { ORIGIN: 'x' } },
    ],
    [node('express-session', secure), "app.set('trust proxy', 1)", 'server.js'],
    [node('@fastify/session'), 'Fastify({ trustProxy: true })', 'server.js'],
    [node('@astrojs/node'), "allowedDomains: [{ hostname: 'example.com' }", 'astro.config.mjs'],
    [own, 'ALLOWED_HOSTS = [*ALLOWED_HOSTS, "example.com"]', 'shop/settings.py'],
    [flask('os.getenv("SECRET_KEY")'), 'secrets set shop SECRET_KEY --create', { env: { SECRET_KEY: 'x' } }],
    [flask('URI = "sqlite:///a.db"', 'flask-sqlalchemy'), 'keep: [instance]', { keep: ['instance'] }],
    [node('sqlite3', "sqlite.open(join(__dirname, 'var', 'a.db'))"), 'keep: [var/a.db]', { keep: ['var'] }],
  ]
  for (const [files, line, remedy] of rows) {
    t.match((await deploy(t, files, HOSTS)).said, line, line)
    const after =
      typeof remedy === 'string'
        ? await deploy(t, { ...files, [remedy]: `${files[remedy] ?? ''}\n${line}` }, HOSTS)
        : await deploy(t, files, { ...HOSTS, ...remedy })
    t.notMatch(after.said, line)
  }
})

t.test('one keep line covers databases, uploads and JSON files', async t => {
  const django = (code: string): Files => ({ ...DJANGO, 'shop/settings.py': code })
  const name = "'NAME': BASE_DIR / 'db.sqlite3',"
  const media = django(`BASE_DIR = Path(__file__).resolve().parent.parent\n${name}\nMEDIA_ROOT = BASE_DIR / 'media/'`)
  const json = node('express', "const file = path.join(__dirname, 'data', 'a.json') // All\nfs.writeFileSync(file, '')")
  const inner = "DATABASE_URI = 'sqlite:///' + os.path.join(os.path.dirname(app.root_path), os.getenv('DB', 'a.db'))"
  const rows: readonly (readonly [Files, string | undefined, JsonObject?])[] = [
    [media, 'db.sqlite3, media'],
    [media, 'db.sqlite3, media', { keep: ['db.sqlite3'] }],
    [media, undefined, { keep: ['db.sqlite3', 'media/'] }],
    [media, undefined, { keep: [] }],
    [media, 'media', { env: { DATABASE_URL: 'postgres://db/shop' } }],
    [{ ...media, 'media/site.css': '' }, 'db.sqlite3'],
    [django('"NAME": os.path.join(BASE_DIR, "db.sqlite3"),'), 'db.sqlite3'],
    [django(`# ${name}`), undefined],
    [django('"ENGINE": "django.db.backends.sqlite3",\n"NAME": ":memory:",'), undefined],
    [django("{'ENGINE': 'django_prometheus.db.backends.sqlite3', 'NAME': ':memory:'}"), undefined],
    [django('"ENGINE": "django.db.backends.sqlite3",\n"NAME": "shop.db",'), 'shop.db'],
    [django("'NAME': Path(os.environ.get('WAITER_DATA', BASE_DIR)) / 'db.sqlite3',"), undefined],
    [{ Procfile: 'web: a', 'src/manage.py': 'import django', 'src/shop/settings.py': name }, 'src/db.sqlite3'],
    [{ ...flask(), 'shop/__init__.py': inner }, 'a.db'],
    [{ ...flask(), 'shop/__init__.py': inner }, 'b.db', { env: { DB: 'b.db' } }],
    [flask(), 'a.db', { env: { DATABASE_URL: 'sqlite:///./a.db' } }],
    [flask('A = "a.json"\nopen(A, "w")\nopen("b.json")\napp.config["UPLOAD_FOLDER"] = "up"'), 'a.json, up'],
    [flask('A = A + A\nUPLOAD_DIR = A\nUPLOAD_PATH = "/srv"\nUPLOAD_FOLDER = "../up"\nMEDIA_ROOT = f((('), undefined],
    [{ Procfile: 'web: php -S a', 'index.php': '', 'data/.gitkeep': '', 'cache/.gitkeep': '' }, 'data'],
    [flask('sqlite3.connect("cache.sqlite")'), undefined],
    [flask('sqlite3.connect("geocaches.sqlite")'), 'geocaches.sqlite'],
    [json, 'data'],
    [{ ...json, 'data/countries.json': '' }, 'data/a.json'],
    [
      { ...json, Dockerfile: 'FROM node\nWORKDIR /app\nCOPY . .', 'waiter-app.yaml': 'dockerfile: Dockerfile' },
      '/app/data',
    ],
    [node('multer', "multer({ dest: process.env.UP || 'up/' })"), 'up'],
  ]
  for (const [files, expected, keys] of rows)
    t.strictSame(
      /keep: \[(.*)\]/.exec((await deploy(t, files, keys)).dataNote ?? '')?.[1],
      expected,
      JSON.stringify([files, keys]),
    )
  const directory = createFolder(t, media)
  t.match(adviseOnData(await readProject(directory, '.'), await planFolder(directory)), 'keep: [db.sqlite3, media]')
})

t.test('a release step is advised if nothing creates the tables', async t => {
  const django = { ...DJANGO, 'shop/settings.py': 'DATABASES = {}' }
  const once = { ...flask(), 'init_db.py': 'run("CREATE TABLE a")' }
  const command = (line: string) => flask(`@app.cli.command()\ndef init_db(drop):\n    ${line}\n    db.create_all()`)
  const rows: readonly (readonly [Files, string?])[] = [
    [{ ...django, Procfile: 'web: gunicorn shop.wsgi' }, 'python manage.py migrate --noinput'],
    [{ ...django, Procfile: 'web: gunicorn shop.wsgi\nrelease: ./step' }],
    [{ ...django, Procfile: 'web: ./start.sh', 'start.sh': 'python manage.py migrate' }],
    [django],
    [{ ...flask('', 'flask-migrate'), 'migrations/env.py': '' }, 'FLASK_APP=app:app flask db upgrade'],
    [{ ...flask('', 'alembic'), 'alembic.ini': '' }, 'alembic upgrade head'],
    [{ ...node('prisma'), 'prisma/migrations/1/migration.sql': '' }, 'npx prisma migrate deploy'],
    [command('if drop: db.drop_all()'), 'FLASK_APP=app:app flask init-db'],
    [command('db.drop_all()')],
    [{ ...flask(), 'db_create.py': 'run("CREATE TABLE IF NOT EXISTS a")' }, 'python db_create.py'],
    [{ ...flask('import db_create'), 'db_create.py': 'run("CREATE TABLE IF NOT EXISTS a")' }],
    [once],
  ]
  for (const [files, step] of rows) {
    t.strictSame(/release-cmd: (.*)/.exec((await deploy(t, files)).said)?.[1], step, JSON.stringify(files))
    t.notMatch((await deploy(t, files, { 'release-cmd': 'true' })).said, 'release-cmd')
  }
  t.match((await deploy(t, command('db.drop_all()'))).said, /waiter run \w+ -- 'FLASK_APP=app:app flask init-db'/)
  t.match((await deploy(t, once)).said, /waiter run \w+ -- 'python init_db\.py'/)
  const models = { ...django, 'cart/models.py': 'class Item(models.Model): pass' }
  t.match((await deploy(t, models)).said, 'makemigrations cart')
  t.notMatch((await deploy(t, { ...models, 'cart/migrations/0001_initial.py': '' })).said, 'makemigrations')
})

t.test('PHP runs with Apache, and beside a site its owner must choose', async t => {
  const php = { 'index.php': '<?php session_start();', 'data/.keep': '' }
  t.match(await deploy(t, php), { body: { cmd: /apache\.sh \.$/, affinity: 'cookie' }, said: 'keep: [data]' })
  t.match(await planFiles(t, { ...php, 'public/index.php': '<?php run();' }), { start: { cmd: /apache\.sh public$/ } })
  t.match(await planFiles(t, { 'manager.php': '' }), { start: { cmd: /apache\.sh \. manager\.php$/ } })
  const board = { 'board.php': '', 'settings.php': '', 'inc/html.php': '' }
  t.match(await planFiles(t, board), { start: { cmd: /apache\.sh \. board\.php$/ } })
  await t.rejects(
    planFiles(t, { ...board, 'feed.php': '' }),
    /no index\.php.*cmd: exec sh \.waiter\/apache\.sh \. board\.php/s,
  )
  const packaged = { ...php, 'composer.json': { require: { 'a/b': '1' }, config: { 'vendor-dir': 'lib/' } } }
  t.match((await planFiles(t, packaged)).build, 'composer install')
  t.notMatch((await planFiles(t, { ...packaged, 'lib/autoload.php': '' })).build, 'composer')
  const vite = { scripts: { build: 'vite build' }, devDependencies: { vite: '*' } }
  for (const site of [{ 'index.html': '' }, { 'package.json': vite }]) {
    await t.rejects(planFiles(t, { ...php, ...site }), /cmd: exec sh \.waiter\/apache\.sh \./)
    const { files } = await planFiles(t, { ...php, ...site, 'waiter-app.yaml': 'cmd: exec sh .waiter/apache.sh .' })
    t.ok(files?.['.waiter/apache.sh'])
  }
})

t.test('the printed lines are valid settings, and their servers listen in a pod', async t => {
  const rails = { 'bin/rails': '', 'config/credentials.yml.enc': '' }
  const rows: readonly (readonly [Files, string])[] = [
    [rails, '-b 0.0.0.0 -p 80 --pid /own/server.pid'],
    [{ 'config.ru': '', Gemfile: 'puma' }, 'tcp://0.0.0.0:80'],
    [{ 'app.rb': '', Gemfile: '' }, '-o 0.0.0.0 -p 80'],
    [{ artisan: '' }, '--host 0.0.0.0 --port 80'],
  ]
  for (const [files, expected] of rows) {
    const message = await planFiles(t, files).catch(error => error.message)
    const { body } = await deploy(t, { ...files, 'waiter-app.yaml': message.match(/(?<=^ {2}).*/gm).join('\n') })
    t.match(run(body['cmd'], '*', { PORT: '80', WAITER_SANDBOX: '/own' }), expected)
  }
  t.match(adviseNewToken('shop', await readProject(createFolder(t, rails), '.'), 'rails'), [/shop RAILS_MASTER_KEY/])
})

t.test("Tomcat's lines move it to its own port", async t => {
  const files = { 'bin/catalina.sh': 'echo $CATALINA_OPTS', 'conf/server.xml': 'port="8005" port="8080"' }
  const message = await planFiles(t, files).catch(error => error.message)
  const cwd = createFolder(t, { ...files, 'waiter-app.yaml': message.match(/(?<=^ {2}).*/gm).join('\n') })
  const { build, start } = await planFolder(cwd)
  const script = `PORT=80; ${build}; cat conf/server.xml; ${Object.values(start)[0]}`
  t.match(
    String(execFileSync('/bin/bash', ['-c', script], { cwd })),
    /^port="-1" port="\$\{port.http\}"-Dport.http=80$/m,
  )
})

t.test("Next's standalone server gets its scripts and public files", async t => {
  const scripts = { build: 'next build', start: 'node .next/standalone/server.js' }
  const made = { '.next/static/a.js': '', '.next/standalone/.next/BUILD_ID': '', 'public/b.txt': '' }
  const cwd = createFolder(t, { 'package.json': { scripts, dependencies: { next: '15' } }, ...made })
  const script = `npm() { :; }; ${(await planFolder(cwd)).build}; cd .next/standalone; echo .next/static/* public/*`
  t.equal(String(execFileSync('/bin/bash', ['-c', script], { cwd })), '.next/static/a.js public/b.txt\n')
})

t.test('a workspace of sites also offers a line for a server', async t => {
  const site = { scripts: { build: 'vite build' }, devDependencies: { vite: '7' } }
  const files = { 'a/package.json': site, 'b/package.json': site, 'server/package.json': {} }
  await t.rejects(planFiles(t, { ...files, 'package.json': { workspaces: ['*'] } }), /cmd: cd server && node FILE/)
})

t.test('an application starts in its subdirectory if only that has its templates', async t => {
  const files = {
    'api/main.py':
      'import fastapi\napp = FastAPI()\nJinja2Templates(directory="pages")\ncreate_engine("sqlite:///./a.db")',
    'api/pages/a.html': '',
    'api/requirements.txt': 'fastapi',
  }
  t.match(await deploy(t, files), {
    body: { cmd: 'cd ./api && uvicorn main:app --host' },
    said: 'keep: [api/a.db]',
    plan: { doubt: '-r api/requirements.txt' },
  })
  t.match((await deploy(t, { ...files, 'pages/a.html': '' })).body['cmd'], '--app-dir api')
})

t.test("a Procfile's Panel accepts WebSockets from the token's hosts", async t => {
  const originsOf = async (origin: string) => {
    const { body } = await deploy(
      t,
      { Procfile: `web: python -m panel serve a.py --allow-websocket-origin=${origin}` },
      HOSTS,
    )
    return run(body['cmd'], 'BOKEH_ALLOW_WS_ORIGIN')
  }
  t.match(await originsOf('old.test'), /^example\.com,.*,old\.test$/)
  t.equal(await originsOf('"*"'), '')
})

t.test('run_server needs an older Dash', async t => {
  const files = { 'app.py': 'app = Dash()\napp.run_server()' }
  t.match((await deploy(t, { ...files, 'requirements.txt': 'dash' })).said, 'dash<3')
  t.notMatch((await deploy(t, { ...files, 'requirements.txt': 'dash<3' })).said, 'dash<3')
})

t.test('a certain fault stops the deployment until it is mended or skipped, and a doubtful one does not', async t => {
  const secure = node('express-session', 'session({ cookie: { secure: true } })')
  const astro = (version: string): Files => ({
    'package.json': { scripts: { start: 'node a.mjs' }, dependencies: { astro: version, '@astrojs/node': '9' } },
    'src/pages/a.astro': 'await Astro.request.formData()',
  })
  const svelte = {
    'package.json': {
      scripts: { build: 'vite build' },
      devDependencies: { '@sveltejs/kit': '2', '@sveltejs/adapter-auto': '3' },
    },
    'svelte.config.js': "import adapter from '@sveltejs/adapter-auto'",
  }
  const settings = 'INSTALLED_APPS = ["cart"]\nDATABASES = {"ENGINE": "sqlite3", "NAME": BASE_DIR / "db.sqlite3"}'
  const sqlite = { ...DJANGO, 'shop/settings.py': settings }
  const unmigrated = { ...sqlite, Procfile: 'web: gunicorn shop.wsgi' }
  const api = { artisan: '', Procfile: 'web: php artisan serve', 'bootstrap/app.php': '$app->withMiddleware($add)' }
  const laravel = { ...api, 'resources/views/cart.blade.php': "{{ asset('cart.css') }}" }
  const models = 'class Item(models.Model): pass'
  const sockets = { ...DJANGO, 'requirements.txt': 'django\nchannels', 'shop/routing.py': '{"websocket": routes}' }
  const rows: readonly (readonly [name: string | undefined, Files, JsonObject?, Partial<Circumstances>?])[] = [
    ['trust-proxy', secure],
    [undefined, { ...secure, 'examples/proxy.js': "app.set('trust proxy', 1)" }],
    [undefined, secure, { 'backend-proto': 'https' }],
    [undefined, node('express-session', "session({}); response.cookie('a', 'b', { secure: true })")],
    ['trust-proxy', node('@fastify/session', "app.register(require('@fastify/session'))")],
    ['trust-proxy', node('koa-session', "session({ secure: process.env.NODE_ENV === 'production' }, app)")],
    ['trust-proxy', laravel, HOSTS],
    [undefined, { ...laravel, 'config/trustedproxy.php': "return ['proxies' => '*'];" }, HOSTS],
    [undefined, { ...laravel, 'app/Providers/AppServiceProvider.php': "TrustProxies::at('*');" }, HOSTS],
    [undefined, api, HOSTS],
    [undefined, { ...api, 'resources/views/welcome.blade.php': '@vite([]) https://laravel.com/docs' }, HOSTS],
    ['allowedDomains', astro('^5.16.0'), HOSTS],
    [undefined, astro('^4.16.0'), HOSTS],
    [undefined, astro('^5.16.0'), HOSTS, { routerUrl: 'http://waiter.test' }],
    ['adapter-auto', svelte, HOSTS],
    [undefined, svelte, {}, { routerUrl: 'http://localhost:9091' }],
    ['migrations', unmigrated],
    [undefined, unmigrated, {}, { secrets: ['DATABASE_URL'] }],
    [undefined, unmigrated, {}, { stored: EXISTING }],
    [undefined, { ...unmigrated, 'db.sqlite3': '' }],
    ['migrations', { ...sqlite, 'cart/models.py': models }],
    [undefined, { ...sqlite, 'unused/models.py': models }],
    ['websockets', sockets],
  ]
  for (const [name, files, keys, more] of rows) {
    const skipped = await deploy(t, files, keys, more).then(
      () => undefined,
      error => /skip-checks: \[(.*)\]$/.exec(error.message) ?? [],
    )
    t.strictSame(skipped?.slice(1).join(''), name, JSON.stringify([files, keys, more]))
    if (name !== undefined) await t.resolves(deploy(t, files, keys, { ...more, skipChecks: [name] }))
  }
})

t.test('an own build must not let pip take a private name from any index', async t => {
  const index = '[[tool.uv.index]]\nname = "own"\nurl = "https://pypi.example.com/simple"'
  const plan = (build: string, more = '') =>
    planFiles(t, { ...flask(), 'pyproject.toml': index, 'waiter-app.yaml': `build: ${build}\n${more}` })
  const pip = 'python3 -m venv .venv && .venv/bin/pip install -r requirements.txt'
  await t.rejects(plan(pip), /from any index.*sh \.waiter\/install-packages\.sh.*skip-checks: \[pip\]/s)
  await t.resolves(plan(pip, 'skip-checks: [pip]'))
  await t.resolves(plan(`${pip} --index-url https://pypi.example.com/simple`))
  await t.resolves(plan('python3 -m venv .venv && sh .waiter/install-packages.sh'))
})

t.test('only a change of the migrations or the packages changes the recorded hash', async t => {
  const hashOf = async (files: Files, keys?: JsonObject) =>
    ((await deploy(t, { ...DJANGO, ...files }, keys)).body['metadata'] as JsonObject | undefined)?.['migrations']
  const first = await hashOf({})
  t.type(first, 'string')
  t.equal(await hashOf({ 'shop/views.py': 'x = 1' }), first)
  t.not(await hashOf({ 'cart/migrations/0001_initial.py': '' }), first)
  t.not(await hashOf({ 'requirements.txt': 'django==6.0' }), first)
  t.equal(await hashOf({ 'waiter-app.yaml': 'release-cmd: python manage.py migrate && ./convert' }), undefined)
})
