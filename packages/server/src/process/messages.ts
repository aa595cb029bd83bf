import type { RaftStart } from '@waiter/cluster'
import type { MemberAddress } from '@waiter/protocol'
import type { Settings } from '../config/schema.ts'
import type { LogTarget } from '../logging.ts'

/** Secrets that all nodes of the cluster share. */
export type ClusterSecrets = readonly [newest: string, ...older: string[]]

/** The host: one data directory, and the processes of one launcher. */
export interface HostContext {
  /** The permanent id of the host. */
  readonly hostId: string
  /** Identifies this start of the host, so that the leader can treat the routers of earlier starts as dead. */
  readonly startId: string
  /** The address that nodes listen on, and the one that they advertise. Both are loopback on a single-host cluster. */
  readonly listen: string
  readonly advertise: string
}

/** The context of every child process. It is sent over IPC, because command lines are public. */
export interface ChildContext {
  readonly nodeId: string
  readonly host: HostContext
  readonly settings: Settings
  /** The first secret creates cookies, proofs and passwords. All secrets are accepted. */
  readonly clusterSecrets: ClusterSecrets
  /**
   * The secrets that encrypt data in the store: `clusterSecrets`, and then the file `cluster-secret`. So data stays
   * readable when passwords are configured for the first time.
   */
  readonly storeSecrets: ClusterSecrets
  readonly log: LogTarget
}

/** Where to listen; port 0 lets the system choose. */
export interface Bind {
  readonly host: string
  readonly port: number
  /** Whether the port is configured, which forbids falling back to another one. */
  readonly isFixed?: boolean
}

export interface ControlStart extends ChildContext {
  readonly kind: 'start-control'
  readonly raft: RaftStart
  /** The last known addresses of this member and the others. */
  readonly known: readonly MemberAddress[]
  readonly schedulerDirectory: string
  /** The directory of the host's release archives. */
  readonly archiveDirectory: string
  /** The soft limit on open files in the shell that started Waiter, or null if it is unknown. */
  readonly openFiles: number | null
  /** The gRPC listen address, for routers and other nodes. */
  readonly bind: Bind
  /** The Raft listen address, for other members. */
  readonly raftBind: Bind
  /** Where the process answers probes and scrapes. It is set only if the node has no router to do so. */
  readonly httpBind?: Bind | undefined
}

export interface RouterStart extends ChildContext {
  readonly kind: 'start-router'
  /** The number of this worker in its node, from 1. */
  readonly worker: number
  /**
   * The worker number that the leader and gossip see. In a reload, it differs from that of the worker being replaced.
   */
  readonly seat: number
  /** The number of workers in the node. */
  readonly workers: number
  readonly bind: Bind & {
    /** Whether other workers listen on the same port. */
    readonly isShared: boolean
  }
  /** The port on which internal services do not answer, if there is one. */
  readonly publicPort: number | undefined
  readonly tls:
    | {
        readonly port: number
        /** The secret, in Base64, with which all workers of the node encrypt session tickets. */
        readonly ticketSecret: string
      }
    | undefined
  /** The content of `/settings`. The launcher prepares it, so that routers need not load the schema. */
  readonly shownSettings: Readonly<Record<string, unknown>>
  /** The path of this router's request log. No other router writes to it. */
  readonly requestLogFile: string
  /** The directory for snapshots that are being sent or checked. Its files are unlinked. */
  readonly spoolDirectory: string
  /** The directory in which the relays of links find the routers. */
  readonly routersDirectory: string
  /** The directories whose disks the metrics show, by the value of their label. */
  readonly measuredDirectories: Readonly<Record<string, string | undefined>>
  /** The id of the Raft group. */
  readonly group: string
  /** The current addresses of the control nodes. */
  readonly controls: readonly MemberAddress[]
  /** The address on which this router listens for other routers that want to borrow request slots from it. */
  readonly peerBind: Bind
  /** The gossip listen address, for UDP and TCP. */
  readonly gossipBind: Bind
}

export type StartMessage = ControlStart | RouterStart

export interface StopMessage {
  readonly kind: 'stop'
  /** How long running work may take to finish. */
  readonly graceMs: number
  /** For a control process: true if it is the last one on its host, and so must also stop the instances. */
  readonly stopsInstances: boolean
  /**
   * For a router that a reload replaces: how long it keeps open connections so that each can send one last request.
   * `graceMs` starts after that.
   */
  readonly lingerMs: number
}

/** Updates that the launcher sends to a running child. */
export type NewsForChild =
  /** The list of control processes. It is sent again whenever members or addresses change. */
  | { readonly kind: 'members'; readonly members: readonly MemberAddress[] }
  /** The `host:port` where a router gets the measurements of each other worker of its node. Sent again when one changes. */
  | { readonly kind: 'siblings'; readonly addresses: readonly string[] }
  /**
   * Starts or cancels a drain of the host. A draining router signals load balancers to avoid it, and a control process
   * asks the leader to move the host's instances to other hosts.
   */
  | { readonly kind: 'drain'; readonly drains: boolean }
  /** Tells a router that another router on this host has exited, so that the leader need not wait for a timeout. */
  | { readonly kind: 'router-ended'; readonly routerId: string }

/** Messages from the launcher to a child. */
export type ToChild = StartMessage | StopMessage | NewsForChild

/** The addresses on which a child listens, each a URL or `host:port`. */
export interface ChildAddresses {
  readonly address: string
  /** The HTTPS URL, if TLS is enabled. */
  readonly secureAddress?: string | undefined
  /** The URL of the public port, if there is one. */
  readonly publicAddress?: string | undefined
  /** For a control process: its Raft address, and since when it has had that address. */
  readonly raftAddress?: string | undefined
  readonly sinceMs?: number | undefined
  /** For a router: the address that other routers connect to. */
  readonly peerAddress?: string | undefined
  /** For a router: its id, which is unique to this process. */
  readonly routerId?: string | undefined
}

/** The messages of a running child. */
export type ChildNews =
  /** This control process has become the leader, or has stopped leading. */
  | { readonly kind: 'leadership'; readonly leads: boolean }
  /** A control node on another host is the leader. */
  | { readonly kind: 'led-elsewhere' }
  /** A router has begun or ended a drain. */
  | { readonly kind: 'drains'; readonly drains: boolean }
  /** The drain of this host has finished, so the launcher can stop waiting for its instances to move. */
  | { readonly kind: 'departed'; readonly why: string }
  /**
   * The child has begun to stop its instances, which may take up to `withinMs`. That can exceed the child's own grace
   * period, because services can ask for longer ones.
   */
  | { readonly kind: 'stops-instances'; readonly withinMs: number }
  /** The group has removed this member permanently. */
  | { readonly kind: 'removed' }
  /** This release cannot read the cluster's records, so the whole host must shut down. */
  | { readonly kind: 'outdated'; readonly why: string }
  /** The addresses of all control nodes. A higher version wins. */
  | { readonly kind: 'controls'; readonly members: readonly MemberAddress[]; readonly version: number }

/** Messages from a child to the launcher. */
export type FromChild =
  | ({ readonly kind: 'ready' } & ChildAddresses)
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
  | ChildNews
