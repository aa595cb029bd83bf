import type { Logger } from '@waiter/base'
import type { Settings } from '../config/schema.ts'
import type { LogTarget } from '../logging.ts'
import type { Predecessor } from '../reload/protocol.ts'
import type { DataDirectory } from './data-directory.ts'
import type { StartOptions } from './options.ts'

export interface ClusterSpec {
  readonly options: StartOptions
  readonly settings: Settings
  /** The content of `/settings`. */
  readonly shownSettings: Readonly<Record<string, unknown>>
  readonly data: DataDirectory
  readonly logTarget: LogTarget
  /** Called, possibly during startup, if the cluster's record format is too new for this release. */
  readonly onOutdated: (why: string) => void
  readonly log: Logger
  /** During a reload, the previous launcher, whose routers are still serving. */
  readonly predecessor?: Predecessor | undefined
}
