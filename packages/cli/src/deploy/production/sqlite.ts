import { posix } from 'node:path'
import { APP_FILE } from '../../documents/app-file.ts'
import type { Application, Need } from './need.ts'

const NAME = String.raw`((?:\./)?\w[\w./-]*\.(?:db|sqlite3?))`
const IN_URL = new RegExp(String.raw`sqlite(?:\+\w+)?:///${NAME}["']`)
const IN_QUOTES = new RegExp(`^(.{0,200}?)["'](?:sqlite:)?${NAME}["']`, 'm')
const IN_RAILS = new RegExp(String.raw`^production:[^]*?\bdatabase: ${NAME}`, 'm')

/** Names the `keep` line for a database file before the application has written to it. Django's plan has its own note. */
export const SQLITE_NEED: Need = {
  unlessPackage: /^(?:django|datasette|jupyterlab)$/,
  code: /sqlite/i,
  unlessCode: /WAITER_DATA/,
  advise: (application, { keys }, isSet) => {
    if ((keys['keep'] ?? keys['data-directory']) !== undefined || isSet('DATABASE_URL')) return undefined
    const path = application.cmd === '' ? undefined : findDatabase(application)
    if (path === undefined || path.startsWith('..')) return undefined
    return `The application seems to have an SQLite database beside its code, so each release loses what the last one wrote. If it writes there, write in ${APP_FILE}:\n  keep: [${path}]`
  },
}

function findDatabase({ search, read, packages, paths }: Application): string | undefined {
  if (paths.includes('bin/rails'))
    return IN_RAILS.exec(read('config/database.yml'))?.[1]?.replace(/^storage\/.*/, 'storage')
  if (paths.includes('artisan')) return search(/'DB_CONNECTION', 'sqlite'/) && 'database/database.sqlite'
  const url = search(IN_URL)
  if (url !== undefined) {
    // Flask-SQLAlchemy counts from the application's package before version 3, and from `instance` since.
    const isOld = /^flask.sqlalchemy[=~]=2\./im.test(read('requirements.txt'))
    if (packages.includes('flask-sqlalchemy') && !isOld) return 'instance'
    return posix.join(isOld ? posix.dirname(url.path) : '.', url.match[1]!)
  }
  const quoted = search(IN_QUOTES)
  if (quoted === undefined) return undefined
  const [, before = '', name = ''] = quoted.match
  if (before.includes('instance_path')) return 'instance'
  const uploaded = paths.find(path => posix.basename(path) === posix.basename(name))
  const parts = [...before.matchAll(/["']([\w./-]+)["']\s*[,/]/g)].map(([, part]) => part!)
  const isBesideFile = /dirname|__file__|base_?dir/i.test(before)
  return (
    uploaded ??
    posix.join(
      isBesideFile ? posix.dirname(quoted.path) : '.',
      ...parts.filter(part => !/^sqlite|^[A-Z_]+$/.test(part)),
      name,
    )
  )
}
