// The object `tagged`, whose first version has the tag `v1`. It answers with a word from a Secret, and its version.
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { apply, get, IMAGES, kubectl } from './fixture.ts'

const SERVER = `exec node -e 'require("http").createServer((_, response) => response.end(process.env.WORD + process.env.SAID)).listen(8080); process.on("SIGTERM", process.exit)'`

interface Pod {
  readonly spec: {
    readonly serviceAccountName: string
    readonly containers: readonly { readonly env: readonly { readonly name: string; readonly value?: string }[] }[]
  }
}

/** Applies one version, and returns the status of the object as soon as that is ready. */
export async function applyVersion(namespace: string, version: number, more: object = {}) {
  const metadata = { name: 'tagged', namespace }
  const spec = {
    ...{ image: IMAGES.shell, cpus: 0.01, mem: 128, cmd: SERVER, version: String(version) },
    ...{ env: { SAID: String(version) }, secrets: [{ name: 'tagged' }], 'service-account': 'tagged' },
    tags: [{ name: 'v1', version: '1' }],
    ...more,
  }
  const grants = [
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata },
    { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { WORD: 'secret ' } },
  ]
  await apply(...(version === 1 ? grants : []), { apiVersion: OBJECT_API_VERSION, kind: OBJECT_KIND, metadata, spec })
  const object = [`--namespace=${namespace}`, 'waitertoken/tagged']
  await kubectl(['wait', ...object, '--for=condition=Ready', '--timeout=120s'], { timeoutMs: 130_000 })
  return (await get(...object)).status
}

export async function listPods(namespace: string) {
  const pods: readonly Pod[] = (await get(`--namespace=${namespace}`, 'pods', '--selector=waiter/object=tagged')).items
  return pods.map(({ spec }) => {
    const variableOf = (name: string) => spec.containers[0]!.env.find(one => one.name === name)?.value
    const isPinned = variableOf('WAITER_PINNED_VERSION') !== undefined
    return { said: variableOf('SAID'), account: spec.serviceAccountName, isPinned }
  })
}
