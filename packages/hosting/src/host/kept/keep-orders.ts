// The orders of the worker that runs as the service's user.
import { existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { isDiskFull } from '@waiter/base/node'
import { KEPT_FOLDER, withoutSlash } from '@waiter/services/data'
import { hasWritten, readCodeFiles } from './code-files.ts'
import { type FirstCopy, fill, finishArrivals } from './first-copy.ts'
import { changeCode, draftCode, draftPaths, repair } from './fixed-files.ts'
import { type FixedCode, listKeptInFixed } from './fixed-state.ts'
import { bringHome } from './home-files.ts'
import { addToKept, link, rescue } from './kept-files.ts'
import { FIXED_FOLDER } from './kept-layout.ts'
import { LINKED_FILE, type LinkedReleases } from './linked-releases.ts'
import { regroup } from './nested-files.ts'
import { bringShipment } from './shipped-files.ts'
import type { Shipment } from './shipped-state.ts'
import { endingsOf, remove, saveJson } from './trees.ts'
import { updateViews, type ViewOrder } from './view-files.ts'

/** The limit on the conflicts that are reported. */
const CONFLICTS_MAX = 100

export type KeepOrder =
  | { readonly kind: 'survey' | 'regroup'; readonly paths: readonly string[] }
  | ({ readonly kind: 'fill' } & FirstCopy)
  | {
      readonly kind: 'ship'
      readonly paths: readonly string[]
      readonly shipment: Shipment
      readonly taken: readonly string[]
    }
  | { readonly kind: 'link' | 'rescue'; readonly path: string; readonly release: string; readonly isOptional?: boolean }
  | { readonly kind: 'view'; readonly views: readonly ViewOrder[] }
  | { readonly kind: 'add'; readonly path: string; readonly from: string }
  | { readonly kind: 'note'; readonly releases: LinkedReleases }
  | { readonly kind: 'draft'; readonly release: string; readonly code: FixedCode }
  | { readonly kind: 'draft-paths'; readonly code: FixedCode }
  | { readonly kind: 'change' | 'repair' | 'arrive' | 'home' }
  | { readonly kind: 'drop'; readonly folder: string }

export interface Survey {
  /** The entries of `.kept`. */
  readonly names: readonly string[]
  /** Those of the paths under which something was written in the fixed directory. */
  readonly written: readonly string[]
}

/** A survey has an answer, and a shipment has its conflicts. */
export type Answer = Survey | readonly string[] | undefined

export function carryOut(dataDirectory: string, order: KeepOrder): Answer {
  if (order.kind === 'ship')
    return order.paths
      .flatMap(path => bringShipment(dataDirectory, path, order.shipment, order.taken))
      .slice(0, CONFLICTS_MAX)
  if (order.kind === 'view') return order.views.flatMap(view => updateViews(dataDirectory, view))
  if (order.kind === 'survey') return survey(dataDirectory, order.paths)
  if (order.kind === 'fill') fill(dataDirectory, order)
  else if (order.kind === 'arrive') finishArrivals(dataDirectory)
  else if (order.kind === 'home') bringHome(dataDirectory)
  else if (order.kind === 'regroup') regroup(dataDirectory, order.paths)
  else if (order.kind === 'link') link(order.release, dataDirectory, order.path, order.isOptional)
  else if (order.kind === 'rescue') rescue(order.release, dataDirectory, order.path)
  else if (order.kind === 'add') addToKept(order.from, dataDirectory, order.path)
  else if (order.kind === 'note') note(dataDirectory, order.releases)
  else if (order.kind === 'draft') draftCode(order.release, dataDirectory, order.code)
  else if (order.kind === 'draft-paths') draftPaths(dataDirectory, order.code)
  else if (order.kind === 'change') changeCode(dataDirectory)
  else if (order.kind === 'repair') repair(dataDirectory)
  else if (order.kind === 'drop') remove(join(dataDirectory, order.folder))
  return undefined
}

function survey(dataDirectory: string, paths: readonly string[]): Survey {
  const [kept, fixed] = [join(dataDirectory, KEPT_FOLDER), join(dataDirectory, FIXED_FOLDER)]
  const names = existsSync(kept) ? readdirSync(kept) : []
  const code = readCodeFiles(kept)
  const isWritten = (path: string): boolean =>
    endingsOf(join(fixed, path)).some(end => hasWritten(fixed, code, path + end, listKeptInFixed(dataDirectory)))
  return { names, written: paths.filter(path => isWritten(withoutSlash(path))) }
}

/** A full disk must not prevent a start for this. The next start writes the list again. */
function note(dataDirectory: string, releases: LinkedReleases): void {
  try {
    mkdirSync(join(dataDirectory, KEPT_FOLDER), { recursive: true, mode: 0o700 })
    saveJson(join(dataDirectory, LINKED_FILE), releases)
  } catch (error) {
    if (!isDiskFull(error)) throw error
  }
}
