// A server without its tables often passes its health checks. The lack of a step is a certain fault only for
// a new SQLite file, because somebody else may migrate any other database.
import { posix } from 'node:path'
import { APP_FILE } from '../app-file.ts'
import { findDjangoDirectory } from '../kinds/python/django.ts'
import { RELEASE_CMD } from '../plan.ts'
import { listSurePaths } from './data-paths.ts'
import type { Application, Need } from './need.ts'

const MIGRATES = /\bmigrate\b|\bdb (?:upgrade|push)\b|\balembic upgrade\b|^release:|\bwaiter_django\b/m
const FLASK_COMMAND =
  /^@app\.cli\.command\((?:["']([\w-]+)["'])?\).*\r?\n(?:@.*\r?\n)*def (\w+).*((?:\r?\n(?:[ \t].*)?)*)/gm
const SETUP_COMMAND =
  /^\s*@(?:click|app\.cli)\.command\((?:["']|\)\s+(?:@.*\s+)*def )((?:init|create|setup)[-_]?(?:db|database|tables))(["'(])/gm
const SETUP_SCRIPT = /^(?:(?:init|create|setup)_?(?:db|database|tables)|(?:db|database)_(?:init|create|setup))\.py$/
/** A script that has none of these can run at each deployment. */
const UNREPEATABLE = /drop|delete|remove|unlink|insert|update|session\.|executescript|CREATE TABLE(?! IF NOT EXISTS)/i
/** A release step runs at each deployment, so it must neither drop tables nor add rows. */
const CHANGES_ROWS = /drop|delete|remove|unlink|session\.|execute/i
/** An application may migrate by itself when it starts. */
const MIGRATES_ITSELF = /\b(?:upgrade|migrate|call_command)\(|\bmigrate deploy\b|\bdb (?:upgrade|push)\b|CREATE TABLE/

const NO_TABLES: NonNullable<Need['fault']> = {
  name: 'migrations',
  isCertain: (application, { keys }, isSet) => {
    const { read, search } = application
    if (keys['release'] !== undefined || /^build:.*(?:migrate|upgrade|push)/m.test(read(APP_FILE))) return false
    // The token's own choice of kept paths says nothing about where the database is.
    const { keep: _, 'data-directory': __, ...others } = keys
    return search(MIGRATES_ITSELF) === undefined && listSurePaths(application, others, isSet).length > 0
  },
}

export const TABLE_NEEDS: readonly Need[] = [
  {
    advise: (application, { keys }) => {
      const { cmd, read } = application
      if (cmd === '' || keys[RELEASE_CMD] !== undefined) return undefined
      const scripts = read('package.json').match(/"(?:(?:pre|post)?(?:start|build)|postinstall)":.*/g) ?? []
      const called = (cmd.match(/\w[\w/-]*\.sh\b/g) ?? []).map(read)
      const step = [cmd, read('Procfile'), ...scripts, ...called].some(text => MIGRATES.test(text))
        ? undefined
        : findStep(application)
      return (
        step &&
        `No command creates or updates the database's tables. Unless you do that yourself, write in ${APP_FILE}:\n  ${RELEASE_CMD}: ${step}`
      )
    },
    fault: NO_TABLES,
  },
  {
    package: /^flask$/,
    advise: (application, { keys }) => {
      const [, name, end] = application.searchAll(SETUP_COMMAND)[0]?.match ?? []
      const script = findSetupScript(application)
      const isFirst = application.cmd !== '' && (keys['release'] ?? keys[RELEASE_CMD]) === undefined
      if ((name ?? script) === undefined || !isFirst || findStep(application) !== undefined) return undefined
      // Click derives a command's name from that of its function.
      const command =
        name === undefined
          ? `python ${script}`
          : `${nameFlask(application.cmd)} ${end === '(' ? name.replaceAll('_', '-') : name}`
      return `The application may answer 500 until its own command has set up the database. That command may delete data, so run it only once, and then deploy again:\n  waiter run <token> -- '${command}'`
    },
  },
  {
    package: /^django$/,
    advise: (application, { keys }) => {
      const { read, cmd } = application
      const names = listUnmigrated(application)
      if (names.length === 0 || /makemigrations|syncdb/.test(cmd + read('Procfile') + keys[RELEASE_CMD]))
        return undefined
      return `The upload has models without migrations, so Django creates no tables for them. Run this, and let Git track the new files:\n  python manage.py makemigrations ${names.join(' ')}`
    },
    // The folder may have an application that the project does not use.
    fault: {
      ...NO_TABLES,
      isCertain: (application, { keys: { [RELEASE_CMD]: _, ...keys }, ...rest }, isSet) =>
        listUnmigrated(application).some(name => application.search(installs(name))) &&
        NO_TABLES.isCertain(application, { ...rest, keys }, isSet),
    },
  },
]

/** Lists the Django applications that have models, but no migrations. */
function listUnmigrated({ paths, read }: Application): readonly string[] {
  return paths
    .filter(path => /\w\/models\.py$/.test(path) && /^class \w+\(models\.Model\)/m.test(read(path)))
    .filter(path => !/abstract = True|managed = False/.test(read(path)))
    .map(path => posix.dirname(path))
    .filter(directory => !paths.some(path => path.startsWith(`${directory}/migrations/0`)))
    .map(directory => posix.basename(directory))
    .filter(name => /^\w+$/.test(name))
}

/** Finds a script that creates the tables, and that no other file imports. */
function findSetupScript({ paths, search, cmd, read }: Application): string | undefined {
  const isUsed = (path: string): boolean =>
    cmd.includes(path) || search(new RegExp(String.raw`\b(?:import|from) \.?${posix.parse(path).name}\b`)) !== undefined
  return paths.find(
    path => SETUP_SCRIPT.test(path) && /create[ _](?:table|all)|executescript/i.test(read(path)) && !isUsed(path),
  )
}

function installs(name: string): RegExp {
  return new RegExp(String.raw`INSTALLED_APPS[^\])]{0,2000}["'.]${name}["'.]`)
}

function nameFlask(cmd: string): string {
  const module = /\s'?([a-zA-Z_][\w.]*:[a-zA-Z_]\w*)/.exec(cmd)?.[1]
  return module === undefined ? 'flask' : `FLASK_APP=${module} flask`
}

function findStep(application: Application): string | undefined {
  const { packages, paths, cmd, search, searchAll } = application
  const django = findDjangoDirectory(application)
  if (django !== undefined) return search(/^DATABASES\b/m) && `python ${django}manage.py migrate --noinput`
  if (paths.some(path => path.startsWith('prisma/migrations/'))) return 'npx prisma migrate deploy'
  const script = findSetupScript(application)
  if (script !== undefined && !UNREPEATABLE.test(application.read(script)) && !paths.includes('migrations/env.py'))
    return `python ${script}`
  const commands = searchAll(FLASK_COMMAND).filter(({ match }) => match[3]!.includes('create_all('))
  // The application may create its tables when it starts.
  if (searchAll(/\bcreate_all\b/g).length > commands.length) return undefined
  const flask = nameFlask(cmd)
  if (packages.includes('flask-migrate') && paths.includes('migrations/env.py')) return `${flask} db upgrade`
  if (packages.includes('alembic') && paths.includes('alembic.ini')) return 'alembic upgrade head'
  const harmless = commands.find(
    ({ match }) => !CHANGES_ROWS.test(match[3]!.replace(/if drop:\s+db\.drop_all\(\)/, '')),
  )?.match
  return harmless && `${flask} ${harmless[1] ?? harmless[2]!.replaceAll('_', '-')}`
}
