import t from 'tap'
import { extraPodFields } from '../src/config/kubernetes-access-schema.ts'

t.test('extra-pod-fields takes paths of pod fields, except Waiter’s own', async t => {
  const problemOf = (field: string) => extraPodFields.safeParse([field]).error?.issues[0]?.message
  t.equal(problemOf('spec.containers.resources.limits.amd.com/gpu'), undefined)
  t.match(problemOf('spec.serviceAccountName'), /Waiter sets itself/)
  for (const field of ['hostPID', 'metadata.name', 'spec.volumes[0].nfs', 'spec.*'])
    t.match(problemOf(field), /a path below spec/, field)
})
