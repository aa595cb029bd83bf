import { Assistant } from '../process/assistant.ts'
import { overridesOf, type StartOptions } from './options.ts'
import type { Configuration, SettingsFunctions } from './settings-main.ts'

/**
 * Loads and validates the configuration in an assistant, and requires the decisions that are the operator's.
 *
 * @throws WaiterError WTR_CONFIG
 */
export async function readConfiguration(options: StartOptions): Promise<Configuration> {
  const file = options.configFile
  const valueFiles = Object.entries(process.env).flatMap(([name, path]) => (/^WAITER_.*_FILE$/.test(name) ? path : []))
  const paths = [file, ...valueFiles].filter(path => path !== undefined)
  using assistant = new Assistant<SettingsFunctions>(new URL('./settings-main.ts', import.meta.url), paths)
  return await assistant.call('read', {
    file,
    overrides: overridesOf(options),
    dataDirectory: options.dataDirectory,
    roles: options.roles,
    isCheck: options.isCheck,
  })
}
