import type { ClientOptions } from '@grpc/grpc-js'
import { ACCEPT_MS_MAX, HANDSHAKE_MS_MAX } from './connect-limit.ts'
import { limitGreeting } from './greeting-limit.ts'
import type { NodeAuth } from './node-auth.ts'
import { RPC_MESSAGE_BYTES_MAX } from './rpc-server.ts'

/** So much may be under way to a client at once: HTTP/2's default of 64 KiB lets a busy leader send that much per turn. */
const WINDOW_BYTES = 1024 * 1024

/** Such a call is answered at once. Even a busy process does not take this long. */
const GREETING_MS_MAX = 10_000

/** Options of every client that talks to another node: proofs, limits, quick reconnects. */
export function channelOptions(auth: NodeAuth): ClientOptions {
  return {
    ...auth.channelOptions,
    interceptors: [auth.clientInterceptor, limitGreeting(GREETING_MS_MAX)],
    'grpc.max_receive_message_length': RPC_MESSAGE_BYTES_MAX,
    'grpc.max_send_message_length': RPC_MESSAGE_BYTES_MAX,
    'grpc-node.flow_control_window': WINDOW_BYTES,
    // Nodes reach each other directly: a proxy of the environment is for the world outside.
    'grpc.enable_http_proxy': 0,
    // A host that is up answers at once. Linux repeats a lost SYN after 1, 3, 7, 15 … seconds: with a new attempt every 3 s, one that
    // comes back is found soon, however long it was away.
    [ACCEPT_MS_MAX]: 3_000,
    // A busy process needs some turns for TLS and HTTP/2; one that hangs is dropped before its host could have started
    // again.
    [HANDSHAKE_MS_MAX]: 6_000,
    // A restarted control process should be found at once, not after gRPC's default back-off of up to two minutes.
    'grpc.initial_reconnect_backoff_ms': 50,
    'grpc.max_reconnect_backoff_ms': 1_000,
    // A host that was gone and is back knows nothing of the connection, so it must be closed by then.
    'grpc.keepalive_time_ms': 2_000,
    'grpc.keepalive_timeout_ms': 4_000,
    // A host that is advertised by name may move: its name is looked up again when the connection is lost.
    'grpc.dns_min_time_between_resolutions_ms': 1_000,
    // Otherwise the owner of the DNS zone could set time limits and retries, by a TXT record.
    'grpc.service_config_disable_resolution': 1,
  }
}
