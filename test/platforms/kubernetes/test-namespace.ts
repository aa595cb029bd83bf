import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import { KubernetesClient } from '@waiter/testkit/kubernetes'
import type { Inventory } from '../platform.ts'
import { type ListedObject, toInventory } from './inventory.ts'
import { readRules } from './manifests.ts'

/** Deleting a namespace waits for its pods. */
const KUBECTL_MS_MAX = 180_000

/** A new namespace of a real cluster, with a service account that has only the rights of `deploy/kubernetes`. */
export class TestNamespace implements Disposable {
  readonly name = `waiter-test-${randomBytes(4).toString('hex')}`
  readonly podsPath = `/api/v1/namespaces/${this.name}/pods`
  readonly replicaSetsPath = `/apis/apps/v1/namespaces/${this.name}/replicasets`
  /** A kubeconfig file of the service account. */
  readonly kubeconfig: string
  readonly client: KubernetesClient
  readonly #cleanUp: DisposableStack

  constructor() {
    using cleanUp = new DisposableStack()
    this.#kubectl(['create', 'namespace', this.name])
    cleanUp.defer(() => this.#kubectl(['delete', 'namespace', this.name]))
    this.#kubectl(['label', 'namespace', this.name, 'pod-security.kubernetes.io/enforce=baseline'])
    const directory = mkdtempSync(join(tmpdir(), 'waiter-kubeconfig-'))
    cleanUp.defer(() => rmSync(directory, { recursive: true }))
    this.kubeconfig = join(directory, 'kubeconfig')
    writeFileSync(this.kubeconfig, this.#createAccount(), { mode: 0o600 })
    this.client = cleanUp.use(new KubernetesClient(this.kubeconfig))
    this.#cleanUp = cleanUp.move()
  }

  async inventory(): Promise<Inventory> {
    return toInventory(await this.#list(this.replicaSetsPath), await this.#list(this.podsPath))
  }

  /** Deletes everything that a Waiter has created here. */
  async empty(): Promise<void> {
    this.#kubectl(['delete', 'replicasets,leases', '--all'])
    // Without a Waiter, nobody shortens the grace period of these pods.
    this.#kubectl(['delete', 'pods', '--all', '--grace-period=1', '--wait=false'])
    const isEmpty = async () => (await this.#list(this.podsPath)).length === 0 || undefined
    await eventually(isEmpty, 'all pods to be gone', { everyMs: 200 })
  }

  [Symbol.dispose](): void {
    this.#cleanUp.dispose()
  }

  /** @returns the text of its kubeconfig */
  #createAccount(): string {
    const role = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'Role', metadata: { name: 'waiter' } }
    this.#kubectl(['create', '--filename=-'], JSON.stringify({ ...role, rules: readRules('rbac.yaml') }))
    this.#kubectl(['create', 'serviceaccount', 'waiter'])
    this.#kubectl(['create', 'rolebinding', 'waiter', '--role=waiter', `--serviceaccount=${this.name}:waiter`])
    const config = JSON.parse(this.#kubectl(['config', 'view', '--minify', '--flatten', '--output=json']))
    config.users[0].user = { token: this.#kubectl(['create', 'token', 'waiter', '--duration=2h']).trim() }
    config.contexts[0].context.namespace = this.name
    return JSON.stringify(config)
  }

  async #list(path: string): Promise<ListedObject[]> {
    const { status, text, body } = await this.client.call('GET', path)
    assert.equal(status, 200, text)
    return (body as { items: ListedObject[] }).items
  }

  /** Acts as the user of `KUBECONFIG`. kubectl knows every way to log in. */
  #kubectl(args: readonly string[], input = ''): string {
    const options = { input, encoding: 'utf8', stdio: 'pipe', timeout: KUBECTL_MS_MAX } as const
    return execFileSync('kubectl', [`--namespace=${this.name}`, ...args], options)
  }
}
