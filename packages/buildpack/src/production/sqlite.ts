import { posix } from 'node:path'
import type { Application } from './need.ts'

const NAME = String.raw`((?:\./)?\w[\w./-]*\.(?:db|sqlite3?))`
const IN_URL = new RegExp(String.raw`sqlite(?:\+\w+)?:///${NAME}["']`)
/** The name of a Django engine, such as `django.db.backends.sqlite3`, only looks like a file. */
const NO_ENGINE = String.raw`(?![\w.]*\bbackends\.sqlite3["'])`
const IN_QUOTES = new RegExp(`^(.{0,200}?)["'](?:sqlite:)?${NO_ENGINE}${NAME}["']`, 'm')
const IN_RAILS = new RegExp(String.raw`^production:[^]*?\bdatabase: ${NAME}`, 'm')

/** Returns the path to keep for a relative `sqlite:` URL. */
export function findByUrl({ search, read, packages }: Application, url: string): string | undefined {
  const name = IN_URL.exec(`${url}"`)?.[1]
  if (name === undefined || !packages.includes('flask-sqlalchemy')) return name
  // Flask-SQLAlchemy counts from the application's package before version 3, and from `instance` since.
  const isOld = /^flask.sqlalchemy[=~]=2\./im.test(read('requirements.txt'))
  return isOld ? posix.join(posix.dirname(search(/\bFlask\(/)?.path ?? ''), name) : 'instance'
}

/** Finds a database by a framework's conventions, or by a file name in the code. */
export function guessDatabase(application: Application): string | undefined {
  const { search, read, paths } = application
  if (paths.includes('bin/rails'))
    return IN_RAILS.exec(read('config/database.yml'))?.[1]?.replace(/^storage\/.*/, 'storage')
  if (paths.includes('artisan')) return search(/'DB_CONNECTION', 'sqlite'/) && 'database/database.sqlite'
  const url = search(IN_URL)
  if (url !== undefined) return findByUrl(application, url.match[0])
  const quoted = search(IN_QUOTES)
  if (quoted === undefined) return undefined
  const [, before = '', name = ''] = quoted.match
  if (before.includes('instance_path')) return 'instance'
  const uploaded = paths.find(path => posix.basename(path) === posix.basename(name))
  const parts = [...before.matchAll(/["']([\w./-]+)["']\s*[,/]/g)].map(([, part]) => part!)
  const isBesideFile = /dirname|__file__|base_?dir/i.test(before)
  const directories = parts.filter(part => !/^sqlite|^[A-Z_]+$/.test(part))
  return uploaded ?? posix.join(isBesideFile ? posix.dirname(quoted.path) : '.', ...directories, name)
}
