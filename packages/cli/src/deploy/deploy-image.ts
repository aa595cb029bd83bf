import type { CommandContext } from '../context.ts'
import type { JsonObject } from '../documents/json-document.ts'
import type { Outcome } from '../status/wait.ts'
import { readFlagKeys } from './flag-keys.ts'
import { nameImageVersion, parseImageName, tokenNameOf } from './image-name.ts'
import { type DeployOptions, type NewVersion, type Report, serve } from './serve.ts'
import { composeImageBody } from './token-body.ts'
import { openTarget } from './write-version.ts'

/** Runs an image from a registry. Returns the exit code. */
export async function deployImage(
  context: CommandContext,
  image: string,
  options: DeployOptions,
  report: Report,
): Promise<number> {
  const name = parseImageName(image)
  const flagKeys = readFlagKeys(options)
  const token = options.name ?? tokenNameOf(name)
  Object.assign(report, { token, image })
  const target = await openTarget(context, token)
  report['cluster'] = target.api.cluster.name
  const version = nameImageVersion(name, new Date())
  const written: NewVersion = {
    compose: stored => composeImageBody({ image, version, flagKeys, stored, user: target.user }),
    listHints: listImageHints,
  }
  return await serve(target, written, options, report)
}

/** Returns advice for an image that does not answer at the expected port. */
function listImageHints(_: JsonObject, { reason, advice }: Outcome): readonly string[] {
  const isPortWrong = /\$PORT|env\.PORT|listen|ECONNREFUSED/.test(`${reason} ${advice}`)
  return isPortWrong ? ['If the image listens on another port, deploy it again with --port PORT.'] : []
}
