import { WaiterError } from '@waiter/base'
import type { HostAsideCalls, HostDiskCalls } from '@waiter/services/data'
import { DiskServiceClient, type DiskServiceServer, DiskServiceService } from '../generated/waiter/v1/disks.ts'
import { callMethod } from './call-unary.ts'
import { channelOptions } from './channel-options.ts'
import { ClientPool } from './client-pool.ts'
import type { NodeAuth } from './node-auth.ts'
import type { RpcService } from './rpc-server.ts'
import { createUnaryAnswer } from './unary-answer.ts'

/** Measuring or removing a million files takes minutes. */
const CALL_MS_MAX = 300_000
const METHODS = ['measure', 'free', 'collect', 'drop', 'discard', 'findNodes'] as const
const ASIDE_METHODS = ['listAside', 'packAside', 'readAside', 'receiveAside', 'orderRecovery', 'findRecovery'] as const

type RemoteDisk = Pick<HostDiskCalls & HostAsideCalls, (typeof METHODS | typeof ASIDE_METHODS)[number]>

/** Serves the disk of this host. @param find returns undefined unless this process has the host's scheduler */
export function serveDisk(
  hostId: string,
  find: () => (HostDiskCalls & { readonly aside: HostAsideCalls }) | undefined,
): RpcService {
  const answer = createUnaryAnswer()
  const handlers: DiskServiceServer = {
    callDisk: ({ request }, respond) => {
      const carryOut = async (): Promise<unknown> => {
        const disk = request.hostId === hostId ? find() : undefined
        const method = METHODS.find(name => name === request.method)
        if (disk === undefined) throw unreachable()
        const other = ASIDE_METHODS.find(name => name === request.method)
        if (other !== undefined)
          return await Reflect.apply(disk.aside[other], disk.aside, JSON.parse(request.argumentsJson))
        if (method === undefined) throw outdated()
        return await Reflect.apply(disk[method], disk, JSON.parse(request.argumentsJson))
      }
      answer(respond, async () => ({ resultJson: JSON.stringify((await carryOut()) ?? null) }))
    },
  }
  return { definition: DiskServiceService, handlers }
}

/** The clients of `DiskService`. Connections are opened on first use. */
export class DiskClients {
  readonly #clients: ClientPool<DiskServiceClient>

  constructor(auth: NodeAuth) {
    this.#clients = new ClientPool(to => new DiskServiceClient(to, auth.channelCredentials, channelOptions(auth)))
  }

  /** Returns the disk of a host. Each call goes to the first of its control processes that takes it. */
  of(hostId: string, addresses: readonly string[]): RemoteDisk {
    const call = async (method: string, args: readonly unknown[]): Promise<unknown> => {
      const request = { hostId, method, argumentsJson: JSON.stringify(args) }
      for (const address of addresses) {
        try {
          const { resultJson } = await callMethod(this.#clients.get(address), 'callDisk', request, CALL_MS_MAX)
          return JSON.parse(resultJson)
        } catch (error) {
          if (!(error instanceof WaiterError && error.retryable)) throw error
        }
      }
      throw unreachable()
    }
    const calls = [...METHODS, ...ASIDE_METHODS].map(method => [method, (...args: unknown[]) => call(method, args)])
    return Object.fromEntries(calls)
  }

  close(): void {
    this.#clients.close()
  }
}

function unreachable(): WaiterError {
  const options = { code: 'WTR_HOST_UNREACHABLE', status: 503, retryable: true } as const
  return new WaiterError('The host does not answer, or has no contact with a leader.', options)
}

function outdated(): WaiterError {
  return new WaiterError('The host runs an earlier release of Waiter. Upgrade it.', {
    code: 'WTR_UNFIT_HOST',
    status: 503,
  })
}
