import { createServer } from 'node:http'
import { eventually } from '@waiter/testkit'
import type { Test } from 'tap'
import { serve } from './serve.ts'
import { SERVICE, type TwoClusters } from './two-clusters.ts'

export function testServices(t: Test, clusters: TwoClusters): void {
  t.test('delete', t => testDelete(t, clusters))
  t.test('kill', t => testKill(t, clusters))
  t.test('kill a service that stops meanwhile', t => testLateKill(t, clusters))
  t.test('stop and start', t => testMaintenance(t, clusters))
  t.test('ping', t => testPing(t, clusters))
  t.test('several instances', t => testInstances(t, clusters))
}

async function testDelete(t: Test, { apart, grouped, deploy, running }: TwoClusters): Promise<void> {
  await deploy('used')
  for (const flags of ['--original -f', '--all-clusters'])
    t.match(await grouped(`delete used ${flags}`), { code: 1, stderr: /2 services using token used/ })
  t.match(await apart('delete used -f'), { code: 1, stderr: /--all-clusters/ })
  // A second token keeps the service alive.
  await deploy('twin', { name: 'used' })
  t.match(await grouped('delete used -f'), { code: 0, stdout: /^Successfully deleted used in east.*\n$/ })
  t.match(await grouped('delete used --original --in-use'), { code: 0, stdout: /deleted used in west/ })
  t.match(await apart('kill used -f --all-clusters'), { code: 0 }, 'services of a deleted token')
  t.strictSame(await running('twin'), [0, 0])

  await apart('-c west update twin --metadata.waiter-token-sync-opt-out true')
  t.match(await apart('delete twin', { stdin: 'y' }), { code: 1, stderr: /Nothing was deleted/ })
  t.match(await apart('delete twin', { stdin: 'n\ny' }), { code: 0, stdout: /^Successfully deleted twin in west.*\n$/ })
}

async function testKill(t: Test, { apart, grouped, deploy, running }: TwoClusters): Promise<void> {
  const id = await deploy('doomed')
  for (const name of ['doomed', id]) t.match(await apart(`kill -f ${name}`), { code: 1, stderr: /--all-clusters/ })
  t.match(await grouped('kill -f doomed -t 7200'), { code: 0, stderr: /keeps running in west/ })
  t.strictSame(await running('doomed'), [0, 1])
  t.match(await apart(`kill -s ${id} --all-clusters`), { code: 0, stdout: /^Successfully killed \S+ in west/ })
  t.match(await apart('kill doomed --original'), { code: 1, stdout: /^No matching data found/ })
  t.match(await apart(`kill -s ${id}`), { code: 0, stdout: /already Inactive/ })
  t.match(await apart(`kill -s ${id} --original --ping --ping-wait`), {
    code: 0,
    stdout: /already Inactive.*pinged service \S+ in east.*pinged service \S+ in west/s,
  })

  await deploy('doomed')
  await deploy('doomed', { version: '2' })
  t.match(await apart('-c east kill doomed'), { code: 1, stderr: /2 services run for token doomed/ })
  t.match(await apart('-c east kill doomed', { stdin: 'y\nn' }), {
    code: 0,
    stderr: /Status +\w+\nInstances .*\nURL .*\nLast request/,
  })
  t.match(await apart('-c west stop doomed later --ask-kill', { stdin: 'n\nyes' }), {
    code: 0,
    stdout: /Successfully killed/,
  })
  t.strictSame(await running('doomed'), [1, 1])
}

async function testLateKill(t: Test, { apart }: TwoClusters): Promise<void> {
  const server = createServer(({ method, url = '' }, response) => {
    if (method === 'GET') response.end('{"status": "Running"}')
    else response.writeHead(404).end(url.includes('idle') ? '{"result": "no-such-service-exists"}' : 'Not Found')
  })
  const url = await serve(t, server)
  t.match(await apart('kill -s idle', { url }), { code: 0, stdout: /already Inactive/ })
  t.match(await apart('kill -s other', { url }), { code: 1 }, 'any other 404 is a failure')
}

async function testMaintenance(t: Test, { apart, grouped, deploy, running }: TwoClusters): Promise<void> {
  await deploy('paused')
  for (const flags of ['', '--original --check']) t.match(await grouped(`start paused ${flags}`), { code: 1 })
  for (const flags of ['--no-check', '--original --ping'])
    t.match(await grouped(`start paused ${flags}`), { code: 0, stdout: /not in maintenance.*Successfully pinged/s })
  t.match(await grouped('stop paused later'), { code: 0, stderr: /keeps running in west/ })
  t.strictSame(await running('paused'), [0, 1])
  t.match(await grouped('stop paused later --all-clusters'), { code: 0 })
  t.strictSame(await running('paused'), [0, 0])
  t.match(await apart('-c west maintenance check paused'), { code: 1 }, 'a group is written in one place')
  t.match(await apart('maintenance start paused later --original'), {
    code: 0,
    stdout: /paused in east.*paused in west/s,
  })
  t.match(await apart('start paused --all-clusters'), {
    code: 0,
    stdout: /pinged token paused in east.*pinged token paused in west/s,
  })
}

async function testPing(t: Test, { apart, east, running }: TwoClusters): Promise<void> {
  const create = (token: string, cmd: string) =>
    apart(`create ${token} --json -`, { stdin: JSON.stringify({ ...SERVICE, cmd, 'grace-period-secs': 0 }) })
  await create('slow', 'exec sleep 300')
  const copy = JSON.stringify(await east.api('/token?token=slow&include=metadata'))
  t.match(await apart('-c west create slow --admin --json -', { stdin: copy, env: { WAITER_ADMIN: 'Yes' } }), {
    code: 0,
  })
  t.match(await apart('ping slow -n'), { code: 0, stdout: /currently Starting/, stderr: /skipping west/ })
  await eventually(async () => (await running('slow')).join() === '1,0' || undefined, 'a service in east only')
  await apart('-c east stop slow later')
  t.match(await apart('ping slow -n'), { code: 1, stdout: /Ping failed.*\nlater\n/ })
  const failed = await apart('ping slow -n --original')
  t.match(failed, { code: 1, stderr: /Ping failed.*\nlater\n/ })
  t.notMatch(failed.stdout, /Ping failed/)
}

async function testInstances(t: Test, { apart, grouped, deploy, east, west }: TwoClusters): Promise<void> {
  const id = await deploy('pair', { 'min-instances': 2 })
  for (const waiter of [east, west])
    await eventually(
      async () => (await waiter.api('/apps?token=pair'))[0]['instance-counts']['healthy-instances'] === 2 || undefined,
      'two instances',
    )
  const { stdout } = await apart('show pair')
  t.match(stdout, new RegExp(`${id} +west +\\S+ +2 +0\\.1 +128 MiB `))
  t.match(stdout, /# Services +1\n# Failing +0\n# Instances +2\nTotal Memory +256 MiB\nTotal CPUs +0.2\n/)
  t.match(await apart('tokens'), { stdout: /\nwest +\S+ +pair +False / })
  t.match(
    await apart(`ssh -s -a -f -k --no-failed --no-killed -c app ${id} test --no-a = --no-\\a`, {
      env: { SHELL: '/bin/sh' },
    }),
    { code: 0 },
  )
  t.match(await apart('logs pair'), { code: 0 })

  t.match(await apart('instance kill pair'), { code: 1, stderr: /exists in east.*--ask/ })
  const unanswered = await apart('instance kill pair -f --original')
  t.match(unanswered, { code: 1, stderr: /^Index +Instance Id +Host +Status.*from 1 to 4/s })
  t.match(await apart('instance kill pair', { columns: 80, stdin: '5' }), { code: 1, stderr: /Nothing was done/ })
  const [, index, instance] = /^(\d) +(\S+) .* west$/m.exec(unanswered.stderr) ?? []
  t.match(await apart('instance kill pair --ask --timeout 7200', { stdin: `${index}` }), {
    code: 0,
    stdout: new RegExp(`^Successfully .*${instance}`),
  })
  t.match(await grouped('instance expire pair --timeout 60'), { code: 0, stderr: /newest healthy one of 2/ })
}
