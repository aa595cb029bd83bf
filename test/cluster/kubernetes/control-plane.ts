import { randomBytes } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { isIPv6 } from 'node:net'
import { eventually } from '@waiter/testkit'
import { run } from '../../support/namespaces/commands.ts'
import { CONTROL_PLANE_HOST, type Family, KUBECONFIG, NETWORKS, REGISTRY, STATE } from '../layout.ts'
import { startDaemon, toFlags } from './daemons.ts'

const KEY = `${STATE}/key.pem`
const CERTIFICATE = `${STATE}/certificate.pem`
const TOKENS = `${STATE}/tokens.csv`
const ETCD = 'http://127.0.0.1:2379'

/** Starts etcd, the API server, the controllers, the scheduler, CoreDNS and an image registry. */
export async function startControlPlane(families: readonly [Family, ...Family[]]): Promise<void> {
  const { host, apiService } = NETWORKS[families[0]]
  const address = host(CONTROL_PLANE_HOST)
  await writeCredentials(address, apiService)
  startRegistry()
  startDaemon('etcd', 'etcd', [
    ...toFlags({ 'data-dir': `${STATE}/etcd`, 'listen-client-urls': ETCD, 'advertise-client-urls': ETCD }),
    // The API server cannot ask etcd 3.4 how far a watch has come.
    '--experimental-watch-progress-notify-interval=2s',
  ])
  startApiServer(address, families)
  const isReady = () => run('kubectl', ['get', '--raw=/readyz']).catch(() => undefined)
  await eventually(isReady, 'the API server to be ready', { everyMs: 500, timeoutMs: 120_000 })

  const alone = { kubeconfig: KUBECONFIG, 'leader-elect': false, 'secure-port': 0, 'kube-api-qps': 200 }
  startDaemon('scheduler', 'kube-scheduler', toFlags(alone))
  const files = {
    'root-ca-file': CERTIFICATE,
    'service-account-private-key-file': KEY,
    'flex-volume-plugin-dir': `${STATE}/volume-plugins`,
  }
  startDaemon(
    'controllers',
    'kube-controller-manager',
    toFlags({ ...alone, ...files, 'pvclaimbinder-sync-period': '3s' }),
  )
  startDns(address)
}

/** Kubernetes' own programs and the tests are all one administrator. Waiter gets service accounts. */
async function writeCredentials(address: string, apiService: string): Promise<void> {
  const names = `subjectAltName=IP:${address},IP:${apiService},DNS:kubernetes.default.svc`
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN=kubernetes'
  await run('openssl', [...request.split(' '), '-addext', names, '-keyout', KEY, '-out', CERTIFICATE])
  const token = randomBytes(16).toString('hex')
  writeFileSync(TOKENS, `${token},admin,admin,system:masters\n`, { mode: 0o600 })
  const cluster = {
    server: `https://${isIPv6(address) ? `[${address}]` : address}:6443`,
    'certificate-authority-data': readFileSync(CERTIFICATE, 'base64'),
  }
  const config = {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  }
  writeFileSync(KUBECONFIG, JSON.stringify(config), { mode: 0o600 })
}

function startApiServer(address: string, families: readonly Family[]): void {
  const flags = toFlags({
    'etcd-servers': ETCD,
    'advertise-address': address,
    'bind-address': address,
    'service-cluster-ip-range': families.map(family => NETWORKS[family].services).join(),
    'tls-cert-file': CERTIFICATE,
    'tls-private-key-file': KEY,
    'token-auth-file': TOKENS,
    'authorization-mode': 'RBAC',
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-account-key-file': CERTIFICATE,
    'service-account-signing-key-file': KEY,
    // The names of the nodes do not resolve.
    'kubelet-preferred-address-types': 'InternalIP',
    // Streamed lists need a newer etcd.
    'feature-gates': 'WatchList=false',
  })
  startDaemon('api-server', 'kube-apiserver', flags)
}

function startDns(address: string): void {
  const corefile = `${REGISTRY} {
    hosts /dev/null {
      ${address} ${REGISTRY}
    }
  }
  cluster.local {
    errors
    kubernetes {
      kubeconfig ${KUBECONFIG} test
      pods insecure
    }
  }
  . {
    template ANY ANY {
      rcode NXDOMAIN
    }
  }`
  writeFileSync(`${STATE}/Corefile`, corefile)
  writeFileSync(`${STATE}/resolv.conf`, `nameserver ${address}\n`)
  startDaemon('dns', 'coredns', ['-conf', `${STATE}/Corefile`])
}

function startRegistry(): void {
  const config = {
    version: '0.1',
    log: { level: 'warn', accesslog: { disabled: true } },
    storage: { filesystem: { rootdirectory: `${STATE}/registry` }, delete: { enabled: true } },
    http: { addr: ':80', secret: 'test' },
  }
  writeFileSync(`${STATE}/registry.json`, JSON.stringify(config))
  startDaemon('registry', 'docker-registry', ['serve', `${STATE}/registry.json`])
}
