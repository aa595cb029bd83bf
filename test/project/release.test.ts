/** Tests the rules of `npm run release`. The command itself tries what it builds. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { readJson } from '../../scripts/package/workspaces.ts'
import { listPublishingCommands, nameManifest, planRelease } from '../../scripts/release/plan.ts'
import { parseSettings, SETTINGS_FILE } from '../../scripts/release/settings.ts'

const OWNERS = {
  'package-name': '@owner/waiter',
  'npm-registry': 'https://npm.test/',
  image: 'registry.test/owner/waiter',
  'chart-registry': 'oci://registry.test/charts',
  'base-image': '',
}

t.test('the settings file is valid, and an option replaces a setting', async t => {
  t.strictSame(parseSettings(readFileSync(SETTINGS_FILE, 'utf8'), OWNERS), OWNERS)
  t.doesNotThrow(() => parseSettings(readFileSync(SETTINGS_FILE, 'utf8'), {}))
})

t.test('a bad setting is refused with its place', async t => {
  const refuses = (text: string, options: object, message: RegExp) =>
    t.throws(() => parseSettings(text, options), message)
  refuses('package-name: waiter', {}, /^package-name in .*settings.yaml must be a name with a scope/)
  refuses('', { ...OWNERS, 'package-name': 'waiter' }, /^--package-name must be a name with a scope/)
  refuses('image: owner/waiter', {}, /^image in .* with its host and without a tag/)
  refuses('image: registry.test/waiter:1', {}, /^image in .* with its host and without a tag/)
  refuses('npm-registry: https://me:secret@npm.test', {}, /^npm-registry in .* without a login/)
  refuses('name: x', {}, /unknown setting "name". Choose from: package-name,/)
})

t.test("the checkout's own package keeps its name, and cannot be published", async t => {
  t.match(readJson('package.json'), { name: /^waiter$/, private: true })
})

t.test("the package for a registry has the owner's name, the same command, and nothing that builds", async t => {
  const { bin, version, license, description, type, engines, files, optionalDependencies } = readJson('package.json')
  t.strictSame(nameManifest(readJson('package.json'), OWNERS), {
    ...{ name: '@owner/waiter', bin, version, license, description, type, engines, files, optionalDependencies },
    publishConfig: { access: 'public', registry: 'https://npm.test/' },
  })
})

t.test('the owner gets a command for each registry, or the name of the missing setting', async t => {
  t.strictSame(listPublishingCommands(planRelease('1.2.3', 'abc', OWNERS, 'amd64')), [
    'npm publish ./owner-waiter-1.2.3.tgz',
    'docker load --input waiter-1.2.3-image-amd64.tar.gz && docker push registry.test/owner/waiter:1.2.3',
    'helm push waiter-1.2.3-chart.tgz oci://registry.test/charts',
  ])
  const lines = listPublishingCommands(
    planRelease('1.2.3', 'abc', parseSettings('image: localhost/waiter', {}), 'amd64'),
  )
  t.strictSame(
    lines.map(line => /^# .* set (\S+) in /.exec(line)?.[1]),
    ['package-name', 'image', 'chart-registry'],
  )
})

t.test('the command refuses a tag of another version and a folder that exists, and writes nothing', async t => {
  const folder = t.testdir()
  const release = (...args: string[]) =>
    spawnSync(process.execPath, ['scripts/release/main.ts', ...args], { encoding: 'utf8' })
  t.match(release(`${folder}/new`, '--tag', 'v0.0.1'), {
    status: 1,
    stderr: /the tag is v0.0.1, but this commit has the version/,
  })
  t.match(release(folder), { status: 1, stderr: /exists\. Name a new folder/ })
  t.strictSame(readdirSync(folder), [])
})

t.test('the bill of materials lists what the build contains', async t => {
  const { components } = readJson('dist/bom.cdx.json')
  const find = (wanted: string) => components.find(({ name }: { name: string }) => name === wanted)
  // One library of the server, of the command and of the dashboard, and the Node that npm installs.
  for (const name of ['@grpc/grpc-js', 'commander', 'uplot', `node-linux-${process.arch}`]) {
    const { version } = readJson(`node_modules/${name}/package.json`)
    t.equal(find(name)?.purl, `pkg:npm/${name.replace('@', '%40')}@${version}`)
  }
  t.strictSame(['rolldown', 'tap', 'undici', '@grpc/proto-loader', 'ws'].filter(find), [], 'installed, but not bundled')
})
