import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { loadSettings } from '../src/config/load-settings.ts'
import { parseOptions } from '../src/launcher/options.ts'

const settings = loadSettings('deploy/mesos/waiter.yaml')

for (const name of ['control', 'routers'])
  t.test(`Waiter accepts the command line of deploy/mesos/${name}.json`, async t => {
    const app = JSON.parse(readFileSync(`deploy/mesos/${name}.json`, 'utf8'))
    const [PORT0, PORT1] = app.portDefinitions.map(({ port }: { port: number }) => port)
    const env = { ...app.env, HOST: 'waiter-a.example.com', MESOS_SANDBOX: '/sandbox', PORT0, PORT1 }
    const line = execFileSync('/bin/sh', ['-c', app.cmd.replace(/^exec waiter up/, 'echo')], { env, encoding: 'utf8' })
    t.match(JSON.stringify(parseOptions(line.trim().split(' '))), 'waiter-c.example.com:31190')
    t.ok(app.taskKillGracePeriodSeconds * 1000 > settings['shutdown-notice-ms'] + settings['shutdown-grace-ms'])
  })
