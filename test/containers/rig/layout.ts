// Names, paths and addresses inside the namespaces of the test engines. None of them exists outside.
export const ENGINES = ['docker', 'podman'] as const
export type EngineKind = (typeof ENGINES)[number]

export const STATE = '/run/engines'
export const LOGS = `${STATE}/logs`

/** The tests and the registries run on host `a`. */
export const ADDRESSES = { a: '10.201.0.1', b: '10.201.0.2', c: '10.201.0.3' } as const
export type HostName = keyof typeof ADDRESSES

export const OPEN_REGISTRY = { name: 'registry.test:5000', url: `http://${ADDRESSES.a}:5000` } as const
export const PRIVATE_REGISTRY = {
  name: 'private.test:5001',
  url: `http://${ADDRESSES.a}:5001`,
  login: { username: 'tester', password: 'open-sesame' },
} as const

/** The engines also accept plain HTTP on this port of `registry.test`, where a test can listen itself. */
export const RELAY_PORT = 5002

export function socketOf(host: HostName): string {
  return `${STATE}/${host}/engine.sock`
}

export function parseEngine(text: string | undefined): EngineKind {
  const kind = ENGINES.find(name => name === text)
  if (kind === undefined) throw new Error(`The engine is "${text ?? ''}". Choose from: ${ENGINES.join(', ')}`)
  return kind
}
