import { WaiterError } from '@waiter/base'
import { type Plan, RELEASE_CMD } from '@waiter/buildpack'
import { type CommandContext, type FormatOptions, formatOf, print } from '../context.ts'
import { exitCodeOf } from '../errors.ts'

/** The output of `--json`. Each step adds its fields, so that a failure reports how far the command came. */
export type Report = Record<string, unknown>

/** Runs a deployment. With `--json` or `--yaml`, its report replaces all other output on stdout. */
export async function withReport(
  context: CommandContext,
  options: FormatOptions,
  run: (context: CommandContext, report: Report) => Promise<number>,
): Promise<number> {
  const format = formatOf(options)
  if (format === 'text') return await run(context, {})
  const { io } = context
  const report: Report = {}
  const exitCode = await run({ ...context, io: { ...io, out: () => undefined } }, report).catch(error => {
    if (!(error instanceof WaiterError)) throw error
    io.err(`waiter: ${error.message}`)
    report['error'] = { code: error.code, message: error.message }
    return exitCodeOf(error)
  })
  await print(io, report, format)
  return exitCode
}

export function reportPlan(report: Report, { source, build, start }: Plan): void {
  for (const key of ['cmd', 'static', RELEASE_CMD]) delete report[key]
  Object.assign(report, { source, build: build ?? null }, start)
}
