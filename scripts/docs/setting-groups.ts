/** The configuration keys that most servers need, each with the wish that it fulfils. */
export const MAIN_SETTINGS: readonly (readonly [path: string, wish: string])[] = [
  ['port', 'listen on another port'],
  ['host', 'let other machines connect; [choose first](../operations/security.md#who-is-asking) who may use Waiter'],
  ['hostname', 'reach the API and the dashboard under a name of your own'],
  ['trusted-proxies', 'run Waiter behind a load balancer'],
  ['server-options.ssl-port', 'serve HTTPS'],
  [
    'acme.domains',
    'get [certificates automatically](../operations/https.md#automatic-certificates), together with `acme.agree-to-terms`',
  ],
  ['authenticator-config.kind', 'make users log in'],
  ['entitlement-config.simple.administrators', 'name the administrators'],
  ['scheduler-config.kind', 'run instances on Kubernetes, Mesos or Marathon'],
  ['scheduler-config.containers.socket', 'run container images with Docker or Podman'],
  ['scaling.capacity.mem', 'limit the memory of all instances together'],
  ['service-description-defaults', 'change the default of a [service parameter](parameters.md) for all services'],
]

/** The sections of the configuration by purpose. */
export const SECTION_GROUPS: readonly { readonly title: string; readonly names: readonly string[] }[] = [
  { title: 'HTTPS and connections', names: ['acme', 'server-options'] },
  { title: 'Users and permissions', names: ['authenticator-config', 'entitlement-config', 'cors-config'] },
  {
    title: 'Instances and scaling',
    names: ['scheduler-config', 'scaling', 'deployment-error-config', 'ejection-config'],
  },
  { title: 'Requests', names: ['instance-request-properties', 'websocket-config'] },
  { title: 'Logs and traces', names: ['instance-logs', 'request-log', 'log', 'tracing'] },
  { title: 'Tokens and uploaded code', names: ['token-config', 'release-config', 'kv-config'] },
  { title: 'A cluster of several hosts', names: ['cluster-config', 'password-store-config', 'gossip-config'] },
]
