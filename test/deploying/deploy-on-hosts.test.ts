import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { startTraffic } from '../support/traffic.ts'
import { webAppSource } from '../support/web-app.ts'

/** The three hosts take the deployments in turn. */
const DEPLOYMENTS = 10
const HEADERS = { 'x-waiter-token': 'shop' }
/** Serves a file that only the build makes. */
const SERVER = `const text = require('fs').readFileSync('built.txt')
${webAppSource('/')}((_, response) => response.end(text)).listen(process.env.PORT)`

/** In CI, release-steps.test.ts deploys on three hosts, and versions.test.ts under traffic. */
const LONG = { skip: SKIPS_LONG_TESTS }

t.test('on three hosts, deployments, a failed build, a bad release and a rollback fail no request', LONG, async t => {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  const all = [a, await hosts.start('b', [a]), await hosts.start('c', [a])]
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const { runHere: run, directory, remove } = createCommandLine(a.url)
  t.teardown(remove)
  const buildLog = join(directory, 'builds')
  let turn = 0
  const deploy = (files: Record<string, string>) => {
    const build = `cat source.txt >> ${buildLog} && cp source.txt built.txt && sh check.sh`
    const settings = { cmd: 'exec node server.js', build, cpus: 0.1, mem: 128, 'min-instances': 3 }
    writeFiles(join(directory, 'shop'), {
      'waiter-app.yaml': settings,
      'server.js': SERVER,
      'check.sh': '',
      ...files,
    })
    return run(['deploy', 'shop', '--watch-secs', '0'], { url: all[turn++ % all.length]!.url })
  }
  const untilAllServe = (text: string) =>
    eventually(async () => {
      const answers = await Promise.all(all.map(waiter => waiter.request({ headers: HEADERS })))
      return answers.every(answer => answer.text === text) || undefined
    }, `all routers to serve ${text}`)

  const first = await deploy({ 'source.txt': '0\n' })
  t.equal(first.code, 0, 'the first deployment serves', first)
  await untilAllServe('0\n')
  const stopTraffic = await startTraffic('shop', () => all)
  t.teardown(async () => void (await stopTraffic()))
  const versions: string[] = []
  for (let number = 1; number <= DEPLOYMENTS; number++) {
    const { code, stderr } = await deploy({ 'source.txt': `${number}\n` })
    t.equal(code, 0, `deployment ${number} serves`, { stderr })
    await untilAllServe(`${number}\n`)
    versions.push((await a.api('/token?token=shop')).version)
  }
  t.match(await deploy({ 'source.txt': 'unbuilt\n', 'check.sh': 'exit 1' }), {
    code: 1,
    stderr: /token shop is unchanged/,
  })
  t.match(await deploy({ 'source.txt': 'broken\n', 'server.js': "require('left-pad')" }), {
    code: 1,
    stderr: /was withdrawn.*Cannot find module 'left-pad'/s,
  })
  await untilAllServe(`${DEPLOYMENTS}\n`)

  rmSync(join(directory, 'shop'), { recursive: true })
  t.match(await run(['rollback', 'shop', '--to', versions.at(-2) ?? '', '--wait']), { code: 0 })
  await untilAllServe(`${DEPLOYMENTS - 1}\n`)
  t.match(await run(['restart', 'shop', '--wait']), { code: 0 }, 'new instances run the old code, too')
  await untilAllServe(`${DEPLOYMENTS - 1}\n`)
  const { served, failures } = await stopTraffic()
  t.strictSame(failures, [])
  t.ok(served > 0)
  const sources = [...Array(DEPLOYMENTS + 1).keys(), 'unbuilt', 'broken']
  t.equal(readFileSync(buildLog, 'utf8'), `${sources.join('\n')}\n`, 'each release was built once')

  const late = await hosts.start('d', [a])
  await eventually(
    async () => (await late.api('/cluster/members')).members.length === 4 || undefined,
    'the fourth host',
  )
  t.match(await run(['update', 'shop', '--min-instances', '8', '--wait']), { code: 0 })
  await eventually(async () => {
    const { 'service-id': serviceId } = (await a.api('/explain?name=shop')).status
    const instances: { host: string; 'healthy?': boolean }[] = (await a.api(`/apps/${serviceId}`)).instances[
      'active-instances'
    ]
    return instances.find(one => one.host === '127.0.0.13' && one['healthy?'])
  }, 'a host that joined later to run the release')
})
