/** Where `npm start` and `waiter up` listen. */
export const LOCAL_URL = 'http://127.0.0.1:9091'

/** The credentials that the client sends to a cluster. */
export type Credentials =
  | { readonly kind: 'basic'; readonly user: string; readonly pass: string }
  | { readonly kind: 'bearer'; readonly key: string }

/** A Waiter that the command line knows. */
export interface Cluster {
  readonly name: string
  /** Without a slash at the end. */
  readonly url: string
  readonly credentials: Credentials | undefined
  /** New tokens go here when several clusters are configured. */
  readonly isDefaultForCreate: boolean
  /** Clusters of one group hold the same tokens. Writes go to the cluster that last changed the token. */
  readonly syncGroup?: string | undefined
  readonly proxy?: URL | undefined
}

/** How requests are sent (`http` in the configuration). */
export interface HttpSettings {
  /** Further attempts when a connection fails, or a read is answered 503. */
  readonly retries: number
  readonly connectTimeoutMs: number
  /** How long to wait for data from Waiter before failing. */
  readonly readTimeoutMs: number
}

/** The configuration in force. */
export interface CliConfig {
  readonly http: HttpSettings
  readonly clusters: readonly Cluster[]
  /** These are used only if a command names them. */
  readonly disabled: readonly Cluster[]
  /** The files list clusters. Otherwise `clusters` has only the Waiter of this machine. */
  readonly hasClusters: boolean
  /** The credentials to use with `--url`. */
  readonly credentials: Credentials | undefined
  /** The file's name, for messages. Undefined if there is no file. */
  readonly file: string | undefined
}
