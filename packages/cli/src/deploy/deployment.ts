// The values that the steps of a deployment pass on.

import type { JsonObject } from '@waiter/documents'
import type { GitCommit } from '@waiter/services'
import type { TagEntry } from '@waiter/status'
import type { FormatOptions } from '../context.ts'
import type { StoredToken } from '../http/waiter-api.ts'
import type { ReadProject } from './folder/read-project.ts'
import { type Composed, composeToken } from './keys/compose-token.ts'
import type { CommonFacts, FolderCode, ImageCode, TaggedCode } from './keys/rule.ts'
import type { Report } from './report.ts'
import type { Target } from './target.ts'

export interface WaitFlags {
  readonly waitTimeout?: number
  readonly watchSecs?: number
}

export interface DeployOptions extends FormatOptions, WaitFlags {
  readonly name?: string
  readonly image?: string
  readonly tag?: string
  readonly releaseStep?: boolean
  readonly init?: boolean
  readonly detect?: boolean
  readonly rebuild?: boolean
  readonly dryRun?: boolean
  readonly env?: readonly string[]
  readonly port?: number
  readonly public?: boolean
  readonly host?: readonly string[]
}

interface CommonSource extends Pick<CommonFacts, 'token' | 'fileKeys' | 'flagKeys'> {
  readonly commit?: GitCommit | undefined
}

export interface FolderSource extends CommonSource, FolderCode {
  /** The folder as the user wrote it. */
  readonly path: string
  readonly project: ReadProject
  /** True if the plan may replace a server that protects the folder's files. */
  readonly mayReplace: boolean
}

/** A source is the folder, the image or the tagged version that the user wants to deploy. */
export type Source = FolderSource | (CommonSource & (ImageCode | TaggedCode))

/** A source on its way to a token. The steps add `built` and `kept`, and their fields of the report. */
export type Unplanned = Source & Target & Pick<CommonFacts, 'built' | 'kept'> & { readonly report: Report }

export type Deployment = Unplanned & {
  /** The token as far as it is known before the build. The cluster checks the user's rights with it. */
  readonly draft: JsonObject
}

export type FolderDeployment = Deployment & FolderSource

export interface WrittenVersion extends Pick<StoredToken, 'clusterUrl'> {
  readonly result: 'created' | 'updated' | 'unchanged'
  readonly etag: string
  readonly body: JsonObject
}

export interface WrittenTrial {
  readonly tag: TagEntry
  readonly body: JsonObject
  readonly skipsStep: boolean
}

/** Composes the token from what the steps have found so far, and tells the user each note of the rules once. */
export function compose(deployment: Unplanned, stored: JsonObject): Composed {
  const composed = composeToken({ ...deployment, stored })
  for (const note of composed.notes) deployment.tellOnce(note)
  return composed
}
