import { z } from 'zod'
import { flag, integer, ms, optionalInteger, optionalText, section } from './schema-parts.ts'

const nodeAddress = z.string().regex(/^[A-Za-z0-9.:_-]{1,253}$/, 'an IP address or a name, without a port')

export const cluster = section('The cluster, and how its nodes reach each other.', {
  name: z
    .string()
    .regex(/^[A-Za-z0-9._-]{1,64}$/, 'letters, digits, dot, dash and underscore, at most 64')
    .default('waiter')
    .describe(
      'Name of the cluster. Tokens that are created here have it as `root`, and instances as `WAITER_CLUSTER`.',
    ),
  'service-prefix': z
    .string()
    .regex(/^[a-z0-9-]{1,64}$/, 'lower-case letters, digits and dashes')
    .default('waiter-service-')
    .describe('Every service id begins with this.'),
  advertise: nodeAddress
    .default('127.0.0.1')
    .describe(
      'Address or name of this host for nodes of other hosts (`--advertise`). With the default, other hosts ' +
        'cannot reach this one.',
    ),
  'allow-public-address': flag(
    false,
    'Start although instances listen on a public address. Only a firewall then protects them.',
  ),
  host: nodeAddress
    .optional()
    .describe(
      'Address to listen on for other nodes. Default: `advertise`. Use `0.0.0.0` or `::` if that is a name or an address behind NAT.',
    ),
  port: optionalInteger(
    { min: 0, max: 64_000 },
    'First port for other nodes (`--cluster-port`). Each control node of this host uses two ports, ' +
      'beginning with this one. Each router process uses two ports, beginning 20 higher. So with 9190, the ' +
      'first control node has 9190 and 9191, and the first router process has 9210 and 9211. All ports use ' +
      'TCP, and the second port of a router process also uses UDP. 0 means any free ports. The default is ' +
      '9190 if other hosts can reach this one, and any free ports otherwise.',
  ),
  'leader-silence-ms': integer(
    { min: 400, max: 4_000, default: 1_000 },
    'A leader that hangs or is cut off is replaced after at least this time. Raise it on all control nodes if ' +
      'busy hosts cause elections. A leader whose process has ended is replaced at once.',
  ),
  'replace-voter-after-ms': ms(
    300_000,
    'A voting control node that is unreachable for this long loses its vote, and another control node ' +
      'votes instead. With 0, Waiter does not do this, and you remove a lost node with `waiter cluster leave ' +
      '--force`.',
  ),
  'node-tls': z
    .strictObject({
      'ca-file': z.string().min(1).describe('Certificate (PEM) of the authority that signs certificates of nodes.'),
      'cert-file': z.string().min(1).describe('Certificate (PEM) of this node.'),
      'key-file': z.string().min(1).describe('Key (PEM) of that certificate.'),
      'server-name': optionalText('Name in the certificates of nodes, if it differs from their address.', {
        charsMax: 253,
      }),
    })
    .optional()
    .describe('Mutual TLS with certificates for gRPC between nodes. Default: TLS with a key from the cluster secret.'),
})
