import t from 'tap'
import { removeNpmFolders, selectStarterEnvironment } from '../src/process/starter-environment.ts'

const GYP = '/usr/lib/node_modules/npm/node_modules/@npmcli/run-script/lib/node-gyp-bin'

for (const [story, path, want] of [
  ['started without npm', '/home/a/bin:/usr/bin', '/home/a/bin:/usr/bin'],
  ['npm start', `/w/x/node_modules/.bin:/w/node_modules/.bin:/node_modules/.bin:${GYP}:/usr/bin:/bin`, '/usr/bin:/bin'],
  ['npm within npm', `/w/node_modules/.bin:${GYP}:/w/node_modules/.bin:${GYP}:/usr/bin`, '/usr/bin'],
  [
    'what the user put in front',
    `/w/node_modules/.bin:${GYP}:/a/node_modules/.bin:/usr/bin`,
    '/a/node_modules/.bin:/usr/bin',
  ],
  ['the same without npm', '/a/node_modules/.bin:/usr/bin', '/a/node_modules/.bin:/usr/bin'],
  ['empty folders', `/w/node_modules/.bin:${GYP}::/usr/bin`, ':/usr/bin'],
] as const) {
  t.test(`PATH of instances: ${story}`, async t => {
    t.equal(removeNpmFolders(path), want)
  })
}

t.test('instances get PATH, locale and time zone of the shell, and nothing that could be a secret', async t => {
  const shell = {
    PATH: `/w/node_modules/.bin:${GYP}:/usr/bin`,
    LANG: 'de_DE.UTF-8',
    LC_TIME: 'C',
    TZ: 'Europe/Berlin',
    HOME: '/root',
    AWS_SECRET_ACCESS_KEY: 'x',
    npm_config_token: 'x',
    LC_: 'x',
  }
  t.strictSame(selectStarterEnvironment(shell), {
    PATH: '/usr/bin',
    LANG: 'de_DE.UTF-8',
    LC_TIME: 'C',
    TZ: 'Europe/Berlin',
  })
  t.match(selectStarterEnvironment({}).PATH, '/usr/bin')
})
