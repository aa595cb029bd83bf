// Names, paths and addresses inside the namespaces of a test cluster. None of them exists outside.
import { existsSync } from 'node:fs'

export const STATE = '/run/cluster'
export const LOGS = `${STATE}/logs`
export const KUBECONFIG = `${STATE}/kubeconfig`
export const NODES = ['node-1', 'node-2'] as const
export const REGISTRY = 'registry.test'

export type Family = 'ipv4' | 'ipv6'
export const STACKS = { ipv4: ['ipv4'], ipv6: ['ipv6'], dual: ['ipv4', 'ipv6'] } as const
export type Stack = keyof typeof STACKS

export function parseStack(text: string): Stack {
  if (!Object.hasOwn(STACKS, text))
    throw new Error(`--stack is "${text}". Choose from: ${Object.keys(STACKS).join(', ')}`)
  return text as Stack
}

/** Host 1 is the control plane, on which the tests run as well. The nodes follow. */
export const NETWORKS = {
  ipv4: {
    host: (host: number) => `10.200.0.${host}`,
    hostPrefix: 24,
    podsOf: (host: number) => `10.244.${host}.0/24`,
    pods: '10.244.0.0/16',
    services: '10.96.0.0/16',
    apiService: '10.96.0.1',
    everything: '0.0.0.0/0',
  },
  ipv6: {
    host: (host: number) => `fd00:200::${host}`,
    hostPrefix: 64,
    podsOf: (host: number) => `fd00:244:0:${host}::/64`,
    pods: 'fd00:244::/56',
    services: 'fd00:96::/112',
    apiService: 'fd00:96::1',
    everything: '::/0',
  },
} as const

export const CONTROL_PLANE_HOST = 1

export function hostOf(node: (typeof NODES)[number]): number {
  return NODES.indexOf(node) + 2
}

export function isInsideCluster(): boolean {
  return existsSync(STATE)
}

/** On the machine's own network, the addresses above could belong to somebody else. */
export function assertInsideCluster(): void {
  if (!isInsideCluster())
    throw new Error('This runs only inside a test cluster. Use `npm run test:cluster` or `npm run cluster -- enter`.')
}
