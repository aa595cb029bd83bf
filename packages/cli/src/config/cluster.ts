/** The default URL of a Waiter started with `npm start` or `waiter up`. */
export const LOCAL_URL = 'http://127.0.0.1:9091'

/** The credentials that the client sends to a cluster. */
export type Credentials =
  | { readonly kind: 'basic'; readonly user: string; readonly pass: string }
  | { readonly kind: 'bearer'; readonly key: string }

/** A Waiter cluster that the CLI can connect to. */
export interface Cluster {
  readonly name: string
  /** The base URL, without a trailing slash. */
  readonly url: string
  readonly credentials: Credentials | undefined
  /** If true, new tokens are created in this cluster when several are configured. */
  readonly isDefaultForCreate: boolean
  /** Clusters of one group hold the same tokens. Writes go to the cluster that last changed the token. */
  readonly syncGroup?: string | undefined
  readonly proxy?: URL | undefined
}

/** The HTTP client settings (`http` in the configuration). */
export interface HttpSettings {
  /** The number of retries after a connection failure, or after a 503 response to a read. */
  readonly retries: number
  readonly connectTimeoutMs: number
  /** How long to wait for data from Waiter before failing. */
  readonly readTimeoutMs: number
}

/** A Waiter that `waiter login` has stored. */
export interface Login {
  readonly url: string
  /** Absent if that Waiter needs no key. */
  readonly key?: string
}

/** The effective CLI configuration. */
export interface CliConfig {
  readonly http: HttpSettings
  readonly clusters: readonly Cluster[]
  /** Disabled clusters are used only if a command names them. */
  readonly disabled: readonly Cluster[]
  /** True if the configuration files list clusters. Otherwise `clusters` has the latest login or the local Waiter. */
  readonly hasClusters: boolean
  /** The logins that apply, the latest one first. */
  readonly logins: readonly Login[]
  /** The credentials to use with `--url`. */
  readonly credentials: Credentials | undefined
  /** The name of the configuration file, for use in messages. Undefined if there is no such file. */
  readonly file: string | undefined
}
