import { createServicesConfig, type ServiceDescription } from '@waiter/services'
import t from 'tap'
import { config as base, complete, posted, postRefused } from './fixtures.ts'

const platformKinds = { hosts: 'process', pods: 'kubernetes', tasks: 'mesos', apps: 'marathon' } as const
const config = createServicesConfig({
  ...base,
  platforms: Object.keys(platformKinds),
  platformKinds,
  defaultPlatform: 'hosts',
  imagePlatform: 'pods',
  platformsWithReleases: ['pods'],
  hasSharedNamespaces: true,
})
const STATE = { 'data-directory': true, 'single-instance': true }

t.test('a token that its platform will not run, or not as it is written, is accepted with a warning', async t => {
  const cases: [keys: ServiceDescription, warning: RegExp][] = [
    [{ gpus: 1, secrets: [{ name: 'db' }] }, /^This token cannot run, .* hosts does not support gpus, secrets\./],
    [{ scheduler: 'apps', gpus: 1 }, /apps does not support gpus\./],
    [{ scheduler: 'apps', image: 'shop' }, /^This token cannot run, because the platform apps runs no images\./],
    [{ scheduler: 'tasks', 'cmd-type': 'docker' }, /cmd-type docker and no image/],
    [{ scheduler: 'tasks', standby: true }, /^standby has no effect on the platform tasks\.$/],
    [{ namespace: 'team' }, /^namespace has no effect on the platform hosts\.$/],
    [{ scheduler: 'tasks', gpus: 1, standby: false }, /^$/],
    [{ image: 'shop', gpus: 1, namespace: 'team', keep: ['/data'], ...STATE }, /^$/],
  ]
  for (const [keys, warning] of cases)
    t.match(posted({ body: { ...complete, ...keys }, config }).body.warnings?.join() ?? '', warning)
})

t.test('on Kubernetes a data directory needs a single instance, and a release keeps paths in any image', async t => {
  const body = { ...complete, image: 'shop', ...STATE }
  const refusal = (keys: object): string => postRefused({ body: { ...body, ...keys }, config }).message
  t.match(refusal({ 'single-instance': false }), /data-directory needs single-instance: true on the platform pods/)
  t.match(refusal({ keep: ['uploads'] }), /an image needs the whole path/)
  t.match(refusal({ scheduler: 'tasks' }), /data-directory is not available on the platform tasks/)
  const release = `sha256:${'0'.repeat(64)}`
  t.equal(posted({ body: { ...body, release, keep: ['uploads', '/data'] }, config }).kind, 'created')
})
