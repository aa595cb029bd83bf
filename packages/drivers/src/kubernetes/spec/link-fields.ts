import { schedulerError } from '@waiter/schedulers'
import { containerPortsOf, listLinks, NEEDS_ROUTER_SERVICE, type ServiceDefinition } from '@waiter/services'
import type { PodRelayPlan } from '../../links/pod-relay-main.ts'
import type { SignedLink } from '../../links/relay.ts'
import { linksSecretName } from './names.ts'
import { createOwnContainer, type IdOptions, LINKS_CONTAINER } from './release-fields.ts'

const FIRST_PORT = 19_900
const KEYS_MOUNT = { name: LINKS_CONTAINER, mountPath: '/waiter-links', readOnly: true }
const REQUESTS = { cpu: '10m', memory: '32Mi' }
const MEM_MB_MAX = 128
/** The kubelet starts the next container only when this hook has ended, so no application finds its link closed. */
const AWAIT_PORT =
  'const ask = () => net.connect(process.argv[1], "127.0.0.1", () => process.exit()).on("error", () => setTimeout(ask, 10)); ask()'

export interface PodLinks {
  /** The URL of the routers' Service for callers inside. */
  readonly router: string
  /** An image with Node, and the text of the relay's program. */
  readonly image: string
  readonly program: string
  sign(definition: ServiceDefinition): readonly SignedLink[]
}

/** Returns the content of the Secret from which a pod's relay reads its keys, or undefined if the service has no links. */
export function renderLinkKeys(
  definition: ServiceDefinition,
  links: PodLinks | undefined,
): Readonly<Record<string, string>> | undefined {
  if (links === undefined || listLinks(definition.core).length === 0) return undefined
  return Object.fromEntries(links.sign(definition).map(({ key }, at) => [at, key]))
}

/**
 * Returns the sidecar that relays a pod's links, the volume with its keys, and their variables. Returns undefined if the
 * service has no links.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if pods do not know where the routers are, or the template mounts the keys
 */
export function renderLinks(
  definition: ServiceDefinition,
  options: IdOptions & { readonly links?: PodLinks | undefined; readonly ownerName: string },
  quote: (text: string) => string,
):
  | { readonly container: object; readonly volume: object; readonly variables: Readonly<Record<string, string>> }
  | undefined {
  if (listLinks(definition.core).length === 0) return undefined
  if (options.links === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', NEEDS_ROUTER_SERVICE)
  const { containers = [], initContainers = [] } = definition.effective['pod-template']?.spec ?? {}
  if ([...containers, ...initContainers].some(one => one.volumeMounts?.some(({ name }) => name === KEYS_MOUNT.name)))
    throw schedulerError(
      'WTR_UNSUPPORTED_SERVICE',
      `The volume ${KEYS_MOUNT.name} holds the keys of links. No container of pod-template may mount it.`,
    )
  const { router, image, program, sign } = options.links
  const [signed, taken] = [sign(definition), containerPortsOf(definition)]
  const ports = Array.from({ length: signed.length + taken.length }, (_, at) => FIRST_PORT + at).filter(
    port => !taken.includes(port),
  )
  const links = signed.map(({ claim }, at) => ({ claim, keyFile: `${KEYS_MOUNT.mountPath}/${at}`, port: ports[at]! }))
  const plan: PodRelayPlan = { router, links }
  const container = {
    name: LINKS_CONTAINER,
    image,
    restartPolicy: 'Always',
    command: ['node', '--max-semi-space-size=1', '--input-type=module', '-e', quote(program)],
    env: [{ name: 'WAITER_LINKS', value: quote(JSON.stringify(plan)) }],
    volumeMounts: [KEYS_MOUNT],
    lifecycle: { postStart: { exec: { command: ['node', '-e', AWAIT_PORT, String(plan.links.at(-1)!.port)] } } },
    ...createOwnContainer(definition.effective, REQUESTS, MEM_MB_MAX, options),
  }
  const volume = { name: KEYS_MOUNT.name, secret: { secretName: linksSecretName(options.ownerName) } }
  const variables = Object.fromEntries(signed.map(({ variable }, at) => [variable, `http://127.0.0.1:${ports[at]}`]))
  return { container, volume, variables }
}
