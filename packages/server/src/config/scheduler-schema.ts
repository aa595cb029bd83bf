import { LANGUAGES, RELEASE_IMAGE } from '@waiter/services'
import { parseRouterService } from '@waiter/services/cluster-names'
import { z } from 'zod'
import { containers } from './containers-schema.ts'
import { extraPodFields, kubernetesAccess, kubernetesName, objectNamespaces } from './kubernetes-access-schema.ts'
import {
  flag,
  httpUrl,
  integer,
  ms,
  optionalFlag,
  optionalInteger,
  optionalText,
  positive,
  section,
} from './schema-parts.ts'

/** A pair `[from, to]` of ports, both included. */
const portRange = z
  .tuple([z.int().min(1024).max(65_535), z.int().min(1024).max(65_535)])
  .refine(([from, to]) => from <= to, 'the first port must not be above the last')

const releaseUrl = httpUrl('http://waiter.example.com:9091')
  .refine(text => /^https?:\/\/[^/@?#]+\/?$/.test(text), 'only a scheme, a host and a port')
  .optional()
  .describe(
    'The URL of Waiter from which instances [download releases](../operations/releases-on-platforms.md). Without it, releases are refused.',
  )

const kubernetes = section('Instances as pods.', {
  kubeconfig: optionalText(
    'The kubeconfig file. Default: `$KUBECONFIG`, `~/.kube/config`, or the service account of the pod that Waiter runs in.',
  ),
  context: optionalText('Context in the kubeconfig. Default: the current one.'),
  namespace: kubernetesName
    .optional()
    .describe('Namespace of services that name none. Default: the namespace of the context, or of the pod.'),
  'default-image': optionalText('Image of services that name none. Without it such services are refused.', {
    charsMax: 1_024,
  }),
  'release-url': releaseUrl,
  'release-image': z
    .string()
    .min(1)
    .max(1_024)
    .default(RELEASE_IMAGE)
    .describe(
      'An image with Node and tar. It downloads releases, supervises one-off tasks, and runs code that has ' +
        'no other image.',
    ),
  'language-images': z
    .partialRecord(z.enum(LANGUAGES), z.string().min(1).max(1_024))
    .default({})
    .describe(
      'The images in which folders are [built and run](../operations/releases-on-platforms.md#images), by language.',
    ),
  'router-service': z
    .string()
    .refine(
      text => parseRouterService(text) !== undefined,
      'a full name such as waiter.waiter.svc.cluster.local, and a port unless it is 80',
    )
    .optional()
    .describe(
      'The full DNS name of the [Service of the routers](kubernetes-dns.md#the-api). The API answers at its names and addresses.',
    ),
  'dns-names': flag(
    false,
    'Give tokens [DNS names](kubernetes-dns.md) in the cluster. It needs `router-service`, `namespace` and `dns-namespace`.',
  ),
  'dns-namespace': kubernetesName
    .optional()
    .describe('The namespace of the DNS names of tokens that are not objects. No pods may run in it.'),
  'dns-service': kubernetesName
    .optional()
    .describe(
      'The Service to which DNS names lead, in the namespace and with the port of `router-service`. Default: that Service.',
    ),
  'data-size': z
    .string()
    .regex(/^[1-9]\d{0,5}[MGT]i$/, 'a size such as 500Mi or 10Gi')
    .default('1Gi')
    .describe('The size of the claim of a new [data directory](data-directories.md#on-kubernetes).'),
  'data-storage-class': z
    .string()
    .regex(/^[a-z0-9][a-z0-9.-]{0,252}$/, 'the name of a StorageClass')
    .optional()
    .describe("The storage class of those claims. Default: the cluster's default class."),
  'require-non-root': flag(false, 'Refuse images that run as root, and drop all capabilities.'),
  'assigned-ids': flag(
    false,
    'Name no user or group id in pods, because [OpenShift](../operations/kubernetes-openshift.md) assigns them.',
  ),
  access: kubernetesAccess,
  'access-file': optionalText(
    'A YAML file with further `access` and `object-namespaces`. Waiter reads it again when it changes.',
  ),
  'extra-pod-fields': extraPodFields,
  'object-namespaces': objectNamespaces,
  'object-namespace-selector': z
    .string()
    .max(1_024)
    .regex(/^[\w!][\w./=!,() -]*$/, 'a label selector, such as waiter.internal/objects=true')
    .optional()
    .describe('A label selector for [further such namespaces](kubernetes-objects.md#choose-namespaces-by-a-label).'),
  'object-auto-tune': flag(
    false,
    'Objects get `auto-tune` also [while a node runs 0.6.0](kubernetes-objects.md#after-an-upgrade).',
  ),
  'pin-images': flag(true, 'Keep each version on the [digest](images.md#tags-and-digests) that it first ran.'),
  'eviction-wait-secs': integer(
    { min: 0, max: 3_600, default: 30 },
    'How long the requests of an [evicted pod](../operations/kubernetes-stops.md) may still run. 0: no ' +
      '`preStop` hook.',
  ),
  'capacity-wait-secs': optionalInteger(
    { min: 0, max: 86_400 },
    'How long a pod waits for a node or for quota before its requests fail at once. Default: 900 for a node, 5 for quota.',
  ),
})

const mesosCredentials = z.strictObject({
  principal: z
    .string()
    .regex(/^[^:]{1,256}$/, 'a name without a colon')
    .describe('The name to log in with.'),
  secret: z.string().min(1).max(4_096).describe('Its password.').meta({ secret: true }),
})

const mesos = section('Instances as tasks of [Mesos](../operations/mesos.md).', {
  masters: z.array(httpUrl('http://mesos.example.com:5050')).max(16).default([]).describe('The URLs of the masters.'),
  roles: z.array(z.string().min(1).max(256)).min(1).max(16).default(['*']).describe('The roles of the framework.'),
  credentials: mesosCredentials.optional().describe('The login of the framework at the masters.'),
  'agent-url': httpUrl('https://{host}:5051')
    .optional()
    .describe(
      "The URL of an agent, to read logs. `{host}` is its host name. Default: the offer's address, with the scheme of the masters.",
    ),
  'agent-credentials': mesosCredentials.optional().describe('The login at the agents, to read logs.'),
  'ca-file': optionalText('Certificate (PEM) of the authority that signs the certificates of masters and agents.'),
  'release-url': releaseUrl,
  'failover-timeout-secs': integer(
    { min: 60, max: 31_536_000, default: 604_800 },
    'How long Mesos keeps the tasks while Waiter is down.',
  ),
  containerizer: z.enum(['mesos', 'docker']).default('mesos').describe('The containerizer that runs images.'),
  'image-env': z
    .array(z.string().regex(/^(?:\w{1,512}\*?|\*)$/, 'the name of a variable, which may end with *'))
    .max(1_024)
    .default([])
    .describe('The variables that a service with an image [may set](../operations/mesos.md#root-on-the-agents).'),
  user: optionalText('The account of all tasks. Default: the `run-as-user` of each service.', { charsMax: 256 }),
})

const marathon = section('Services as apps of [Marathon](../operations/marathon.md).', {
  urls: z
    .array(httpUrl('http://marathon.example.com:8080'))
    .max(16)
    .default([])
    .describe('The URLs of the Marathon servers.'),
  credentials: mesosCredentials.optional().describe('The login at Marathon.'),
  'agent-url': httpUrl('http://{host}:5051')
    .default('http://{host}:5051')
    .describe('The URL of a Mesos agent, to read logs. `{host}` is the host of the task.'),
  ...mesos.unwrap().pick({ 'agent-credentials': true, 'ca-file': true, 'release-url': true, user: true }).shape,
})

/** Which driver runs a platform, and the settings of each driver. */
const platformKeys = {
  kind: z
    .enum(['process', 'kubernetes', 'mesos', 'marathon'])
    .default('process')
    .describe('The kind of [platform](../operations/platforms.md) that runs services. `process`: the hosts of Waiter.'),
  kubernetes,
  mesos,
  marathon,
}

const platformName = z
  .string()
  .regex(/^[a-z][a-z0-9-]{0,62}$/, 'a name: a lower-case letter, then letters, digits and dashes')
const platform = z.strictObject({ ...platformKeys, kind: platformKeys.kind.unwrap() })

export type PlatformSettings = z.infer<typeof platform>

export const scheduler = section('The scheduler, which runs the instances.', {
  ...platformKeys,
  platforms: z
    .record(platformName, platform)
    .default({})
    .describe(
      '[Several platforms](../operations/platforms.md) by name, instead of `kind`. Each has a `kind` and the section of that kind.',
    ),
  'default-platform': platformName.optional().describe('The platform of services that name none. Default: the first.'),
  'image-platform': platformName
    .optional()
    .describe(
      'The platform of services that have an `image` and name no platform. By default this is ' +
        '`default-platform` if that can run images, and otherwise the first platform that can.',
    ),
  process: section('Instances as processes of this machine.', {
    'port-range': portRange.default([10_000, 10_999]).describe('First and last port that instances may get.'),
    'port-grace-period-ms': ms(120_000, 'How long a port stays unused after its instance has ended.'),
    'memory-check-interval-ms': positive(
      1_000,
      'How often Waiter measures the memory of instances. With many processes it does so less often, but at least every 30 s.',
    ),
    'log-bytes-max': positive(
      16 * 1024 * 1024,
      'Size at which the stdout file or the stderr file of an instance is rotated. Two older files of each ' +
        'are kept.',
    ),
    'data-directory-bytes-max': optionalInteger(
      { min: 1 },
      'The [limit](../operations/disk-space.md#limit-data-directories) on each data directory. Default: none.',
    ),
    'user-pids-max': optionalInteger(
      { min: 16, max: 4_194_304 },
      'The limit on processes and threads of one `run-as-user` on a host. It needs [cgroups](../operations/running.md#cgroups). Default: none.',
    ),
    'build-timeout-secs': integer(
      { min: 1, max: 86_400, default: 900 },
      'How long the command of a [build](builds.md#builds) may run.',
    ),
    'close-ports': optionalFlag(
      'Whether Waiter [closes the ports of instances](instances.md#who-can-connect). Default: yes, if it has logins and faces the network.',
    ),
    'create-accounts': flag(
      false,
      'Whether Waiter, if root runs it, [creates an account](setup.md#an-account-for-each-user) for each `run-as-user`.',
    ),
    'share-account': flag(
      false,
      "With logins but without root, let services [share Waiter's account](../operations/security.md#accounts-of-services).",
    ),
    'guest-account': optionalText(
      'Account for services whose `run-as-user` has no account on this machine, for example `nobody`, but not root. Waiter uses it only if root started it. Without it such services are refused.',
      { charsMax: 256 },
    ),
    cgroups: flag(true, 'Whether instances get [cgroups](../operations/running.md#cgroups) if Waiter may create any.'),
  }),
  containers,
  hosts: section('For clusters of several hosts ([clusters.md](../operations/clusters.md#where-instances-run)).', {
    'lost-after-ms': positive(
      2_000,
      'A host that is silent for this long is lost. Its instances stay in use and are not stopped.',
    ),
    'given-up-after-ms': positive(
      10_000,
      'After this time its instances no longer count, and others start where they are needed.',
    ),
    'move-timeout-ms': ms(
      30_000,
      'A host that stops or leaves waits at most this long until other hosts have replaced its instances. 0: it does not wait.',
    ),
  }),
})
