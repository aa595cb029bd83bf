import type { ClientOptions } from '@grpc/grpc-js'
import { ACCEPT_MS_MAX, HANDSHAKE_MS_MAX } from './connect-limit.ts'
import { limitGreeting } from './greeting-limit.ts'
import type { NodeAuth } from './node-auth.ts'
import { RPC_MESSAGE_BYTES_MAX } from './rpc-server.ts'

/**
 * The HTTP/2 flow control window. With the default of 64 KiB, a busy leader could send only that much per event loop
 * iteration.
 */
const WINDOW_BYTES = 1024 * 1024

/** The timeout for a stream's first message, which is sent immediately. Even a busy process takes less time. */
const GREETING_MS_MAX = 10_000

/** Returns the options of every gRPC client between nodes: authentication, limits and fast reconnects. */
export function channelOptions(auth: NodeAuth): ClientOptions {
  return {
    ...auth.channelOptions,
    interceptors: [auth.clientInterceptor, limitGreeting(GREETING_MS_MAX)],
    'grpc.max_receive_message_length': RPC_MESSAGE_BYTES_MAX,
    'grpc.max_send_message_length': RPC_MESSAGE_BYTES_MAX,
    'grpc-node.flow_control_window': WINDOW_BYTES,
    // Nodes connect to each other directly. Proxies in environment variables are meant for external traffic.
    'grpc.enable_http_proxy': 0,
    // The TCP connect timeout. A running host accepts immediately. Linux retransmits a SYN only after 1, 3, 7, 15 …
    // seconds, so starting a new attempt every 3 s finds a recovered host sooner, however long it was down.
    [ACCEPT_MS_MAX]: 3_000,
    // Allow a busy process time for the TLS and HTTP/2 handshakes, but give up on a hung handshake in less time than
    // the peer's host needs to reboot.
    [HANDSHAKE_MS_MAX]: 6_000,
    // A restarted control process should be found at once, not after gRPC's default back-off of up to two minutes.
    'grpc.initial_reconnect_backoff_ms': 50,
    'grpc.max_reconnect_backoff_ms': 1_000,
    // Keepalive pings must detect a dead connection in less time than the peer's host needs to reboot, after which that
    // host no longer knows the connection.
    'grpc.keepalive_time_ms': 2_000,
    'grpc.keepalive_timeout_ms': 4_000,
    // A host that is advertised by name may move: its name is looked up again when the connection is lost.
    'grpc.dns_min_time_between_resolutions_ms': 1_000,
    // Ignore DNS service configs. Otherwise the zone's owner could set timeouts and retries through a TXT record.
    'grpc.service_config_disable_resolution': 1,
  }
}
