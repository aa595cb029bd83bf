/** This file lists the commands, calls and pages to time. The benchmark adds every other `GET` of the OpenAPI document. */

/** The requests that each page of the dashboard makes when it opens. */
export const PAGES: Readonly<Record<string, readonly string[]>> = {
  list: ['/dashboard/stream', '/history?period=1h'],
  search: ['/dashboard/stream?search=service-1&filter=idle&sort=requests'],
  cluster: ['/dashboard/stream?view=cluster'],
  service: [
    '/dashboard/stream?service=busy',
    '/history?token=busy&period=1h',
    '/logs?token=busy&lines=1000',
    '/overview?name=busy&calls=true',
    '/advice?name=busy',
    ...['versions', 'secrets', 'tags'].map(part => `/token-${part}?token=busy`),
  ],
}

/** The queries and parameters of a `GET` that needs more than `token=busy`. Otherwise its placeholders are the service's id. */
export const PATHS: Readonly<Record<string, string>> = {
  '/advice': '/advice?name=busy',
  '/apps': '/apps',
  '/apps/instances': '/apps/instances?watch=true&streaming-timeout=1',
  '/apps/{id}/await/{goal-state}': '/apps/{service}/await/healthy?timeout=1000',
  '/apps/{id}/logs': '/apps/{service}/logs?instance-id={instance}&host={host}',
  '/dashboard/files/{path}': '/dashboard/files/any/base.css',
  '/explain': '/explain?name=busy',
  '/images/{name}': '/images/waiter.svg',
  '/metrics': '/metrics?format=prometheus',
  '/overview': '/overview?owner=*',
  '/tokens': '/tokens',
}

/** These commands change nothing, so they are repeated. */
export const READS: readonly string[] = split(`
  version; completion bash; init --force; import knative.json --accept-loss; simulate --recorded busy; open busy --print
  status; status --all; status busy; explain busy; history busy; show busy; export busy; tokens; tokens --all
  logs busy; logs busy --since 1h; ping busy; ready busy --no-ssl; tag list busy; secrets list busy; registry list
  data list; tasks list; disk; cluster members; cluster platforms; cluster logs --data-dir {data}
  token-syncer ping-token busy {url}; token-syncer cleanup-tokens {url} --before {now}
`)

/** These commands and calls run once, in this order. A call may end with its body. */
export const WRITES: readonly string[] = split(`
  deploy hello; deploy hello --env A=1; deploy hello --env A=2 --tag next; GET /token-promotion?token=hello&tag=next
  promote hello next; run hello -- true; data keep hello uploads; data recover hello; data discard hello --yes
  data back-up {data} {home}/files; data remove hello --in-use --yes
  create new --json token.json; update new --mem 64; apply -f apply.json; delete new
  update old --version next --wait; rollback old --wait; restart old --wait
  tag set old kept; tag close old kept; tag open old kept; tag expire old kept 12h; tag remove old kept
  secrets set old KEY; secrets import old secrets.env; secrets unset old KEY
  maintenance start old closed; maintenance check old; maintenance stop old; stop old closed; start old; kill old --force
  registry login registry.example ann; registry logout registry.example; login {url}; logout {url}
  POST /token-check?token=busy {"description":{description}}; POST /token-tags-check?token=busy {"description":{description}}
  POST /waiter-ping; POST /tokens/reindex; POST /tokens/refresh {"token":"busy"}
  POST /reference/notify {"reference-name":"a","reference-type":"b","update-time":"{now}"}
  POST /metrics/external {"cluster":"waiter","service-metrics":{}}
  POST /apps/{service}/override {"max-queue-length":100}; DELETE /apps/{service}/override
  POST /apps/{service}/suspend; POST /apps/{service}/resume; GET /apps/{service}/suspend; GET /apps/{service}/resume
  POST /eject {"instance":{"id":"{instance}","service-id":"{service}"},"period-in-ms":1,"reason":"test"}
  instance expire running-0; instance kill --instance-id {instance}; disk --free
  compare {url} {alias}; token-syncer backup-tokens tokens.json {url}; token-syncer restore-tokens tokens.json {url}
  token-syncer sanitize-tokens {url} --limit 10; cluster snapshot {home}/backup; cluster restore {home}/backup --token old
  cluster drain {node}; cluster undrain {node}; cluster restore {home}/backup --force
`)

/** The commands and routes that are not timed, by reason. */
export const UNTIMED: Readonly<Record<string, RegExp>> = {
  'It installs, starts or replaces Waiter.': /^waiter (setup|up|supervise|reload|cluster join)$/,
  'It needs several hosts or clusters.':
    /cluster.(transfer-leader|leave)|unlock|sync-clusters|data assign|POST \/data-directories$/,
  'It needs Redis, TLS, a container engine or another platform.':
    /cluster.recover|ensure-ssl|image-check|release-archives/,
  'It belongs to a login in a browser.': /oidc|consent|waiter-interstitial/,
  'It takes as long as a program of the user.':
    /^waiter (ssh|tasks (output|stop))$|\/builds|\/tasks\/|DELETE \/tasks|waiter-async|release-step/,
  'It needs a failed version, or files that were left behind or lost.':
    /retry|withdraw|take-over|set-aside\/|PUT \/cluster\/releases/,
  'It is always refused.': /(GET|PUT|DELETE) \/metrics\/external/,
}

function split(text: string): string[] {
  return text.trim().split(/\s*[;\n]\s*/)
}
