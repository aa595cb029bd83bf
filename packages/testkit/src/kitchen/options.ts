/** The options of the kitchen (the test backend), set on its command line or by a test that runs it in-process. */
export interface KitchenOptions {
  /** The port to listen on. With 0, the system chooses one. */
  readonly port: number
  /** The address to listen on. If undefined, the kitchen listens on all IPv4 and IPv6 interfaces. */
  readonly hostname: string | undefined
  /** Where to log one line per request: `stdout`, `stderr` or a file path. If undefined, requests are not logged. */
  readonly logOutput: string | undefined
  /** Enables TLS with the files named by CERT_PATH and KEY_PATH, and the optional KEY_PASSWORD. */
  readonly ssl: boolean
  /** Enables TLS with a certificate that the `openssl` command generates at startup. */
  readonly sslSelfSigned: boolean
  /** Enables HTTP/2: by prior knowledge without TLS, or by ALPN with TLS, where HTTP/1.1 remains available. */
  readonly http2: boolean
  readonly startUpSleepMs: number
  /** Lets `x-kitchen-default-status-value` change the status of later responses. */
  readonly enableStatusChange: boolean
  /** Requires the password on `/status` too. */
  readonly enableHealthCheckAuthentication: boolean
  readonly wsMaxBinaryMessageSize: number
  readonly wsMaxTextMessageSize: number
  /** If false, each connection serves one request, as the tests of connection handling expect. */
  readonly keepAlive: boolean
  /** The number of bytes that `/oom-instability` allocates. */
  readonly oomBytes: number
}

const WS_MESSAGE_BYTES_MAX = 2 ** 27
const OOM_BYTES = 2 ** 30

export const kitchenDefaults: KitchenOptions = {
  port: 8080,
  hostname: undefined,
  logOutput: undefined,
  ssl: false,
  sslSelfSigned: false,
  http2: false,
  startUpSleepMs: 0,
  enableStatusChange: false,
  enableHealthCheckAuthentication: false,
  wsMaxBinaryMessageSize: WS_MESSAGE_BYTES_MAX,
  wsMaxTextMessageSize: WS_MESSAGE_BYTES_MAX,
  keepAlive: false,
  oomBytes: OOM_BYTES,
}

/**
 * Reads the command line. Flags are the options' names in kebab-case (`--start-up-sleep-ms 100` or
 * `--start-up-sleep-ms=100`), plus `-p` for `--port`.
 *
 * @throws {Error} naming the flag that is unknown, lacks its value, or needs a whole number
 */
export function parseKitchenFlags(argv: readonly string[]): KitchenOptions {
  const values: Record<string, string | number | boolean | undefined> = { ...kitchenDefaults }
  const rest = argv.flatMap(word => (word.startsWith('--') ? splitOnce(word) : [word]))
  while (rest.length > 0) {
    const flag = rest.shift() as string
    const name = flag === '-p' ? 'port' : toCamelCase(flag)
    const byDefault = values[name]
    if (!Object.hasOwn(kitchenDefaults, name)) throw new Error(`kitchen: unknown flag ${flag}`)
    if (typeof byDefault === 'boolean') {
      values[name] = true
      continue
    }
    const value = rest.shift()
    if (value === undefined || value === '') throw new Error(`kitchen: ${flag} needs a value`)
    values[name] = typeof byDefault === 'number' ? toWholeNumber(flag, value) : value
  }
  return values as unknown as KitchenOptions
}

function splitOnce(word: string): string[] {
  const at = word.indexOf('=')
  return at < 0 ? [word] : [word.slice(0, at), word.slice(at + 1)]
}

function toCamelCase(flag: string): string {
  return flag.replace(/^--/, '').replace(/-([a-z0-9])/g, (_, letter: string) => letter.toUpperCase())
}

function toWholeNumber(flag: string, value: string): number {
  if (!/^\d{1,15}$/.test(value)) throw new Error(`kitchen: ${flag} needs a whole number, got "${value}"`)
  return Number(value)
}
