/** On npm, `waiter` is somebody else's package, and anybody may take the names of the workspaces. */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import t from 'tap'

const FETCHING_COMMAND =
  /\b(?:npx|pnpx|bunx|(?:npm|pnpm|yarn|bun)(?: -\S+| global)* (?:i|install|add|up|update|upgrade|link|exec|x|dlx))\b([^`;&|\n]*)/g
const OUR_NAME = /^['"]?(?:--package=)?(?:waiter|@waiter\/[\w-]+|raft-ts)(?![\w/-]|\.\w)/
const NAMES_FILE = /--package[ =]\S+\.tgz /

/** Returns the commands of a text that could ask a registry for one of these names. */
function findFetches(text: string): string[] {
  return [...text.replaceAll(/\\\n\s*/g, '').matchAll(FETCHING_COMMAND)]
    .filter(([, rest = '']) => !NAMES_FILE.test(rest) && rest.split(' ').some(word => OUR_NAME.test(word)))
    .map(([command]) => command)
}

t.test('the search tells commands that fetch by name from those that name a file', async t => {
  for (const command of [
    'npx waiter up',
    'npx --yes waiter@latest',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: this is how a message stands in its source.
    'npx waiter${flags} deploy',
    'npx --package=waiter sh',
    'npm install -g waiter',
    'npm -g update waiter.',
    'npm i @waiter/proxy',
    'npm exec -- waiter',
    'yarn global add raft-ts',
    'pnpm dlx waiter',
  ])
    t.strictSame(findFetches(`Run \`${command}\` now.`), [command])
  const harmless = `npm install -g ./waiter-1.0.0.tgz && waiter up
    npm install waiter-1.0.0.tgz
    npx --package $PWD/waiter-1.0.0.tgz waiter up
    npm install -g @owner/waiter
    npm uninstall -g waiter`
  t.strictSame(findFetches(harmless), [])
})

t.test('no page, message, help text or script fetches a package by one of these names', async t => {
  const listing = execFileSync('git', ['grep', '-lIE', '--untracked', 'npx|npm|yarn|bun', '--', ':!*.test.ts'])
  const files = listing.toString().trim().split('\n').filter(existsSync)
  t.ok(files.includes('README.md') && files.some(file => file.startsWith('packages/cli/src/')))
  t.strictSame(
    files.flatMap(file => findFetches(readFileSync(file, 'utf8')).map(command => `${file}: ${command}`)),
    [],
  )
})
