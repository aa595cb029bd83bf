// With DEBUG, Django's error pages show the code, the settings and the values of variables.
import { findDjangoDirectory, findDjangoModule } from '../kinds/python/django.ts'
import type { Application, Deployment, Exposure, IsSet } from './need.ts'

const MODULE_VARIABLE = 'DJANGO_SETTINGS_MODULE'
const NAMED_MODULE = /DJANGO_SETTINGS_MODULE["'\]]*[\s,=]+["']?([\w.]+)/
const STATEMENT = /^(?:DEBUG(?:: *bool)? *= *(?<value>[^#\n]*)|from (?<dots>\.*)(?<module>[\w.]+) import \*)/gm
const IMPORT_DEPTH_MAX = 3
const ALWAYS_ON = /^(?:True|1)$/
/** These values are true as long as the variable that they read is not set. */
const ON_BY_DEFAULT = [
  /^(?!not\b)[^,]*\(\s*["'](\w+)["'],\s*(?:cast=bool,\s*)?(?:default=)?["']?(?:True|true|1)\b(?!.*(?:!=|not in|["'](?:[Ff]alse|0)["']))/,
  /\(\s*["'](\w+)["'](?:,\s*["'](?:True|true|1|)["'])?\)(?:\.lower\(\))? *!= *["'](?:[Ff]alse|0)["']$/,
  /^["'](\w+)["'] not in (?:os\.)?environ$/,
]
/** Every instance has these variables. */
const WAITERS_VARIABLE = /^(?:WAITER_|PORT\d*$)/

export function listDebugPages(application: Application, { keys }: Deployment, isSet: IsSet): readonly Exposure[] {
  const { cmd, read } = application
  const start = `${cmd}\n${read('Dockerfile')}`
  const chosen = (keys['env'] as Record<string, unknown> | undefined)?.[MODULE_VARIABLE]
  // The value of a secret is not known here.
  if (chosen === undefined && isSet(MODULE_VARIABLE)) return []
  const top = findDjangoDirectory(application) ?? ''
  const wsgi = findDjangoModule(application)?.split('.') ?? []
  const named = NAMED_MODULE.exec([start, read(`${top}${wsgi.join('/')}.py`), read(`${top}manage.py`)].join('\n'))?.[1]
  const module = String(chosen ?? named ?? [...wsgi.slice(0, -1), 'settings'].join('.'))
  const found = findAssignment(application, top, top + module.replaceAll('.', '/'), IMPORT_DEPTH_MAX)
  if (found === undefined) return []
  const { path, value } = found
  const [variable] = ON_BY_DEFAULT.flatMap(pattern => pattern.exec(value)?.[1] ?? [])
  const isOn =
    variable === undefined
      ? ALWAYS_ON.test(value)
      : !(WAITERS_VARIABLE.test(variable) || new RegExp(`\\b${variable}[= ]`).test(start))
  if (!isOn) return []
  const text = [
    `${path} turns DEBUG on, so error pages show visitors the code and the settings. Write this there, and set DJANGO_DEBUG=1 on your own machine:`,
    '  import os',
    '  DEBUG = os.environ.get("DJANGO_DEBUG") == "1"',
  ]
  return [{ name: 'DEBUG', text: text.join('\n'), variables: variable === undefined ? [] : [variable] }]
}

/** Finds the last unconditional value of `DEBUG` in a module, and in those from which it imports everything. */
function findAssignment(
  application: Application,
  top: string,
  stem: string,
  depth: number,
): { readonly path: string; readonly value: string } | undefined {
  const path = [`${stem}/__init__.py`, `${stem}.py`].find(one => application.paths.includes(one))
  if (path === undefined || depth < 0) return undefined
  for (const { groups = {} } of [...application.read(path).matchAll(STATEMENT)].reverse()) {
    const { value, dots = '', module = '' } = groups
    if (value !== undefined) return { path, value: value.trim() }
    const parts = [...(dots === '' ? top.split('/', 1) : path.split('/').slice(0, -dots.length)), ...module.split('.')]
    const imported = findAssignment(application, top, parts.filter(Boolean).join('/'), depth - 1)
    if (imported !== undefined) return imported
  }
  return undefined
}
