// These types describe the facts that a rule for the token's keys gets, and the decisions that it may return.

import type { Plan } from '@waiter/buildpack'
import { type JsonObject, MERGED_MAPS, mergeDeep } from '@waiter/documents'
import type { MemberRelease } from '@waiter/services'
import type { Json } from '../../http/waiter-api.ts'

/** The version that the cluster has made of a folder or an image. */
export interface Built {
  readonly version: string
  /** The `release` of a folder, or the `image` with its digest. */
  readonly reference: string
  /** The port that the image exposes. */
  readonly port?: number | undefined
  readonly volumes?: readonly string[] | undefined
  /** True if only Kubernetes pulls the image, so that its volumes are unknown. */
  readonly runsAsPods?: boolean
  /** True if a node of Kubernetes may have an earlier image under the same tag. */
  readonly mayBeStale?: boolean
  /** True if the cluster did not have the folder's files yet. */
  readonly isUploaded?: boolean
}

/** The paths at which the running version has written, and which the new one keeps. */
export interface KeptPaths {
  readonly paths: readonly string[]
  readonly needsSingle: boolean
  /** The kept paths that only starts write. */
  readonly startPaths?: readonly string[]
}

export interface ClusterFacts {
  readonly token: string
  readonly user: string
  readonly routerUrl: string
  readonly members: readonly MemberRelease[]
  /** The cluster's `/settings`. Empty if it has not answered. */
  readonly settings: Json
  /** The token as it is stored. Empty for a new token. */
  readonly stored: JsonObject
}

export interface CommonFacts extends ClusterFacts {
  /** The token keys of `waiter-app.yaml`. */
  readonly fileKeys: JsonObject
  /** The keys that flags set. They win over the file, and are not recorded. */
  readonly flagKeys: JsonObject
  /** Absent in a draft, which is composed before the build. */
  readonly built?: Built | undefined
  readonly kept?: KeptPaths | undefined
}

export type FolderCode = { readonly kind: 'folder'; readonly plan: Plan }
export type ImageCode = { readonly kind: 'image'; readonly image: string }
/** `tagged` is the token that the promotion writes if the stored one is still `plannedFor`. */
export type TaggedCode = {
  readonly kind: 'tag'
  readonly tag: string
  readonly tagged: JsonObject
  readonly plannedFor: JsonObject
}

export type FolderFacts = CommonFacts & FolderCode
export type ImageFacts = CommonFacts & ImageCode
export type TagFacts = CommonFacts & TaggedCode
export type Facts = FolderFacts | ImageFacts | TagFacts

/** What a rule has decided. Of each key, `keys` wins over `body`, and `body` over `defaults`. */
export interface Ruling {
  readonly keys?: JsonObject
  /** Replaces what the earlier rules have made, so that a rule can remove keys. */
  readonly body?: JsonObject
  readonly defaults?: JsonObject
  /** What the user must learn. */
  readonly notes?: readonly string[]
}

/** @param body what the earlier rules have made */
export type Decide<Known> = (facts: Known, body: JsonObject) => Ruling

/** A rule applies to those kinds of deployment for which it has a function. */
export interface Rule {
  /** The command shows it as the origin of a key. */
  readonly name: string
  readonly folder?: Decide<FolderFacts>
  readonly image?: Decide<ImageFacts>
  readonly tag?: Decide<TagFacts>
}

export function applyRuling(before: JsonObject, { defaults = {}, body = before, keys = {} }: Ruling): JsonObject {
  return overlay(overlay(defaults, body), keys)
}

function overlay(base: JsonObject, top: JsonObject): JsonObject {
  const merged = mergeDeep(base, top)
  return { ...merged, ...Object.fromEntries(Object.entries(top).filter(([key]) => !MERGED_MAPS.includes(key))) }
}
