import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { PORT_MAX, WaiterError, withoutBrackets } from '@waiter/base'
import { findDefaultDataDirectory } from '@waiter/base/node'
import { HOST_NAME } from '@waiter/cluster/host'
import { findEngineSocket } from '../config/engine-socket.ts'
import type { Override } from '../config/environment.ts'
import { WORKERS_MAX } from '../count-workers.ts'

/** The command-line options. All other settings come from the configuration. */
export interface StartOptions {
  /** The number of nodes. Default: three, or one on a host that joined. */
  readonly nodes: number | undefined
  /** The number of router processes per node. Default: from the configuration. */
  readonly workers: number | 'auto' | undefined
  /** The first router's port; further routers take the next ones. 0 picks a free port. Default: as configured. */
  readonly port: number | undefined
  /** The address to listen on for clients. Default: from the configuration. */
  readonly host: string | undefined
  /** The address at which other hosts reach this one. Default: from the configuration. */
  readonly advertise: string | undefined
  /** The prefix of this host's node names. Default: `node`, or the name that the host got when it joined. */
  readonly name: string | undefined
  /** The `host:port` of control nodes of the cluster to join. Empty if the host does not join one. */
  readonly join: readonly string[]
  /** The name of the host that founds a new cluster if no seed responds on its first start. */
  readonly bootstrap: string | undefined
  /** The file that must exist for that. */
  readonly bootstrapIf: string | undefined
  /** The path of a file with the cluster's secret. */
  readonly secretFile: string | undefined
  /** The roles of this host's nodes. */
  readonly roles: 'both' | 'router' | 'control'
  /** If false, a host with only one router or control process runs it in the launcher's process. */
  readonly hasLauncher: boolean
  /** The first port for traffic between nodes. Default: from the configuration. */
  readonly clusterPort: number | undefined
  /** The socket of Docker or Podman. An empty string asks for the usual one. Default: from the configuration. */
  readonly containers: string | undefined
  readonly dataDirectory: string
  readonly configFile: string | undefined
  readonly isJson: boolean
  /** If true, Waiter only checks whether it would start with these options. */
  readonly isCheck: boolean
}

const DEFAULT_COMMAND = 'npm start --'

/** Renders the text of `--help`. */
export function renderUsage(command: string = DEFAULT_COMMAND): string {
  return `Usage: ${command} [options]

The options that most servers need:
  --port P         port of the first router; the next routers take the next ports (default 9091)
  --host ADDR      address on which routers listen (default 127.0.0.1; 0.0.0.0 lets others in)
  --data-dir DIR   tokens, instances and logs live here (default waiter-data)
  --config FILE    YAML configuration
  --containers [SOCKET]
                   run services with an image on Docker or Podman (default: the usual socket)

A cluster of several hosts:
  --advertise ADDR address or name of this host for other hosts (default: none can reach it)
  --join H:P       control node of a cluster to join, by its gRPC address; may be repeated
  --secret-file F  copy of the file cluster-secret of a host of that cluster
  --name NAME      prefix of this host's node names (default node, or node- and its id with --join)
  --cluster-port P first port for nodes of other hosts (default 9190 with --advertise)
  --bootstrap NAME the host with this --name starts a new cluster if it has no data and no --join
                   address answers
  --bootstrap-if F it does so only if this file exists

The processes of this host:
  --nodes N        nodes to start on this machine (default 3, 1 with --join)
  --workers N      router processes of each node, sharing its port (default auto: one per core,
                   at most 8)
  --roles ROLES    control,router (default); router: without a vote; control: without routers
  --no-launcher    with one role, run a lone process without a launcher to restart it

Output:
  --json           print one line of JSON when ready; logs go to stderr
  --check          start nothing, and only say whether this release accepts the configuration
  --help           this text

Examples:
  # try Waiter on this machine
  ${command}
  # run one node on another port, with its data in another directory
  ${command} --nodes 1 --port 8080 --data-dir ~/waiter-data
`
}

export const NODES_MAX = 9
/** Three nodes tolerate the failure of any one. */
export const NODES_DEFAULT = 3
/** The limit on seed addresses. */
const SEEDS_MAX = 16
const SEED = /^(?:\[[0-9A-Fa-f:.]+\]|[A-Za-z0-9._-]+):[1-9]\d{0,4}$/
const CLUSTER_PORT_MAX = 64_000

/**
 * Reads the command line.
 *
 * @returns 'help' when the user asks for it
 * @throws WaiterError WTR_USAGE with advice
 */
export function parseOptions(args: readonly string[], command = DEFAULT_COMMAND): StartOptions | 'help' {
  const values = parseOrExplain(args, command)
  if (values.help) return 'help'
  if (values.bootstrap !== undefined && (values.name === undefined || values.join === undefined))
    throw usage('--bootstrap needs --name and --join')
  if (values['bootstrap-if'] !== undefined && values.bootstrap === undefined)
    throw usage('--bootstrap-if needs --bootstrap')
  const roles = parseRoles(values.roles)
  if (values['no-launcher'] && roles === 'both') throw usage('--no-launcher needs --roles router or --roles control')
  const port = wholeNumber('--port', values.port, 0, PORT_MAX)
  return {
    nodes: wholeNumber('--nodes', values.nodes, 1, NODES_MAX),
    workers: parseWorkers(values.workers),
    port,
    host: values.host,
    advertise: values.advertise,
    name: parseName('--name', values.name),
    join: parseSeeds(values.join ?? []),
    bootstrap: parseName('--bootstrap', values.bootstrap),
    bootstrapIf: values['bootstrap-if'],
    secretFile: values['secret-file'] === undefined ? undefined : resolve(values['secret-file']),
    roles,
    hasLauncher: !values['no-launcher'],
    clusterPort: wholeNumber('--cluster-port', values['cluster-port'], 0, CLUSTER_PORT_MAX),
    containers: values.containers && resolve(values.containers.replace(/^unix:\/\//, '')),
    dataDirectory: resolve(values['data-dir'] ?? findDefaultDataDirectory('.')),
    configFile: values.config === undefined ? undefined : resolve(values.config),
    isJson: values.json ?? false,
    isCheck: values.check ?? false,
  }
}

/** Converts options to configuration overrides, which take precedence over the file and the environment. */
export function overridesOf({ host, advertise, clusterPort, containers }: StartOptions): readonly Override[] {
  const socket = containers === '' ? findEngineSocket() : containers
  const all: Override[] = [
    { variable: '--host', path: ['host'], value: host },
    { variable: '--advertise', path: ['cluster-config', 'advertise'], value: advertise && withoutBrackets(advertise) },
    { variable: '--cluster-port', path: ['cluster-config', 'port'], value: clusterPort },
    { variable: '--containers', path: ['scheduler-config', 'containers', 'socket'], value: socket },
  ]
  return all.filter(({ value }) => value !== undefined)
}

function parseOrExplain(args: readonly string[], command: string) {
  try {
    return parseArgs({
      // `parseArgs` knows no optional values.
      args: args.map((arg, at) => (arg === '--containers' && (args[at + 1] ?? '-').startsWith('-') ? `${arg}=` : arg)),
      options: {
        nodes: { type: 'string' },
        workers: { type: 'string' },
        port: { type: 'string' },
        host: { type: 'string' },
        advertise: { type: 'string' },
        name: { type: 'string' },
        join: { type: 'string', multiple: true },
        bootstrap: { type: 'string' },
        'bootstrap-if': { type: 'string' },
        'secret-file': { type: 'string' },
        roles: { type: 'string' },
        'no-launcher': { type: 'boolean' },
        'cluster-port': { type: 'string' },
        containers: { type: 'string' },
        'data-dir': { type: 'string' },
        config: { type: 'string' },
        json: { type: 'boolean' },
        check: { type: 'boolean' },
        help: { type: 'boolean' },
      },
    }).values
  } catch (error) {
    throw new WaiterError(`${(error as Error).message.split('\n')[0]}\n${renderUsage(command)}`, { code: 'WTR_USAGE' })
  }
}

function parseName(option: string, text: string | undefined): string | undefined {
  if (text === undefined || HOST_NAME.test(text)) return text
  throw usage(`${option} takes letters, digits, dots, dashes and underscores, at most 64, not ${JSON.stringify(text)}`)
}

function parseSeeds(seeds: readonly string[]): readonly string[] {
  for (const seed of seeds)
    if (!SEED.test(seed))
      throw usage(`--join takes HOST:PORT of a control node, such as 10.0.0.1:9190, not ${JSON.stringify(seed)}`)
  if (seeds.length > SEEDS_MAX) throw usage(`--join may be given ${SEEDS_MAX} times`)
  return seeds
}

function parseRoles(text = 'control,router'): StartOptions['roles'] {
  if (text === 'router' || text === 'control') return text
  if (text === 'control,router' || text === 'router,control') return 'both'
  throw usage(`--roles takes control,router or one of the two, not ${JSON.stringify(text)}`)
}

function usage(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_USAGE' })
}

function parseWorkers(text: string | undefined): StartOptions['workers'] {
  if (text === 'auto') return text
  return wholeNumber('--workers', text, 1, WORKERS_MAX)
}

function wholeNumber(option: string, text: string | undefined, min: number, max: number): number | undefined {
  if (text === undefined) return undefined
  const value = Number(text)
  if (/^\d{1,6}$/.test(text) && value >= min && value <= max) return value
  throw usage(`${option} takes a whole number from ${min} to ${max}, not ${JSON.stringify(text)}`)
}
