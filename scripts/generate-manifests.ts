/**
 * `npm run gen:manifests`: copies the alert rules into the Helm chart, and writes the files of `deploy/kubernetes` that
 * come from the chart. It needs `helm`. With `--check`, it fails when one is stale;
 * `test/platforms/kubernetes/chart.test.ts` runs that.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { type Document, parseAllDocuments } from 'yaml'

const DEPLOY = new URL('../deploy/', import.meta.url)
const HEADER = '# Generated from deploy/helm/waiter by `npm run gen:manifests`.\n'
/** The templates that become files of the base. `kustomization.yaml` makes the objects of `settings.yaml` from its own files. */
const BASE = ['namespaces', 'rbac', 'scripts', 'secret-job', 'control', 'router', 'network-policies']
/** The chart's objects for this namespace become the files for any namespace with WaiterToken objects. */
const EXAMPLE = 'example'
/** `images` in `kustomization.yaml` replaces this name. */
const IMAGE = 'waiter'

const VALUES = {
  image: { repository: IMAGE, tag: '' },
  createNamespace: true,
  objectNamespaces: [EXAMPLE],
  // The same files serve for a namespace that an access rule names.
  access: [{ users: ['*'], namespaces: [EXAMPLE] }],
  serviceMonitor: { enabled: true, apiKeySecret: 'waiter-scraper' },
  prometheusRule: { enabled: true },
}

/** Renders the chart, and returns its objects with the names of their templates. */
function renderChart(): { template: string; object: Document }[] {
  const args = ['template', 'waiter', fileURLToPath(new URL('helm/waiter', DEPLOY)), '--namespace=waiter', '--values=-']
  const text = execFileSync('helm', args, { input: JSON.stringify(VALUES), encoding: 'utf8' })
  return text.split(/^---\n# Source: waiter\/templates\//m).flatMap(part => {
    const [, template, body = ''] = /^([\w-]+)\.yaml\n(.*)/s.exec(part) ?? []
    const [object] = parseAllDocuments(body)
    if (template === undefined || object === undefined) return []
    // These annotations are for Helm. kustomize restarts pods by the name of their ConfigMap.
    for (const path of [['metadata'], ['spec', 'template', 'metadata']])
      if (object.hasIn([...path, 'annotations'])) object.deleteIn([...path, 'annotations'])
    return [{ template, object }]
  })
}

function renderFiles(): Record<string, string> {
  const all = renderChart()
  const isExample = (object: Document): boolean => object.getIn(['metadata', 'namespace']) === EXAMPLE
  const examples = all.map(({ object }) => object).filter(isExample)
  const own = all.filter(({ object }) => !isExample(object))
  const of = (name: string): Document[] => own.flatMap(({ template, object }) => (template === name ? [object] : []))
  for (const object of examples) object.deleteIn(['metadata', 'namespace'])
  const left = own.find(
    ({ template }) => ![...BASE, 'settings', 'service-monitor', 'prometheus-rule'].includes(template),
  )
  if (left !== undefined) throw new Error(`The template ${left.template}.yaml has no place in deploy/kubernetes.`)
  const job = of('secret-job').find(object => object.get('kind') === 'Job')
  const config = of('settings').find(object => object.getIn(['metadata', 'name']) === 'waiter-config')
  return {
    ...Object.fromEntries(BASE.map(name => [`base/${name}.yaml`, join(of(name))])),
    'base/kustomization.yaml': renderKustomization(String(job?.getIn(['metadata', 'name']))),
    'object-namespace/resources.yaml': join(examples),
    'prometheus-alerts/service-monitor.yaml': join(of('service-monitor')),
    'prometheus-alerts/prometheus-rule.yaml': join(of('prometheus-rule')),
    'waiter.yaml': String(config?.getIn(['data', 'waiter.yaml'])),
  }
}

function join(objects: readonly Document[]): string {
  return HEADER + objects.map(object => object.toString({ lineWidth: 0 })).join('---\n')
}

function renderKustomization(jobName: string): string {
  return `${HEADER}apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
${['waitertokens', ...BASE].map(name => `  - ${name}.yaml`).join('\n')}
# job-name.yaml explains this ConfigMap.
configurations:
  - job-name.yaml
configMapGenerator:
  - name: ${jobName}
    namespace: waiter
    literals:
      - job-image=${IMAGE}
`
}

function update(path: string, text: string): void {
  const file = new URL(path, DEPLOY)
  if (existsSync(file) && readFileSync(file, 'utf8') === text) return
  if (process.argv.includes('--check')) {
    console.error(`deploy/${path} does not match its source: run npm run gen:manifests and commit the result`)
    process.exitCode = 1
  } else writeFileSync(file, text)
}

// A chart can read only its own files.
const alerts = readFileSync(new URL('grafana/alerts.yaml', DEPLOY), 'utf8')
update('helm/waiter/files/alerts.yaml', `# Copied from deploy/grafana by \`npm run gen:manifests\`.\n${alerts}`)
for (const [name, text] of Object.entries(renderFiles())) update(`kubernetes/${name}`, text)
