/**
 * Talks to nodes of 0.6.0, whose gRPC is plain text. The release after 0.7.0 can delete this file and its uses.
 *
 * Anybody on the network can break a handshake, so that alone never leads to plain text:
 * - A client also needs evidence, from a TLS handshake with the cluster secret, that a node of 0.6.0 is running.
 * - A server takes plain calls only with a proof that 0.6.0 has made. Later releases mark their proofs.
 */
import { hkdfSync } from 'node:crypto'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import {
  type ChannelCredentials,
  credentials,
  Metadata,
  ServerCredentials,
  ServerInterceptingCall,
  type ServerInterceptor,
  status,
} from '@grpc/grpc-js'
import type { Clocks, WaiterError } from '@waiter/base'
import type { JoinRequest, MemberAddress } from '../generated/waiter/v1/cluster.ts'
import { formatAddress, type HostAndPort, parseAddress } from './address.ts'
import { connectWithKey, deriveSharedKey, HTTP2, type SharedKey } from './secret-tls.ts'

/** The start of the nonce in a proof of this release. It is signed, and 0.6.0 accepts any nonce. */
export const NONCE_MARK = 'tls-'
/** A control node agrees on this protocol (ALPN) while nodes of 0.6.0 call it. That reveals their routers. */
const VOUCH_PROTOCOL = 'waiter-0.6'
/** The Raft port agrees on this protocol, except in 0.6.0. That reveals its control nodes. */
const RAFT_PROTOCOL = 'raft-ts'
/** A router of 0.6.0 calls each control node of another host about once a minute, to compare their clocks. */
const CALLER_MS = 150_000
/** How long evidence is used without a new search. */
const FOUND_MS = 30_000
const CONNECT_MS_MAX = 3_000
const KEY_BYTES = 32

/** The control nodes at which a node looks for evidence. */
interface Witnesses {
  readonly group: string
  readonly members: readonly Pick<MemberAddress, 'grpc' | 'raft'>[]
}

/** @param peer the node with which a handshake has failed */
export type ListWitnesses = (peer: HostAndPort) => Witnesses | Promise<Witnesses>

export interface PlainNodesOptions {
  readonly secret: string
  readonly listWitnesses: ListWitnesses | undefined
  /** Reads the proof of a call. */
  readonly readProof: (metadata: Metadata) => unknown
  readonly clocks: Clocks
}

type TakeConnection = (socket: Socket) => void

export class PlainNodes {
  readonly #options: PlainNodesOptions
  #calledAtMs = Number.NEGATIVE_INFINITY
  #foundAtMs = Number.NEGATIVE_INFINITY

  constructor(options: PlainNodesOptions) {
    this.#options = options
  }

  /** Connects in plain text after a failed handshake, if the cluster has a node of 0.6.0. */
  async connect(address: HostAndPort, handshakeError: unknown): Promise<Socket> {
    if (!(await this.#findEvidence(address))) throw handshakeError
    const socket = connect({ ...address, noDelay: true })
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_MS_MAX) })
      return socket
    } catch (error) {
      socket.destroy()
      throw error
    }
  }

  /** Returns the function that takes plain connections from the network. */
  accept(
    open: (
      serverCredentials: ServerCredentials,
      around: { readonly before: ServerInterceptor; readonly after: ServerInterceptor },
    ) => TakeConnection,
  ): TakeConnection {
    const before = admitIf(metadata => !String(this.#options.readProof(metadata)).split(' ')[3]?.startsWith(NONCE_MARK))
    const after = admitIf(() => {
      this.#calledAtMs = this.#options.clocks.nowMs()
      return true
    })
    let serve: TakeConnection | undefined
    return socket => {
      serve ??= open(ServerCredentials.createInsecure(), { before, after })
      serve(socket)
    }
  }

  /** Answers the search of another node. Returns the protocol to agree on, if nodes of 0.6.0 call this one. */
  vouch(offered: readonly string[]): string | undefined {
    return offered.includes(VOUCH_PROTOCOL) && this.#isCalled() ? VOUCH_PROTOCOL : undefined
  }

  #isCalled(): boolean {
    return this.#options.clocks.nowMs() - this.#calledAtMs < CALLER_MS
  }

  async #findEvidence(peer: HostAndPort): Promise<boolean> {
    const { secret, listWitnesses, clocks } = this.#options
    if (this.#isCalled() || clocks.nowMs() - this.#foundAtMs < FOUND_MS) return true
    if (listWitnesses === undefined || !(await hasPlainNode(secret, await listWitnesses(peer)))) return false
    this.#foundAtMs = clocks.nowMs()
    return true
  }
}

/**
 * Lets a new host, which knows no witnesses yet, ask a seed for them. The question is plain text, but holds only the names
 * of the host, its cluster and its release. The answer leads to nothing unless a witness proves that it has the secret.
 */
export function askSeeds(
  asker: Omit<JoinRequest, 'nodes'>,
  open: (transport: { readonly channelCredentials: ChannelCredentials }) => SeedCalls,
): ListWitnesses {
  return async ({ host, port }) => {
    const calls = open({ channelCredentials: credentials.createInsecure() })
    try {
      return await calls.join(formatAddress(host, port), { ...asker, nodes: [] })
    } catch (error) {
      const { code, message, cause } = error as WaiterError
      throw code === 'WTR_CONTROL_UNREACHABLE' ? cause : new Error(`${code}: ${message}`)
    } finally {
      calls.close()
    }
  }
}

interface SeedCalls {
  join(address: string, request: JoinRequest): Promise<Witnesses>
  close(): void
}

async function hasPlainNode(secret: string, witnesses: Witnesses): Promise<boolean> {
  const [raftKey, grpcKey] = [deriveRaftKey(secret, witnesses.group), deriveSharedKey(secret)]
  const probes = witnesses.members.flatMap(({ raft, grpc }) => [
    expectProtocol(raft, raftKey, [RAFT_PROTOCOL], false),
    expectProtocol(grpc, grpcKey, [VOUCH_PROTOCOL, HTTP2], VOUCH_PROTOCOL),
  ])
  return await Promise.any(probes).then(
    () => true,
    () => false,
  )
}

/** Rejects unless the server has the key, and agrees on the expected protocol, or on none for `false`. */
async function expectProtocol(
  address: string,
  key: SharedKey,
  offered: string[],
  expected: string | false,
): Promise<void> {
  const where = parseAddress(address)
  if (where === undefined) throw new Error('The member has not announced its address.')
  const signal = AbortSignal.timeout(CONNECT_MS_MAX)
  const socket = await connectWithKey(key, { ...where, ALPNProtocols: offered, signal })
  const agreed = socket.alpnProtocol
  socket.resume().end()
  if (agreed !== expected) throw new Error(`${address} knows of no node of 0.6.0.`)
}

/** Derives the key of the Raft port as 0.6.0 does. */
function deriveRaftKey(secret: string, group: string): SharedKey {
  const key = Buffer.from(hkdfSync('sha256', secret, 'waiter', 'raft-transport v1', KEY_BYTES))
  return { identity: 'raft-ts', psk: Buffer.from(hkdfSync('sha256', key, 'raft-ts transport', group, KEY_BYTES)) }
}

function admitIf(isAdmitted: (metadata: Metadata) => boolean): ServerInterceptor {
  const details = 'WTR_NODE_REFUSED: a call from another host must be encrypted'
  return (_method, call) =>
    new ServerInterceptingCall(call, {
      start: next =>
        next({
          onReceiveMetadata: (metadata, pass) => {
            if (isAdmitted(metadata)) pass(metadata)
            else call.sendStatus({ code: status.UNAUTHENTICATED, details, metadata: new Metadata() })
          },
        }),
    })
}
