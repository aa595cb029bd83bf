import { schedulerError } from '@waiter/schedulers'
import {
  DEFAULT_PYTHON,
  type EffectiveDescription,
  findLanguage,
  needsNodeBeside,
  type PodBuildOrder,
  withBuildTools,
} from '@waiter/services'
import { NEEDS_IMAGE } from './refusal.ts'
import type { PodReleaseSource } from './release-fields.ts'

export interface ImageOptions {
  /** The image for services that name none. If undefined, such services are rejected. */
  readonly defaultImage: string | undefined
  /** If absent, services with a release are rejected. */
  readonly releases?: PodReleaseSource | undefined
}

/**
 * Returns the image of a service's own container. A release without one runs where it was built, or else in the image
 * of its command's language. A static site needs Node, whatever has built it.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if there is none
 */
export function chooseImage(
  { image, release, cmd }: Pick<EffectiveDescription, 'image' | 'release' | 'cmd'>,
  { defaultImage, releases }: ImageOptions,
  python?: string,
): string {
  const named = image ?? defaultImage
  if (named !== undefined) return named
  if (release === undefined || releases === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', NEEDS_IMAGE)
  const language = findLanguage(cmd)
  const built = language === 'node' ? undefined : releases.findRecord(release)?.build?.podImage
  const version = python ?? /\bpython(3\.\d+)\b/.exec(cmd)?.[1] ?? DEFAULT_PYTHON
  return built ?? (language && releases.languageImages?.[language])?.replace('{python}', version) ?? releases.image
}

export function chooseBuildImage(order: PodBuildOrder, options: ImageOptions): string {
  const { definition, source, tools } = order
  const named = definition.effective.image ?? options.defaultImage
  if (named !== undefined) return named
  const usual = chooseImage({ release: source, cmd: joinCommands(order) }, options, tools?.python)
  return tools === undefined ? usual : withBuildTools(usual, tools.python)
}

/** Whether a build gets a copy of Node. A named image needs `build-tools`, because its build may install its own. */
export function buildCopiesNode(order: PodBuildOrder, options: ImageOptions): boolean {
  const isNamed = (order.definition.effective.image ?? options.defaultImage) !== undefined
  return (!isNamed || order.tools !== undefined) && needsNodeBeside(joinCommands(order))
}

/** Whether an instance or a task gets a copy of Node. The copy delays each start, so a named image must bring its own. */
export function podCopiesNode(effective: EffectiveDescription, options: ImageOptions): boolean {
  const isNamed = (effective.image ?? options.defaultImage) !== undefined
  return !isNamed && needsNodeBeside(effective.cmd) && chooseImage(effective, options) !== options.releases?.image
}

function joinCommands({ command, definition }: PodBuildOrder): string {
  return `${command}\n${definition.effective.cmd}`
}
