import { schedulerError } from '@waiter/schedulers'
import { containerPortsOf, listLinks, NEEDS_ROUTER_SERVICE, type ServiceDefinition } from '@waiter/services'
import type { PodRelayPlan } from '../../links/pod-relay-main.ts'
import type { SignedLink } from '../../links/relay.ts'
import { createOwnContainer, type IdOptions, LINKS_CONTAINER } from './release-fields.ts'

const FIRST_PORT = 19_900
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

/**
 * Returns the sidecar that relays a pod's links, and their variables. Returns undefined if the service has no links.
 *
 * @throws WaiterError `WTR_UNSUPPORTED_SERVICE` if pods do not know where the routers are
 */
export function renderLinks(
  definition: ServiceDefinition,
  options: IdOptions & { readonly links?: PodLinks | undefined },
  quote: (text: string) => string,
): { readonly container: object; readonly variables: Readonly<Record<string, string>> } | undefined {
  if (listLinks(definition.core).length === 0) return undefined
  if (options.links === undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', NEEDS_ROUTER_SERVICE)
  const { router, image, program, sign } = options.links
  const [signed, taken] = [sign(definition), containerPortsOf(definition)]
  const ports = Array.from({ length: signed.length + taken.length }, (_, at) => FIRST_PORT + at).filter(
    port => !taken.includes(port),
  )
  const plan: PodRelayPlan = { router, links: signed.map((link, at) => ({ ...link, port: ports[at]! })) }
  const container = {
    name: LINKS_CONTAINER,
    image,
    restartPolicy: 'Always',
    command: ['node', '--max-semi-space-size=1', '--input-type=module', '-e', quote(program)],
    env: [{ name: 'WAITER_LINKS', value: quote(JSON.stringify(plan)) }],
    lifecycle: { postStart: { exec: { command: ['node', '-e', AWAIT_PORT, String(plan.links.at(-1)!.port)] } } },
    ...createOwnContainer(definition.effective, REQUESTS, MEM_MB_MAX, options),
  }
  const variables = Object.fromEntries(plan.links.map(({ variable, port }) => [variable, `http://127.0.0.1:${port}`]))
  return { container, variables }
}
