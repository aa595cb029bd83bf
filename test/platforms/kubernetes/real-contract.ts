import { silentLogger } from '@waiter/base'
import { openKubernetesScheduler } from '@waiter/drivers/kubernetes'
import { type ContractCase, createExampleDefinition, schedulerContract } from '@waiter/testkit/scheduler-contract'
import { CONTRACT_COMMANDS } from '../backend.ts'
import type { TestNamespace } from './test-namespace.ts'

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
    define: (id, behaviour) => createExampleDefinition(id, CONTRACT_COMMANDS[behaviour], { cpus: 0.01, mem: 32 }),
  })
}
