/** The versions of the API are `1.N`. Waiter needs that of Docker 20.10, and prefers the oldest that Docker 29 accepts. */
const MINOR_MIN = 41
const MINOR_PREFERRED = 44

/** The answer to `GET /version`. */
export interface VersionAnswer {
  readonly Version?: string
  readonly ApiVersion?: string
  readonly MinAPIVersion?: string
  readonly Arch?: string
  readonly Components?: readonly { readonly Name?: string }[] | null
}

/** The engine behind a socket, and the version of the API in which Waiter talks to it. */
export interface EngineVersion {
  readonly kind: 'docker' | 'podman'
  /** The engine's own version, such as `20.10.24`. */
  readonly release: string
  /** The version of the API, such as `1.41`. */
  readonly api: string
  /** The processor architecture as images name it, such as `amd64`. */
  readonly architecture: string
}

/** Chooses a version of the API that both sides know. Returns undefined if the engine is too old, or is no engine. */
export function negotiateVersion(answer: VersionAnswer): EngineVersion | undefined {
  const newest = minorOf(answer.ApiVersion)
  if (newest < MINOR_MIN) return undefined
  const minor = Math.max(Math.min(newest, MINOR_PREFERRED), minorOf(answer.MinAPIVersion))
  return {
    kind: answer.Components?.some(({ Name }) => Name === 'Podman Engine') ? 'podman' : 'docker',
    release: answer.Version ?? '',
    api: `1.${minor}`,
    architecture: answer.Arch ?? '',
  }
}

function minorOf(version: string | undefined): number {
  return Number(/^1\.(\d{1,3})$/.exec(version ?? '')?.[1] ?? 0)
}
