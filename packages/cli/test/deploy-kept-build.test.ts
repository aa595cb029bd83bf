import t from 'tap'
import type { Files } from './support/folders.ts'
import { planFiles } from './support/plans.ts'

const APP = { 'app.py': 'from flask import Flask\napp = Flask(__name__)' }
const PROJECT = '[project]\ndependencies = ["flask"]\n'
const PIP = 'export PATH="$PWD/.venv/bin:$PATH"; python3 -m venv .venv && .venv/bin/pip install'
const stored = { release: 'r', 'deploy-plan': 'Flask' }

t.test('an existing token keeps its build until --detect, and then keeps the revised one', async t => {
  const rows: readonly (readonly [Files, RegExp])[] = [
    [{ 'pyproject.toml': PROJECT, 'uv.lock': '' }, /--detect.*hashes/],
    [{ 'pyproject.toml': `${PROJECT}requires-python = ">=3.9"` }, /--detect.*Python fits/],
    [{ 'pyproject.toml': '[tool.poetry.dependencies]\nflask = {platform = "linux"}' }, /--detect.*conditions/],
  ]
  for (const [listing, note] of rows) {
    const files = { ...APP, ...listing }
    const kept = await planFiles(t, files, { stored })
    t.strictSame(
      [kept.script, kept.files, kept.record],
      [
        `${PIP} -r .waiter/requirements.txt -c .waiter/constraints.txt gunicorn`,
        { '.waiter/requirements.txt': 'flask\n', '.waiter/constraints.txt': '' },
        'Flask',
      ],
    )
    t.match(kept.notes, [note])
    const fresh = await planFiles(t, files)
    t.strictSame([fresh.record, fresh.notes], ['Flask, build 2', []])
    t.strictSame(await planFiles(t, files, { stored, detect: true }), fresh)
    for (const record of [fresh.record!, '0.3.0'])
      t.strictSame(await planFiles(t, files, { stored: { ...stored, 'deploy-plan': record } }), fresh)
  }
})

t.test('an existing token does not keep a build that could ask the wrong index', async t => {
  const files = { ...APP, 'pyproject.toml': `${PROJECT}[[tool.uv.index]]\nurl = "https://own.test/simple"` }
  t.match((await planFiles(t, files, { stored })).build, /install-packages/)
})

t.test('Django without a list of packages gets Pillow for an ImageField', async t => {
  const files = { 'manage.py': 'import django', 'a/wsgi.py': '', 'a/models.py': 'photo = models.ImageField()' }
  t.match((await planFiles(t, files)).build, /install django pillow gunicorn$/)
  t.match((await planFiles(t, files, { stored })).build, /install django gunicorn$/)
})
