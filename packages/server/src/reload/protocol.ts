/** A supervisor outlives upgrades and talks to launchers of other releases. Only add to these messages. */
import { fileURLToPath } from 'node:url'

/** The programs that start a launcher. */
export interface Release {
  readonly node: string
  readonly entry: string
}

export const THIS_RELEASE: Release = {
  node: process.execPath,
  entry: fileURLToPath(new URL('../launcher-main.ts', import.meta.url)),
}

/** What a launcher must know about the one that it replaces. The supervisor only passes it on. */
export interface Predecessor {
  /** The successor keeps it. Otherwise the leader would take the old routers for dead and give their slots away. */
  readonly startId: string
  /** Added to the numbers of its workers to get their seats. The successor takes other seats, for the same reason. */
  readonly seatOffset: number
  /** The ports that both share for a moment. */
  readonly ports: readonly number[]
}

/** The launcher answers each order with `done` or `failed`. */
export type Order =
  /** Check the configuration, and change nothing. */
  | { readonly kind: 'prepare'; readonly predecessor: Predecessor | undefined }
  | { readonly kind: 'start' }
  /** Stop the control processes and unlock the data directory. Routers and instances keep running. */
  | { readonly kind: 'suspend' }
  | { readonly kind: 'resume' }

/** The result of `start`. */
export interface Started {
  readonly dataDirectory: string
  readonly self: Predecessor
}

/** From the old launcher to the new one: the slots of this router are free. */
export interface RouterEnded {
  readonly kind: 'router-ended'
  readonly routerId: string
}

/** After `retire` the launcher lets its routers finish their requests, and exits. */
export type ToLauncher = Order | RouterEnded | { readonly kind: 'retire' }

export type FromLauncher =
  | { readonly kind: 'done'; readonly started?: Started }
  | { readonly kind: 'failed'; readonly message: string }
  | RouterEnded
