import { silentLogger } from '@waiter/base'
import { openKubernetesScheduler } from '@waiter/schedulers'
import {
  type Behaviour,
  type ContractCase,
  createExampleDefinition,
  schedulerContract,
} from '@waiter/schedulers/contract'
import { backendCommand } from '../backend.ts'
import type { TestNamespace } from './test-namespace.ts'

const COMMANDS: Readonly<Record<Behaviour, string>> = {
  healthy: backendCommand(),
  fails: 'exit 3',
  silent: 'exec sleep 1000',
  stubborn: backendCommand({ IGNORE_SIGTERM: '1' }),
  hiccups: backendCommand({ STATUSES: '200,503,200' }),
  sickens: backendCommand({ STATUSES: '200,503' }),
  pageless: backendCommand({ STATUSES: '404' }),
}

/** The scheduler contract, with pods of this image in a real cluster. */
export function realContract(namespace: TestNamespace, image: string): readonly ContractCase[] {
  let leadership = new AbortController()
  const reopen = () => {
    leadership.abort()
    leadership = new AbortController()
    return openKubernetesScheduler({
      kubeconfig: namespace.kubeconfig,
      term: 5,
      group: 'contract',
      signal: leadership.signal,
      log: silentLogger,
      clusterName: 'contract',
      servicePrefix: 'waiter-service-',
      defaultImage: image,
      requiresNonRoot: false,
      passwordFor: () => 'password',
      environmentFor: (_, ports) => ({ PORT0: String(ports[0]) }),
    })
  }
  const close = async (): Promise<void> => {
    leadership.abort()
    await namespace.empty()
  }
  return schedulerContract({
    open: async () => ({ scheduler: await reopen(), reopen, close }),
    define: (id, behaviour) => createExampleDefinition(id, COMMANDS[behaviour], { cpus: 0.01, mem: 32 }),
  })
}
