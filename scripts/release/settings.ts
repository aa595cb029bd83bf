import { parse } from 'yaml'

export const SETTINGS_FILE = 'scripts/release/settings.yaml'

/** What each setting accepts. A package name needs a scope, because `waiter` belongs to somebody else. */
const RULES = {
  'package-name': [/^(?:@[a-z0-9][\w.-]*\/[a-z0-9][a-z0-9_.-]*)?$/, 'a name with a scope, such as @SCOPE/waiter'],
  'npm-registry': [/^(?:https?:\/\/[\w.:/-]+)?$/, 'a URL without a login, such as https://HOST/PATH'],
  image: [
    /^(?:localhost|[a-z0-9-]+(?:\.[a-z0-9-]+)+)(?::\d+)?(?:\/[a-z0-9][a-z0-9_.-]*)+$/,
    'a repository with its host and without a tag, such as HOST/OWNER/waiter',
  ],
  'chart-registry': [/^(?:oci:\/\/[\w.:/-]+)?$/, 'an address such as oci://HOST/PATH'],
  'base-image': [/^(?:\w.*)?$/, 'the name of an image'],
} as const

export type Settings = Readonly<Record<keyof typeof RULES, string>>
export const SETTING_NAMES = Object.keys(RULES) as readonly (keyof Settings)[]

/** Reads the text of the settings file, and puts the options of the command on top. */
export function parseSettings(text: string, options: Partial<Settings>): Settings {
  const written: Record<string, unknown> = parse(text) ?? {}
  const unknown = Object.keys(written).find(name => !Object.hasOwn(RULES, name))
  if (unknown !== undefined)
    throw new Error(`${SETTINGS_FILE} has the unknown setting "${unknown}". Choose from: ${SETTING_NAMES.join(', ')}`)
  const entries = SETTING_NAMES.map(name => {
    const value = options[name] ?? written[name] ?? ''
    const [pattern, expected] = RULES[name]
    if (typeof value === 'string' && pattern.test(value)) return [name, value]
    throw new Error(`${options[name] === undefined ? `${name} in ${SETTINGS_FILE}` : `--${name}`} must be ${expected}.`)
  })
  return Object.fromEntries(entries)
}
