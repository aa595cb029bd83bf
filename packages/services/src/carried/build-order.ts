import type { ServiceDefinition } from '../model/description.ts'
import type { SecretsRecord } from './secrets-record.ts'

/** A build that a router has checked and authorized. A host runs it. */
export interface BuildOrder {
  readonly token: string
  /** The user who has asked for the build, and will own the result. */
  readonly owner: string
  /** The user that the build runs as. */
  readonly user: string
  /** The id of the uploaded release. */
  readonly source: string
  readonly command: string
  readonly env: Readonly<Record<string, string>>
  /** The secrets that the user has named for the build. They travel encrypted, and the host decrypts them. */
  readonly secrets?: SecretsRecord
  readonly memMb: number
  /** The id of the folder's Git commit. It is no input of the build. */
  readonly commit?: string
}

/** A build that runs as a pod. The leader starts it. */
export interface PodBuildOrder extends BuildOrder {
  readonly platform: string
  /** The keys of the token that say in which image, where and how confined its pods run. */
  readonly definition: ServiceDefinition
  /** Set if the token has `build-tools`. `python` is the version that the project asks for, such as 3.12. */
  readonly tools?: { readonly python?: string | undefined }
}

/** A build of a container image. The uploaded release is the context, and `env` has the values for `ARG`. */
export interface DockerfileOrder extends Omit<BuildOrder, 'command'> {
  /** The text of the Dockerfile. */
  readonly dockerfile: string
  /** The build uses only layers that were cached under the same value. */
  readonly rebuiltAt?: string
}

/** An order to pull an image with the logins of `user`, and to report its digest and port. */
export interface PullOrder extends Pick<BuildOrder, 'token' | 'owner' | 'user'> {
  readonly image: string
}

/** The orders that need a host with a container engine. */
export type EngineOrder = DockerfileOrder | PullOrder
export type HostOrder = BuildOrder | PodBuildOrder | EngineOrder

export type BuildResult =
  /** `cached` is true if an earlier build had the same inputs, so that nothing ran. `port` is the one that an image exposes. */
  | {
      readonly kind: 'built'
      readonly release: string
      readonly cached: boolean
      readonly port?: number
      readonly volumes?: readonly string[]
    }
  /** `image` is the reference with its digest. */
  | { readonly kind: 'pulled'; readonly image: string; readonly port?: number; readonly volumes?: readonly string[] }
  | {
      readonly kind: 'failed'
      readonly code: string
      readonly message: string
      readonly retryable: boolean
      /** Present if the build's command has exited by itself. */
      readonly 'exit-code'?: number
    }

/** One line of the response to `POST /builds` or `POST /image-check`. */
export type BuildEvent =
  | { readonly kind: 'waiting' }
  | { readonly kind: 'started'; readonly host: string }
  /** A piece of the command's stdout and stderr. It may end within a line. */
  | { readonly kind: 'output'; readonly text: string }
  /** The image will be pulled by another platform, so Waiter's hosts have not checked it. */
  | { readonly kind: 'unchecked'; readonly pods: boolean }
  | BuildResult
