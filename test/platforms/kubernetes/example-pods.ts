// One pod of each kind that the Kubernetes driver makes for a deployed folder.
import type { ServiceDescription } from '@waiter/services'
import { createExampleDefinition } from '@waiter/testkit/scheduler-contract'
import { createReplicaSetSpec } from '../../../packages/drivers/src/kubernetes/spec/replica-set-spec.ts'
import { describeBuild } from '../../../packages/drivers/src/kubernetes/tasks/build-definition.ts'
import { wrapBuild } from '../../../packages/drivers/src/kubernetes/tasks/in-pod/command-shell.ts'
import { createTaskPod } from '../../../packages/drivers/src/kubernetes/tasks/task-pod-spec.ts'
import type { Manifest } from './manifests.ts'

export const KEEPER_KEY = 'key'

interface Example {
  readonly hasAssignedIds: boolean
  readonly command?: string
  readonly release?: string
  /** Where pods download the release. */
  readonly url?: string
  /** The text of the keeper's program. */
  readonly program?: string
}

/** Returns the specs of the pods. The service has a data directory, and keeps the path `uploads/`. */
export function createExamplePods(example: Example): Record<'service' | 'task' | 'build', Manifest> {
  const { hasAssignedIds, command = 'true', release = `sha256:${'0'.repeat(64)}`, program = '' } = example
  const record = { bytes: 1, entries: 1, unpackedBytes: 1, owners: ['alice'], renewedMs: 0, signature: 'a' }
  const options = {
    ...{ clusterName: 'waiter', servicePrefix: '', namespace: 'default', access: [], defaultImage: undefined },
    ...{ requiresNonRoot: false, hasAssignedIds, environmentFor: () => ({}) },
    releases: {
      url: example.url ?? 'http://waiter.invalid',
      platform: 'pods',
      image: 'node',
      findRecord: () => record,
    },
  }
  const description: ServiceDescription = {
    release,
    'run-as-user': 'alice',
    'data-directory': true,
    keep: ['uploads/'],
  }
  const definition = createExampleDefinition('shop', command, {
    ...description,
    env: { WAITER_CONFIG_TOKEN: 'shop', WAITER_PRIVATE_OWNER: 'alice' },
  })
  const pod = { namespace: 'default', name: 'task', key: KEEPER_KEY }
  const task = { id: 'task', pod, definition, command, program, timeMsMax: 60_000, hasFiles: true, secret: undefined }
  const order = { token: 'shop', owner: 'alice', user: 'alice', platform: 'pods', env: {}, memMb: 256 }
  const build = describeBuild({ ...order, definition, command, source: release }, 'node')
  const specOf = (object: object): Manifest => JSON.parse(JSON.stringify(object)).spec
  return {
    service: specOf(createReplicaSetSpec(definition, options).spec.template),
    task: specOf(createTaskPod(task, options)),
    build: specOf(createTaskPod({ ...task, definition: build, command: wrapBuild(command) }, options)),
  }
}
