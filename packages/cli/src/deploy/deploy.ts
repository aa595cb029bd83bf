import { WaiterError } from '@waiter/base'
import { checkTokenName, createServicesConfig } from '@waiter/services'
import { type CommandContext, formatOf, print } from '../context.ts'
import { explainName } from '../documents/explain-name.ts'
import { cliError, exitCodeOf } from '../errors.ts'
import { deployFolder } from './deploy-folder.ts'
import { deployImage } from './deploy-image.ts'
import type { DeployOptions, Report } from './serve.ts'

/** `waiter deploy`: turns a folder or an image into a running service. Progress goes to stderr, and the URL to stdout. */
export async function deploy(
  context: CommandContext,
  folder: string | undefined,
  options: DeployOptions,
): Promise<number> {
  const format = formatOf(options)
  if (format === 'text') return await run(context, folder, options, {})
  const { io } = context
  const report: Report = {}
  const exitCode = await run({ ...context, io: { ...io, out: () => undefined } }, folder, options, report).catch(
    error => {
      if (!(error instanceof WaiterError)) throw error
      io.err(`waiter: ${error.message}`)
      report['error'] = { code: error.code, message: error.message }
      return exitCodeOf(error)
    },
  )
  await print(io, report, format)
  return exitCode
}

async function run(
  context: CommandContext,
  folder: string | undefined,
  options: DeployOptions,
  report: Report,
): Promise<number> {
  const checked = options.name === undefined ? undefined : checkTokenName(options.name, createServicesConfig())
  if (checked?.ok === false) throw cliError('usage', `--name: ${explainName(checked.error)}`)
  if (options.image === undefined) return await deployFolder(context, folder ?? '.', options, report)
  if (folder !== undefined)
    throw cliError('usage', `--image takes no folder. To name the token, write --name ${folder}.`)
  return await deployImage(context, options.image, options, report)
}
