import t from 'tap'
import { findPlatformProblems, findPlatformWarnings } from '../../services/src/platforms/check-platform.ts'
import { findEngineSocket, findSocketWarnings } from '../src/config/engine-socket.ts'
import { loadSettings } from '../src/config/load-settings.ts'
import { toServicesConfig } from '../src/config/services-config.ts'
import { parseOptions, type StartOptions } from '../src/launcher/options.ts'

const configOf = (value: object) =>
  toServicesConfig(loadSettings(undefined, {}, [{ variable: 'test', path: ['scheduler-config'], value }]))

t.test('--containers takes a socket, or none', async t => {
  const read = (...args: string[]) => (parseOptions(args) as StartOptions).containers
  t.strictSame(
    [read(), read('--containers'), read('--containers', '--json'), read('--containers', 'unix:///e.sock')],
    [undefined, '', '', '/e.sock'],
  )
})

t.test('the usual socket is the named one, else a rootless one, else that of root', async t => {
  const find = (environment: Record<string, string>, sockets: Record<string, 'usable' | 'forbidden'>) =>
    findEngineSocket({ environment, look: path => sockets[path] ?? 'missing' })
  const all = { '/var/run/docker.sock': 'usable', '/u/podman/podman.sock': 'usable', '/e': 'usable' } as const
  t.equal(find({ DOCKER_HOST: 'unix:///e', XDG_RUNTIME_DIR: '/u' }, all), '/e')
  t.equal(find({ XDG_RUNTIME_DIR: '/u' }, all), '/u/podman/podman.sock')
  t.equal(find({}, all), '/var/run/docker.sock')
  t.throws(() => find({ DOCKER_HOST: 'tcp://a:2375' }, all), /names no Unix socket/)
  t.throws(() => find({ DOCKER_HOST: 'unix:///other' }, all), /found no engine at \/other\./)
  t.throws(() => find({}, { '/var/run/docker.sock': 'forbidden' }), /may not open \/var\/run\/docker.sock/)
})

t.test('the start warns of a socket that cannot be opened', async t => {
  t.match(findSocketWarnings('/e', () => 'missing').join(), /no socket at \/e\./)
  t.match(findSocketWarnings('/e', () => 'forbidden').join(), /may not open \/e\./)
  t.strictSame([findSocketWarnings('/e', () => 'usable'), findSocketWarnings(undefined, () => 'missing')], [[], []])
})

t.test('the write of a token warns if its platform will not run it', async t => {
  const both = { platforms: { own: { kind: 'process' }, pods: { kind: 'kubernetes' } } }
  const rows: [object, object, RegExp][] = [
    [{}, { image: 'shop' }, /^This token cannot run, because no platform .* --containers, or sets scheduler-config/],
    [{}, { cmd: 'true' }, /^$/],
    [{ containers: {} }, { image: 'shop' }, /^$/],
    [both, { image: 'shop' }, /^$/],
    [both, { image: 'shop', scheduler: 'own' }, /because the platform own runs no images/],
    [{ containers: { 'allow-commands': false } }, { cmd: 'true' }, /^This token needs an image/],
  ]
  for (const [config, token, expected] of rows) t.match(findPlatformWarnings(token, configOf(config)).join(), expected)
})

t.test('with containers, an image may have what only own hosts offer', async t => {
  const token = { image: 'shop', 'single-instance': true, 'data-directory': true }
  t.strictSame(findPlatformProblems(token, configOf({ containers: { socket: '/e' } })), [])
  t.match(findPlatformProblems(token, configOf({})).join(), /data-directory is not available with an image/)
  t.throws(() => configOf({ kind: 'kubernetes', containers: {} }), /needs Waiter's own hosts as a platform/)
})
