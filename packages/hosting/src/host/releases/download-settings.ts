import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { attempt } from '@waiter/base'
import { NPM_RULES_VARIABLE } from '@waiter/drivers/tasks'

/** The settings of npm that say where packages come from, and where the headers for native modules are. */
const NPM_KEYS = /^(?:registry|proxy|https[-_]proxy|noproxy|cafile|strict[-_]ssl|nodedir)$/i
const PASSED_ON = new RegExp(
  '^(?:(?:https?|all|no)_proxy|SSL_CERT_(?:FILE|DIR)|NODE_EXTRA_CA_CERTS|(?:CURL|REQUESTS)_CA_BUNDLE|GIT_SSL_CAINFO|' +
    'PIP_(?:CERT|(?:EXTRA_)?INDEX_URL|FIND_LINKS|TRUSTED_HOST)|(?:COREPACK_NPM|YARN)_REGISTRY|GOPROXY)$',
  'i',
)
/** The settings of npm that say what it may install. Builds get them only with npm 12 or newer. */
const NPM_RULES = /^(?:allow-(?:git|remote|scripts)|(?:strict-allow|dangerously-allow-all|ignore)-scripts)$/
const NPM_PREFIX = 'npm_config_'
/** Matches a value that may hold a login: a URL with a user or a query, or a reference to another variable. */
const MAY_BE_SECRET = /[@?$]/

/**
 * Selects the certificate, proxy and registry settings that builds inherit. Every user who can build can read them, so
 * a value that may hold a login is left out.
 *
 * @param npmrc the content of the `.npmrc` of Waiter's user
 */
export function selectDownloadSettings(
  environment: Readonly<Record<string, string | undefined>>,
  npmrc: string,
): Record<string, string> {
  const fromFile = npmrc.split('\n').map(line => {
    const [, key = '', value] = /^\s*([\w-]+)(?:\[\])?\s*=\s*"?(.*?)"?\s*$/.exec(line) ?? []
    return [NPM_PREFIX + key.replaceAll('-', '_'), value] as const
  })
  const selected: Record<string, string> = {}
  const settings = [...fromFile, ...Object.entries(environment)]
  for (const [name, value] of settings) {
    const isNpm = name.toLowerCase().startsWith(NPM_PREFIX) && NPM_KEYS.test(name.slice(NPM_PREFIX.length))
    if (value && (isNpm || PASSED_ON.test(name)) && !MAY_BE_SECRET.test(value))
      selected[isNpm ? name.toLowerCase() : name] = value
  }
  const rules = settings.flatMap(([name, value]) => renderNpmRule(name.toLowerCase(), value) ?? [])
  return rules.length === 0 ? selected : { ...selected, [NPM_RULES_VARIABLE]: rules.join('\n') }
}

/** Returns the line of an `.npmrc` for a variable that says what npm may install. */
function renderNpmRule(name: string, value: string | undefined): string | undefined {
  const key = name.slice(NPM_PREFIX.length).replaceAll('_', '-')
  if (!value || !name.startsWith(NPM_PREFIX) || !NPM_RULES.test(key)) return undefined
  const noOtherScripts = 'dangerously-allow-all-scripts=false'
  // The setting itself would also stop the project's own scripts, such as `prebuild`.
  if (key === 'ignore-scripts') return value === 'true' ? noOtherScripts : undefined
  if (key !== 'allow-scripts') return `${key}=${value.replace(/\W.*/s, '')}`
  // A name with a URL may hold a login.
  return /[:$\n]/.test(value) ? noOtherScripts : `${key}[]=${value}`
}

export function readDownloadSettings(): Record<string, string> {
  // Most users have no such file.
  const npmrc = attempt(() => readFileSync(join(process.env['HOME'] ?? '/', '.npmrc'), 'utf8')) ?? ''
  return selectDownloadSettings(process.env, npmrc)
}
