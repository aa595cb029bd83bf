import { PORT_MAX } from '@waiter/base'
import type { EngineClient } from '@waiter/drivers/container-parts'

/** The fields of `GET /images/NAME/json` that builds use. */
export interface ImageFacts {
  readonly Id: string
  readonly Size?: number
  readonly RepoTags?: readonly string[] | null
  readonly Config?: {
    readonly ExposedPorts?: Readonly<Record<string, unknown>> | null
    readonly Volumes?: Readonly<Record<string, unknown>> | null
    readonly User?: string
    readonly Env?: readonly string[] | null
    readonly Shell?: readonly string[] | null
    readonly OnBuild?: readonly string[] | null
  } | null
}

/** The usual ports of plain HTTP, the likeliest first. */
const HTTP_PORTS = [8080, 80, 3000, 8000, 5000]
const HTTPS_PORT = 443
/** The record of a release has the volumes, so an image must not make it large. */
const VOLUMES = { countMax: 50, charsMax: 256 }

/** @param name an id, or a name that Waiter or its operator has chosen @throws EngineError */
export function inspectImage(client: EngineClient, name: string, signal?: AbortSignal): Promise<ImageFacts> {
  return client.json<ImageFacts>({ method: 'GET', path: `/images/${name}/json`, signal })
}

/** Chooses the port of an image's HTTP server among the TCP ports that it exposes. */
export function choosePort({ Config }: Pick<ImageFacts, 'Config'>): { readonly port?: number } {
  const ports = Object.keys(Config?.ExposedPorts ?? {})
    .map(name => Number(/^(\d{1,5})(?:\/tcp)?$/.exec(name)?.[1]))
    .filter(port => port >= 1 && port <= PORT_MAX)
    .sort((a, b) => a - b)
  const port = HTTP_PORTS.find(one => ports.includes(one)) ?? ports.find(one => one !== HTTPS_PORT) ?? ports[0]
  return port === undefined ? {} : { port }
}

export function listVolumes({ Config }: Pick<ImageFacts, 'Config'>): { readonly volumes?: readonly string[] } {
  const volumes = Object.keys(Config?.Volumes ?? {}).filter(path => path.length <= VOLUMES.charsMax)
  return volumes.length === 0 ? {} : { volumes: volumes.slice(0, VOLUMES.countMax) }
}
