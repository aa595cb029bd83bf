import { execFileSync } from 'node:child_process'
import { chmodSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { THIS_SYSTEM } from '@waiter/base/system'
import t from 'tap'
import { chooseFiles } from '../src/deploy/folder/choose-files.ts'
import { DockerIgnore } from '../src/deploy/folder/docker-ignore.ts'
import { describeLeftOut } from '../src/deploy/folder/left-out.ts'
import { readProject } from '../src/deploy/folder/read-project.ts'
import { createFolder } from './support/folders.ts'

const empty = (...paths: string[]) => Object.fromEntries(paths.map(path => [path, '']))
const filesOf = (folder: string): string[] => [...chooseFiles(folder, []).files].sort()

t.test('nested .gitignore files choose the same files as Git', async t => {
  const names = ['a.log', 'keep.log', 'A.LOG', 'top', 'build/out.js', 'doc/x.md', 'deep/doc/x.md', '#a', '!b', '...']
  const folder = createFolder(t, {
    ...empty(...['', 'app/', 'app/sub/', '[id]/', 'i/', '!a b*/'].flatMap(parent => names.map(name => parent + name))),
    '.gitignore': '# comment\n*.log\n/top\nbuild/\n\n',
    'app/.gitignore': '\uFEFF!keep.log\r\n!build/\r\ndoc/*.md\r\n\\#a\r\n/\r\n',
    'app/sub/.gitignore': '*\n!*/\n!*.md\n',
    '[id]/.gitignore': '/top  \ndoc/ \n\\!b\n',
    '!a b*/.gitignore': Buffer.from('# caf\xe9\n**/doc/**\n', 'latin1'),
  })
  const env = { PATH: process.env['PATH'], HOME: folder, GIT_CONFIG_NOSYSTEM: '1' }
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: folder, env, stdio: 'pipe' }).toString()
  git('init')
  const wanted = git('ls-files', '--others', '--exclude-standard', '-z').split('\0').filter(Boolean).sort()
  t.strictSame(filesOf(folder), wanted)
  t.strictSame(
    filesOf(join(folder, 'app/sub')),
    wanted.filter(path => path.startsWith('app/sub/')).map(path => path.slice('app/sub/'.length)),
  )
  t.notOk(filesOf(join(folder, 'i')).includes('a.log'), 'the rules of the repository apply to a folder in it')
  t.strictSame(filesOf(join(folder, 'build')), ['out.js'], 'they do not apply if they ignore the folder itself')
})

/** Returns Git and `chooseFiles` for a user whose home directory is `home`. */
function asUser(home: string, more: NodeJS.ProcessEnv = {}) {
  const env = { PATH: process.env['PATH'], HOME: home, GIT_CONFIG_NOSYSTEM: '1', ...more }
  const identity = ['-c', 'user.name=a', '-c', 'user.email=a@example.test']
  return {
    git: (path: string, ...args: string[]): string =>
      execFileSync('git', [...identity, ...args], { cwd: join(home, path), env, stdio: 'pipe' }).toString(),
    choose: (path: string) => {
      const chosen = chooseFiles(join(home, path), [], undefined, { system: THIS_SYSTEM, environment: env })
      return { ...chosen, list: [...chosen.files].sort() }
    },
  }
}

t.test("Git's exclude files choose the same files as Git, and what they leave out is named", async t => {
  const names = [
    'a.sql',
    'seed.sql',
    'kept.bak',
    'x.bak',
    'own.tmp',
    'x.tmp',
    'notes/a',
    'notes/b',
    'drafts/a',
    'x.old',
  ]
  const home = createFolder(t, {
    ...empty(...['shop/', 'shop/app/'].flatMap(parent => names.map(name => parent + name))),
    '.config/git/ignore': '*.bak\n*.tmp',
    'other-ignore': '*.old',
    'xdg/git/ignore': 'x.*',
    'shop/.gitignore': '!kept.bak',
    'shop/.git/info/exclude': '*.sql\n!own.tmp\n/notes\ndrafts/',
  })
  const { git, choose } = asUser(home)
  git('shop', 'init')
  git('shop', 'add', '-f', 'seed.sql', 'notes/a', 'app/seed.sql')
  const compare = (user: ReturnType<typeof asUser>, title: string): void => {
    for (const path of ['shop', 'shop/app']) {
      const wanted = user.git(path, 'ls-files', '--cached', '--others', '--exclude-standard', '-z')
      t.strictSame(user.choose(path).list, wanted.split('\0').filter(Boolean).sort(), `${title}: ${path}`)
    }
  }
  compare(asUser(home), 'the default file')
  compare(asUser(home, { XDG_CONFIG_HOME: join(home, 'xdg') }), 'XDG_CONFIG_HOME')
  t.strictSame(describeLeftOut(choose('shop/app'), false), [
    "Not uploaded, because of .git/info/exclude or Git's global ignore file: a.sql, drafts/, x.bak, x.tmp. To upload one, write !/a.sql in .waiterignore.",
  ])
  const withoutGit = asUser(home, { PATH: home }).choose('shop/app')
  t.strictSame(withoutGit.excluded, ['a.sql', 'drafts/', 'seed.sql', 'x.bak', 'x.tmp'], 'Git need not be installed')
  git('shop', 'config', '--global', 'core.excludesFile', '~/other-ignore')
  compare(asUser(home), 'core.excludesFile')

  git('shop', 'commit', '-m', 'first')
  git('shop', 'worktree', 'add', '../linked')
  writeFileSync(join(home, 'linked/b.sql'), '')
  t.strictSame(choose('linked').excluded, ['b.sql'], 'a linked worktree')
})

t.test('exclude files apply wherever .gitignore does, and .waiterignore wins', async t => {
  const home = createFolder(t, {
    ...empty('plain/a.bak', 'plain/b.bak', 'repo/dist/a.sql', 'repo/dist/a.log', 'repo/dist/index.html'),
    ...empty('plain/inner/a.sql', 'plain/a.sql'),
    '.config/git/ignore': '*.bak',
    'plain/.waiterignore': '!/b.bak',
    'plain/inner/.git/info/exclude': '*.sql',
    'repo/.git/info/exclude': 'dist\n*.sql',
    'repo/.gitignore': '*.log',
  })
  const { choose } = asUser(home)
  t.strictSame(choose('plain').excluded, ['a.bak', 'inner/a.sql'], 'outside a repository, and in an inner one')
  t.strictSame(choose('repo/dist').list, ['index.html'], 'only the pattern for the folder itself is dropped')
  const env = { HOME: home }
  t.strictSame(
    chooseFiles(join(home, 'plain'), [], new DockerIgnore(''), { system: THIS_SYSTEM, environment: env }).excluded,
    [],
    '.dockerignore',
  )
})

t.test('tracked files that .gitignore lists stay at home, and are named', async t => {
  const built = Array.from({ length: 11 }, (_, index) => `dist/${index}.js`)
  const home = createFolder(t, {
    ...empty(...built, 'a.log', 'b.log', 'notes.txt', 'logs/.gitkeep'),
    '.gitignore': 'dist\n*.log\nlogs',
    '.waiterignore': 'notes.txt',
  })
  const { git, choose } = asUser(home)
  git('.', 'init')
  git('.', 'add', '-f', 'dist', 'a.log', 'notes.txt', 'logs')
  const chosen = choose('.')
  t.strictSame(chosen.list, ['.gitignore', '.waiterignore'])
  t.strictSame(chosen.trackedIgnored, ['a.log', 'dist/'])
  t.match(describeLeftOut(chosen, false), [/although Git tracks them: a.log, dist\/\. /])
  const many = { ...chosen, trackedIgnored: built }
  t.match(describeLeftOut(many, false), [/ and \d more/])
  t.notMatch(describeLeftOut(many, true).join(), /more/)
  writeFileSync(join(home, '.waiterignore'), '!/dist/')
  t.ok(choose('.').list.includes('dist/0.js'), 'the advice works for a directory')
})

t.test('a file of settings that Git ignores is named', async t => {
  const folder = createFolder(t, {
    ...empty('settings.php', 'shop/local_settings.py', 'config.mine.php', 'notes.php'),
    '.gitignore': '*.php\n*.py',
    '.waiterignore': 'config.mine.php',
  })
  t.match(describeLeftOut(chooseFiles(folder, []), false), [
    /may need these settings: settings.php, shop\/local_settings.py\. To/,
  ])
})

t.test('an ignored directory with a tracked placeholder is uploaded empty', async t => {
  const placeholders = ['cache/.gitkeep', 'var/a/.keep', 'var/b/index.php', 'var/link/.keep', 'mine/.gitkeep']
  const home = createFolder(t, {
    ...empty(...placeholders, 'cache/secret', 'var/other/a', 'untracked/.gitkeep'),
    '.gitignore': 'cache\nvar\nuntracked',
    '.waiterignore': 'mine',
  })
  const { git, choose } = asUser(home)
  git('.', 'init')
  git('.', 'add', '-f', ...placeholders)
  rmSync(join(home, 'var/link'), { recursive: true })
  symlinkSync('other', join(home, 'var/link'))
  t.strictSame(choose('.').paths, ['.gitignore', '.waiterignore', 'cache', 'var', 'var/a', 'var/b'])
})

t.test('.waiterignore wins over .gitignore and the defaults, but cannot include .git, .env or credentials', async t => {
  const secret = ['.git/config', 'sub/.git', '.env', 'sub/.ENV', '.waiter/cluster-secret', '.waiter.json']
  const folder = createFolder(t, {
    ...empty(...secret, 'waiter-app.yaml', '.env.local', '.env.production', '.env.example', 'prod.env'),
    ...empty('dist/app.js', 'notes.txt', 'venv/bin/python', 'sub/notes.txt'),
    '.gitignore': 'dist\n!.env.local',
    '.waiterignore': [
      '!dist',
      '!.env.production',
      '*.txt',
      '.*ignore',
      ...secret.map(path => `!${path}`),
      '!.git',
    ].join('\n'),
    'sub/.gitignore': '!notes.txt',
  })
  t.strictSame(filesOf(folder), ['.env.example', '.env.production', 'dist/app.js'])
  t.strictSame(chooseFiles(folder, []).envFiles, ['.env', '.env.local', 'prod.env'])
})

t.test('a template of variables is uploaded, unless an ignore file lists it', async t => {
  const files = empty('.env.sample', 'a/.env.example', 'b/.env.example', 'c/.env.example', 'c/.env.example.local')
  const folder = createFolder(t, { ...files, 'a/.gitignore': '.env*', 'b/.waiterignore': '.env.*' })
  t.strictSame(
    filesOf(folder).filter(path => path.includes('.env')),
    ['.env.sample', 'c/.env.example'],
  )
})

t.test('links are not followed, and empty directories are kept', async t => {
  const folder = createFolder(t, { 'uploads/a.png': '', '.gitignore': '*.png' })
  symlinkSync('.', join(folder, 'loop'))
  t.strictSame(chooseFiles(folder, []).paths, ['.gitignore', 'loop', 'uploads'])
})

t.test('node_modules is uploaded only if nothing is installed on the server', async t => {
  const manifest = { dependencies: { a: '1' } }
  for (const [files, isUploaded] of [
    [{ 'package.json': manifest }, false],
    [{ 'package.json': {} }, true],
    [{ 'package.json': manifest, 'waiter-app.yaml': 'build: false' }, true],
  ] as const) {
    const { folder } = await readProject(createFolder(t, { ...files, 'node_modules/a/index.js': '' }), '.')
    t.equal(folder.has('node_modules/a/index.js'), isUploaded)
  }
})

t.test('waiter-data is left out if it has the secret of a cluster, whatever the rules say', async t => {
  const files = { ...empty('waiter-data/cluster-secret', 'own/waiter-data/b'), '.waiterignore': '!waiter-data/**' }
  t.strictSame(
    chooseFiles(createFolder(t, files), []).paths.filter(path => path.includes('waiter-data')),
    ['own/waiter-data', 'own/waiter-data/b'],
  )
})

t.test('waiter-run is left out if Waiter has made it', async t => {
  const folder = createFolder(t, empty('waiter-run/.made-by-waiter', 'waiter-run/releases/a', 'own/waiter-run/b'))
  t.strictSame(chooseFiles(folder, []).paths, ['own', 'own/waiter-run', 'own/waiter-run/b'])
})

t.test('where Git ignores the case of letters, so do the rules for files that it does not track', async t => {
  const home = createFolder(t, { 'app/.gitignore': '*.key\nlogs', 'app/Prod.KEY': '', 'app/Logs/view.js': '' })
  const { git, choose } = asUser(home)
  git('app', 'init')
  git('app', 'add', 'Logs')
  t.strictSame(choose('app').list, ['.gitignore', 'Logs/view.js', 'Prod.KEY'])
  git('app', 'config', 'core.ignoreCase', 'true')
  t.strictSame(choose('app').list, ['.gitignore', 'Logs/view.js'])
})

t.test('on Linux, run bits are guessed only if Git distrusts them, and all that it knows are lost', async t => {
  const home = createFolder(t, { 'app/script': '#!/bin/sh', 'app/marked': '', 'app/own': '' })
  const { git, choose } = asUser(home)
  const guess = () => [...choose('app').lostModes.programs]
  git('app', 'init')
  git('app', 'add', '--chmod=+x', 'marked')
  t.strictSame(guess(), [])
  git('app', 'config', 'core.fileMode', 'false')
  t.strictSame(guess(), ['marked', 'script'])
  git('app', 'add', '--chmod=-x', 'marked', 'script')
  t.strictSame(guess(), [], 'a script that never had the bit stays as it is, and so does the release')
  git('app', 'add', '--chmod=+x', 'marked')
  chmodSync(join(home, 'app/own'), 0o755)
  t.strictSame(guess(), [])
})

t.test('with a Dockerfile too, a tracked file is matched in its own case', async t => {
  const home = createFolder(t, { 'app/.waiterignore': '*.key\nlogs', 'app/Prod.KEY': '', 'app/Logs/view.js': '' })
  const { git } = asUser(home)
  git('app', 'init')
  git('app', 'add', 'Logs')
  git('app', 'config', 'core.ignoreCase', 'true')
  const computer = { system: THIS_SYSTEM, environment: { PATH: process.env['PATH'], HOME: home } }
  const { files } = chooseFiles(join(home, 'app'), [], new DockerIgnore(''), computer)
  t.strictSame([...files].sort(), ['.waiterignore', 'Logs/view.js'])
})
