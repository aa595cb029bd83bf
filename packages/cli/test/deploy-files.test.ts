import { execFileSync } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { chooseFiles } from '../src/deploy/choose-files.ts'
import { readProject } from '../src/deploy/read-project.ts'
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
  t.strictSame(filesOf(folder), ['.env.production', 'dist/app.js'])
  t.strictSame(chooseFiles(folder, []).envFiles, ['.env', '.env.local', 'prod.env'])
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
