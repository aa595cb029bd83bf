import { KIB } from '@waiter/base'

/** The limits of the HTTP/2 engine. Each name includes its unit. README.md says what happens when one is exceeded. */
export interface Http2Limits {
  /** The maximum of concurrent peer streams (SETTINGS_MAX_CONCURRENT_STREAMS). Further ones get REFUSED_STREAM. */
  readonly concurrentStreamsMax: number
  /** The size of the decoded fields, plus 32 octets for each (RFC 9113 §6.5.2). Larger requests get 431. */
  readonly headerListBytesMax: number
  /** The maximum number of headers, including pseudo-headers. Requests with more get 431. */
  readonly headerFieldsMax: number
  /** The length of `:path`. Longer ones get 414. */
  readonly targetBytesMax: number
  /**
   * The maximum size of an encoded header block, including CONTINUATION frames. Larger ones cause ENHANCE_YOUR_CALM.
   */
  readonly headerBlockBytesMax: number
  /** The maximum number of CONTINUATION frames per header block. More cause ENHANCE_YOUR_CALM. */
  readonly continuationFramesMax: number
  /** Largest payload we accept (SETTINGS_MAX_FRAME_SIZE). */
  readonly frameBytesMax: number
  /**
   * The size of the decoder's HPACK table. It is at least the default of 4096, so the peer need not shrink its table.
   */
  readonly decoderTableBytes: number
  /** The maximum size of the encoder's HPACK table. The peer may set a lower limit. */
  readonly encoderTableBytesMax: number
  /** The receive window of a stream. It limits how much a paused stream buffers. */
  readonly streamWindowBytes: number
  /** The receive window of the whole connection. */
  readonly connectionWindowBytes: number
  /** The bytes that a connection's waiting streams may buffer before their windows are narrowed. */
  readonly receiveBufferBytesMax: number
  /** The narrow receive window of a waiting stream. A small request still fits into it. */
  readonly waitingWindowBytes: number
  /** The maximum of unsent bytes per socket. Above it, DATA stays queued in its stream. */
  readonly outputBytesMax: number
  /** The DATA that one stream may queue. If its source ignores back-pressure, the stream is reset. */
  readonly sendQueueBytesMax: number
  /** The maximum of unsent acknowledgements and resets. A peer that does not read them is disconnected. */
  readonly unsentControlFramesMax: number
  /**
   * The rate limit for stream resets that the peer sends or provokes (rapid reset attack). Exceeding it causes
   * ENHANCE_YOUR_CALM.
   */
  readonly resetsBurst: number
  readonly resetsPerSecond: number
  readonly settingsBurst: number
  readonly settingsPerSecond: number
  readonly pingsBurst: number
  readonly pingsPerSecond: number
  /** The burst limit for empty DATA frames without END_STREAM. */
  readonly emptyDataBurst: number
  readonly emptyDataPerSecond: number
  /** The burst limit for WINDOW_UPDATE frames. */
  readonly windowUpdatesBurst: number
  readonly windowUpdatesPerSecond: number
  /** The burst limit for ignored frames: PRIORITY, unknown types and late frames. */
  readonly ignoredFramesBurst: number
  readonly ignoredFramesPerSecond: number
  /** The number of 1xx responses to one request. A backend that sends more is treated as broken. */
  readonly interimResponsesMax: number
  /** The timeout for the peer's first SETTINGS, and for the acknowledgement of ours. */
  readonly handshakeTimeoutMs: number
  /** The timeout from a HEADERS frame without END_HEADERS to the end of the header block. */
  readonly headTimeoutMs: number
  /** How long a connection may be idle, without any stream. */
  readonly idleTimeoutMs: number
  /** How long unsent bytes may make no progress, for the socket or for one stream. */
  readonly stallTimeoutMs: number
  /** The longest wait for the PING reply between the two GOAWAY frames of a graceful shutdown. */
  readonly goawayGraceMs: number
  /** How long a connection that sent its last GOAWAY waits for the peer to close. */
  readonly lingerTimeoutMs: number
}

/** The defaults are generous for well-behaved peers, but still bound abusive ones. */
export const DEFAULT_HTTP2_LIMITS: Http2Limits = {
  concurrentStreamsMax: 256,
  headerListBytesMax: 64 * KIB,
  headerFieldsMax: 104,
  targetBytesMax: 8 * KIB,
  headerBlockBytesMax: 80 * KIB,
  continuationFramesMax: 16,
  frameBytesMax: 16 * KIB,
  decoderTableBytes: 4096,
  encoderTableBytesMax: 4096,
  streamWindowBytes: 256 * KIB,
  connectionWindowBytes: 1024 * KIB,
  receiveBufferBytesMax: 4 * 1024 * KIB,
  waitingWindowBytes: 4 * KIB,
  outputBytesMax: 256 * KIB,
  sendQueueBytesMax: 2 * 1024 * KIB,
  unsentControlFramesMax: 1000,
  resetsBurst: 400,
  resetsPerSecond: 50,
  settingsBurst: 100,
  settingsPerSecond: 10,
  pingsBurst: 2000,
  pingsPerSecond: 1000,
  emptyDataBurst: 200,
  emptyDataPerSecond: 100,
  windowUpdatesBurst: 20_000,
  windowUpdatesPerSecond: 10_000,
  ignoredFramesBurst: 2000,
  ignoredFramesPerSecond: 500,
  interimResponsesMax: 64,
  handshakeTimeoutMs: 10_000,
  headTimeoutMs: 10_000,
  idleTimeoutMs: 60_000,
  stallTimeoutMs: 30_000,
  goawayGraceMs: 1_000,
  lingerTimeoutMs: 2_000,
}
