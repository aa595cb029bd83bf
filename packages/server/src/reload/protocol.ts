/** Keep these messages backward compatible: a supervisor outlives upgrades and talks to launchers of other releases. */
import { fileURLToPath } from 'node:url'

/** The Node executable and entry module with which a launcher is started. */
export interface Release {
  readonly node: string
  readonly entry: string
}

export const THIS_RELEASE: Release = {
  node: process.execPath,
  entry: fileURLToPath(new URL('../launcher-main.ts', import.meta.url)),
}

/** The data that a new launcher needs about the one it replaces. The supervisor only relays it. */
export interface Predecessor {
  /**
   * The id of the host's current start. The new launcher reuses it, because with a new id the leader would consider the
   * old routers dead and reassign their request slots.
   */
  readonly startId: string
  /**
   * The offset that the old launcher adds to its routers' worker numbers. The new launcher uses a different one,
   * because the leader treats a router as replaced when another one connects with the same number.
   */
  readonly seatOffset: number
  /** The ports that the old and new routers share during the reload. */
  readonly ports: readonly number[]
}

/** A command from the supervisor. The launcher replies with `done` or `failed`. */
export type Order =
  /** Validate the configuration without changing anything. */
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

/** Tells the new launcher that an old router has exited, so that its slots can be freed. */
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
