import { execFileSync } from 'node:child_process'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

/** Debian's Python, which finds Debian's Django. */
const PYTHON = '/usr/bin/python3'
const NEXT_ENV = { NEXT_TELEMETRY_DISABLED: '1' }
const NEXT_FILES = {
  'layout.js': 'export default function Layout({ children }) { return <html><body>{children}</body></html> }\n',
  'page.js': `export const dynamic = 'force-dynamic'\nexport default function Page() { return <p>It is {new Date().toISOString()}.</p> }\n`,
}

/** An application that is ready to start. `[Symbol.dispose]` removes its files. */
export interface Application extends Disposable {
  readonly name: string
  readonly cmd: string
  readonly env: Readonly<Record<string, string>>
}

/** Creates a new Django project, which gunicorn serves with two workers. */
export function createDjango(): Application {
  const folder = mkdtempSync(join(tmpdir(), 'waiter-standby-'))
  chmodSync(folder, 0o755)
  execFileSync(PYTHON, ['-m', 'django', 'startproject', 'mysite', folder])
  return {
    name: 'django',
    cmd: `cd '${folder}' && exec /usr/bin/gunicorn --workers 2 --bind 0.0.0.0:$PORT mysite.wsgi`,
    env: {},
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  }
}

/** Builds a Next.js application with one page that the server renders, below the folder in which Next.js is installed. */
export function createNext(installed: string): Application {
  const next = resolve(installed, 'node_modules/next/dist/bin/next')
  if (!existsSync(next))
    throw new Error(`${next} does not exist; in ${installed}, run: npm install next react react-dom`)
  const folder = mkdtempSync(resolve(installed, 'standby-'))
  chmodSync(folder, 0o755)
  mkdirSync(join(folder, 'app'))
  for (const [name, text] of Object.entries(NEXT_FILES)) writeFileSync(join(folder, 'app', name), text)
  execFileSync(process.execPath, [next, 'build'], { cwd: folder, env: { ...process.env, ...NEXT_ENV } })
  return {
    name: 'next',
    cmd: `cd '${folder}' && exec '${process.execPath}' '${next}' start --port $PORT`,
    env: NEXT_ENV,
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  }
}
