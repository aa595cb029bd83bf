/** The name of a container image, completed as Docker and Kubernetes complete it. */
export interface ImageReference {
  /** The host and port, such as `docker.io` or `registry.example.com:5000`. */
  readonly registry: string
  /** The registry and the path, such as `docker.io/library/nginx`. */
  readonly repository: string
  /** The default is `latest`. The tag has no effect if there is a digest. */
  readonly tag: string
  readonly digest: string | undefined
}

const DOCKER_HUB = 'docker.io'
const DOCKER_HUB_ALIASES = ['index.docker.io', 'registry-1.docker.io']
const REPOSITORY_CHARS_MAX = 255
const HOST = /^(?:[a-z0-9][a-z0-9.-]{0,252}|\[[0-9a-f:]{2,45}\])(?::\d{1,5})?$/
const PATH_PART = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*$/
const REFERENCE = /^(?<name>[^@]+?)(?::(?<tag>\w[\w.-]{0,127}))?(?:@(?<digest>sha256:[0-9a-f]{64}))?$/
/** Matches the id of a local image, which is no name in a registry. */
const IMAGE_ID = /^(?:sha256:.*|[0-9a-f]{64})$/

/** Returns the parts of an image's name, or undefined if the text is not such a name. */
export function parseImageReference(text: string): ImageReference | undefined {
  const { name = '', tag = 'latest', digest } = REFERENCE.exec(text)?.groups ?? {}
  if (name.length > REPOSITORY_CHARS_MAX || IMAGE_ID.test(text)) return undefined
  const [first = '', ...rest] = name.split('/')
  const hasRegistry = rest.length > 0 && looksLikeHost(first)
  const registry = hasRegistry ? parseRegistry(first) : DOCKER_HUB
  const parts = hasRegistry ? rest : [first, ...rest]
  if (registry === undefined || !parts.every(part => PATH_PART.test(part))) return undefined
  const path = registry === DOCKER_HUB && parts.length === 1 ? ['library', ...parts] : parts
  return { registry, repository: [registry, ...path].join('/'), tag, digest }
}

/** Returns a registry's name as `ImageReference` has it, or undefined if the text is not a host with an optional port. */
export function parseRegistry(text: string): string | undefined {
  const host = text.toLowerCase()
  if (!HOST.test(host) || !looksLikeHost(host)) return undefined
  return DOCKER_HUB_ALIASES.includes(host) ? DOCKER_HUB : host
}

/** Any other first part of a name is a user of Docker Hub. */
function looksLikeHost(part: string): boolean {
  return /[.:]/.test(part) || part === 'localhost'
}
